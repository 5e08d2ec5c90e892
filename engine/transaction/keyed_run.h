/*
 * keyed_run.h - a pipeline with an idempotency key commits at most once, however often it is sent.
 *
 * Each segment on the writer first looks for the key's record (commit_record.h), and the statement that commits stores
 * it. The writer sees writes that are not committed yet, and responds only when they are. So a missing record proves
 * that no earlier copy has committed or will commit, unless that copy is still running. A request that does not continue
 * an open transaction begins on the writer for that reason.
 *
 * Statements that run as a request to /query carry the key as their request_id instead (as_query.h), and
 * partition/transaction/stream_key.c has the transactions of a group.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_KEYED_RUN_H
#define GRIZZLY_ENGINE_TRANSACTION_KEYED_RUN_H

#include "engine/transaction/baton.h"

/* Fills *key from the header's value. key->id is "" if the pipeline cannot commit, and so needs no record. BAD_REQUEST:
 * the value is invalid, or one record could not protect the pipeline. Pure. */
enum query_code run_key_init(struct run_key *key, const char *value, const char *token_name, const struct pipeline *p,
			     const struct baton *baton, struct query_error *error);

/* Takes the bytes of a receipt of the run's key. If it is the record of this pipeline, run->is_repeated is set, and
 * stream_run_go_on() takes the run behind its commit. False: run->error is set. */
bool keyed_run_take_receipt(struct stream_run *run, struct buf *receipt);

/* Before a segment on the writer. False: it must not run, and run->next is set. */
bool keyed_run_look_up(struct stream_run *run, struct query_conn *c);

/* Behind the statement that has committed, in its transaction. After an error, run->error says why it must be undone. */
enum query_code keyed_run_store(struct stream_run *run, struct query_conn *c);

#endif
