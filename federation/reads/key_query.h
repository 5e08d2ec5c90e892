/*
 * key_query.h - finds out which remote rows a statement needs, without running the statement itself.
 *
 * A key that is not fetched yet yields no rows, and a write could not go on with that false result: it might violate a
 * constraint, or roll the transaction back. So a SELECT with the write's sources and expressions runs instead.
 *
 * This only saves rounds. The statement itself still notices any other miss, and reports any error. On the connection's
 * thread, with the virtual tables registered and the guard armed.
 */
#ifndef GRIZZLY_FEDERATION_READS_KEY_QUERY_H
#define GRIZZLY_FEDERATION_READS_KEY_QUERY_H

#include "engine/query/bind.h"
#include "federation/scan/query.h"

/* Appends the SELECT, or nothing if the statement reads no rows. Its parameters must have numbers. Pure. */
void remote_key_query_put(struct buf *out, const char *sql, size_t len);

/* Runs the key query of s, whose values come next in the binder. */
void remote_key_query_run(struct query_conn *c, const struct statement *s, const struct binder *binder);
/* The same for all statements of a request. False: c cannot prepare some of them. */
bool remote_key_queries_run(struct remote_query *q, struct query_conn *c, const struct query_request *request);

#endif
