/*
 * reads.h - creates and fetches the remote rows of a write or a transaction (engine/query/remote_reads.h).
 *
 * The first fetch rewrites the statements, and runs their key queries (key_query.h) on the committed local rows. That
 * usually finds all remote rows. Each later fetch gets those that a run has missed, from the same remote snapshots.
 */
#ifndef GRIZZLY_FEDERATION_READS_READS_H
#define GRIZZLY_FEDERATION_READS_READS_H

#include "engine/query/remote_reads.h"
#include "federation/federation.h"
#include "federation/plan/federated_request.h"

/* For a request to /query, which it borrows. The caller closes the result. NULL: out of memory. */
struct remote_reads *remote_reads_of_request(const struct federation *f, const struct federated_request *fr);

/* For a stream's request with one statement, which it copies. c has the local tables. NULL: error is set. */
struct remote_reads *remote_reads_of_statement(const struct federation *f, const struct query_request *request,
					       struct query_conn *c, struct remote_reads_options options,
					       struct query_error *error);

/* Blocks for the other clusters, and sets reads->error. c is the thread's own reader. */
void remote_reads_fetch(struct remote_reads *reads, struct query_conn *c, const struct query_read_limits *limits);

/* Appends ,"remote":[…]. */
void remote_reads_put_costs(struct remote_reads *reads, struct buf *out);

#endif
