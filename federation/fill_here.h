/*
 * fill_here.h - a request that writes tables of this node and reads other nodes' (plan FEDERATED_FILL_HERE).
 *
 * gateway/slow_pool.c calls it on the master, on the same threads as run_here(). The writer never waits for another
 * node: what the request needs of them is fetched first, and handed to the writer with the request: the rows of an
 * INSERT's SELECT (fill_select.h), or the tables (fill_copies.h). Nothing is fetched for a write that has a receipt
 * (common/query/idempotency/receipts.h). What may fail: whatever run_here() may, and too many rows.
 */
#ifndef GRIZZLY_FEDERATION_FILL_HERE_H
#define GRIZZLY_FEDERATION_FILL_HERE_H

#include "federation/plan/federated_request.h"
#include "federation/federation.h"
#include "common/query/exec.h"

/* Fetches with c, and makes the request for the writer. QUERY_OK: *filled is the caller's, for query_request_free(),
 * and borrows fr->request; remote holds ,"remote":[…] for the answer. Otherwise *error is the answer. */
enum query_code fill_here(const struct federation *f, struct query_conn *c, const struct federated_request *fr,
			  const struct query_read_limits *limits, struct query_request **filled, struct buf *remote,
			  struct query_error *error);

#endif
