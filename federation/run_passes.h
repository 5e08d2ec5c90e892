/*
 * run_passes.h - runs the statements of a request that names tables of other nodes, as often as it takes.
 *
 * Called by run_here.c, within one snapshot of this node's data. The request runs in passes, from the start each:
 *  - A scan that stands in no loop is asked for once. It is read as it comes, and kept only where it may be needed
 *    again.
 *  - A scan in a loop, whose conditions depend on the outer rows, has keys: sets of values to look for. A key that is
 *    not known yet is recorded and yields no rows; that makes the pass a collecting one, of which nothing reaches the
 *    client. Between passes the keys are asked for, many in a request, and the next pass finds them.
 *  - When a scan has so many keys that they are a good part of the table, the table is fetched once, with the
 *    conditions that are the same for all keys, and found by hash here. A general statement does that at once.
 *
 * Invariants: (1) rows go to the client only in a pass that has missed no key; (2) what was fetched for a scan never
 * changes and stays until the request ends, so every pass sees the same; (3) what a scan yields is a superset of what
 * it was asked for, and SQLite checks it again, unless all conditions were left to the other node, constants, and
 * exact.
 *
 * Fails when a statement fails, when rows cannot be fetched, and when a query asks for more rows in every pass.
 */
#ifndef GRIZZLY_FEDERATION_RUN_PASSES_H
#define GRIZZLY_FEDERATION_RUN_PASSES_H

#include "federation/scan/query.h"
#include "engine/query/run.h"

/* As run_request(). r->request names the tables of q, which are made known to SQLite and stay so.
 * sink: where the answer goes; NULL: it stays in r->out. time_us: 'now' outside a transaction; 0: the present. */
enum query_outcome remote_run(struct remote_query *q, struct run *r, const struct query_sink *sink, uint64_t time_us);

/* ---- for reads/, which has its own passes */

#define REMOTE_PASSES_MAX 1000

enum query_code remote_refuse_passes(struct query_error *error); /* there were that many */
/* Makes the tables known to r->c, and studies r->request. In these two, the error's code must be QUERY_OK before. */
enum query_code remote_prepare(struct remote_query *q, struct run *r);
/* SQL_ERROR: a local table or view would hide one of the virtual tables. */
enum query_code remote_check_names(struct remote_query *q, struct query_conn *c, struct query_error *error);

#endif
