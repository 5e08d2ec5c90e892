/*
 * fill_copies.h - requests that write here and read other nodes' tables: UPDATE, DELETE, INSERT in any form, CREATE
 * TABLE … AS, several of them in one request.
 *
 * Each table of another node that the request names, and each subquery that can be sent there whole, is fetched first;
 * the writer, which never waits for another node, finds them as temporary tables (engine/query/exec.h) with the same
 * types, collations, rowids and indexes, and runs the request with their names in it. An INSERT … SELECT that reads
 * other nodes in its SELECT alone needs none of this: see fill_here.c.
 *
 * Used by run_here.c on behalf of fill_here.c. Pure. What may fail: too many columns, and memory.
 */
#ifndef GRIZZLY_FEDERATION_FILL_COPIES_H
#define GRIZZLY_FEDERATION_FILL_COPIES_H

#include "federation/scan/table.h"

/* The request that reads all tables of q, a statement each; its SQL is the caller's, for remote_rewrite_fini(). like:
 * the client's. */
enum query_code remote_copy_select(struct remote_query *q, const struct query_request *like, struct query_request *out,
				   struct query_error *error);

/* The request for the writer: rewritten, which names the tables of q, with their rows, an answer to the request above.
 * *out is for query_request_free(); it borrows the parameters of from, which it stands in for. */
enum query_code remote_copy_build(struct query_request **out, const struct remote_query *q,
				  const struct query_request *from, const struct query_request *rewritten,
				  const struct buf *rows, struct query_error *error);

#endif
