/*
 * rewrite_write.h - turns a write that cannot run as it is (PLAN_REWRITE) into statements for single partitions.
 *
 * One SELECT first reads the rows: the source of an INSERT or CREATE TABLE … AS, or the primary keys and new values of
 * the rows that an UPDATE or DELETE changes. Each partition then gets a statement that takes its share of these rows
 * from a parameter, through grizzly_rows().
 *
 * It runs on a federated slow-query thread of the router, whose transaction holds the locks of the plan's claim.
 */
#ifndef GRIZZLY_PARTITION_WRITE_REWRITE_WRITE_H
#define GRIZZLY_PARTITION_WRITE_REWRITE_WRITE_H

#include "common/partition/step.h"
#include "partition/read/read.h"

#define REWRITE_HASH_OF_NO_ROWS 1 /* *read_hash after a read that has found nothing, or has failed */

/* Takes one statement, of which only `statement`, `piece`, `is_everywhere` and `wants_result` are set, and copies what
 * it keeps. claim has the keys that the statement touches in that partition. keys_are_fixed: the text and parameters of
 * the client's statement determine them. Unless row_pieces is NULL, it has an unsigned for each row, which takes the
 * place of `piece` for that row of the result. False: memory is short. */
typedef bool rewritten_fn(void *arg, unsigned partition, const struct step_statement *statement,
			  const struct partition_claim *claim, bool keys_are_fixed, const struct buf *row_pieces);

/* Reads what the statement needs through reader, and passes each resulting statement to emit, at least one. To generate
 * ids it may also ask a partition that is not in reader->partitions. Except in a rebuild, all reads precede the first
 * emit().
 *
 * *read_hash is a hash of the rows that were read, or 0 if they came from no partition. If emit is NULL, the function
 * only reads them, so that a transaction which has lost its locks can compare the hash. */
enum query_code rewrite_write(const struct group_reader *reader, const struct statement_plan *plan, enum auth_role role,
			      const struct query_read_limits *limits, rewritten_fn *emit, void *arg,
			      uint64_t *read_hash, struct query_error *error);

/* *reader->ids, which is NULL at first, keeps the ids that a transaction has obtained in advance. Each request for ids
 * replays the transaction, so each obtains as many as all earlier ones together. Free them after DDL that may
 * replace a table. */
void id_stock_free(struct id_stock **ids);
/* Gives up a partition's unused ids, because another transaction may have stored higher ones under the same key. */
void id_stock_discard(struct id_stock *ids, unsigned partition);

/* Whether a SELECT, or a write with its SELECT, can read no table. The router then computes the rows by itself. */
bool rewrite_is_plain(const struct query_statement *select);

#endif
