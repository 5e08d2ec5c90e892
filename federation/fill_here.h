/*
 * fill_here.h - a request that writes tables of this node and reads other nodes' (plan FEDERATED_FILL_HERE).
 *
 * gateway/slow_pool.c calls it on the master, on the same threads as run_here(). The writer never waits for another
 * node: what the request needs of them is fetched first, and handed to the writer with the request: the rows of an
 * INSERT's SELECT, for grizzly_rows(), or the tables (fill_copies.h). Nothing is fetched for a write that has a receipt
 * (engine/query/idempotency/receipts.h). What may fail: whatever run_here() may, and too many rows.
 */
#ifndef GRIZZLY_FEDERATION_FILL_HERE_H
#define GRIZZLY_FEDERATION_FILL_HERE_H

#include "common/api/request.h"
#include "common/base/buf.h"
#include "engine/query/exec.h"
#include "federation/federation.h"
#include "federation/plan/federated_request.h"
#include "federation/plan/federated_text.h"

/* Fetches with c, and makes the request for the writer. QUERY_OK: *filled is the caller's, for query_request_free(),
 * and borrows fr->request; remote holds ,"remote":[…] for the answer. Otherwise *error is the answer. */
enum query_code fill_here(const struct federation *f, struct query_conn *c, const struct federated_request *fr,
			  const struct query_read_limits *limits, struct query_request **filled, struct buf *remote,
			  struct query_error *error);

/* Where the SELECT of INSERT INTO table … SELECT … stands in the text, and what follows it. */
struct remote_fill_parts {
	size_t start, select, select_end, end;
};

/* Finds the parts of the one statement. False: it is something else, or needs other nodes' tables or parameters outside
 * of its SELECT; fill_copies.h takes that. Pure. */
bool remote_fill_split(const struct federated_text *text, const char *sql, struct remote_fill_parts *parts);

#endif
