/*
 * rewrite.h - the SQL that runs here in place of the client's, and the tables of other nodes that it names.
 *
 * Called by run_here.c at each beginning. Each host:port@table becomes the name of a virtual table. So does each part
 * that a remote cluster can evaluate (pushdown/pushdown.h). The number of statements, and the numbers and names of their
 * parameters, stay the same. What may fail: another node that is asked for a schema, a table it does not have, and
 * memory.
 */
#ifndef GRIZZLY_FEDERATION_REWRITE_H
#define GRIZZLY_FEDERATION_REWRITE_H

#include "federation/plan/federated_request.h"
#include "federation/scan/table.h"

/* Adds the tables of fr to q, with their schemas, and fills *out with statements that name them: their SQL is the
 * caller's, for remote_rewrite_fini(); all else is fr's. */
enum query_code remote_rewrite(struct remote_query *q, const struct federated_request *fr, struct query_request *out,
			       struct query_error *error);
void remote_rewrite_fini(struct query_request *out);
/* Moves the text into s, for free(), and ends it with a NUL. False: memory was short. */
bool remote_statement_take(struct query_statement *s, struct buf *sql);

/* Adds the traits that a statement or view may have. */
void remote_note_traits(struct remote_traits *traits, const char *sql, size_t len);

#endif
