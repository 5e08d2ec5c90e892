/*
 * pushdown.h - finds the parts of a statement that remote clusters can evaluate.
 *
 * It visits the SELECTs from the outside in. One that needs a single remote cluster is sent (subquery.h, correlated.h).
 * Any other gives its conditions and its LIMIT to its remote tables (filter.h, page.h). The result depends on schemas
 * and parameters, but never on rows. If a part fails later, the query restarts without it: see remote_table_give_up().
 *
 * A statement that is not plain (common/sql/plain/plain.h) sends only filters, and subqueries that cannot run here.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_PUSHDOWN_H
#define GRIZZLY_FEDERATION_PUSHDOWN_PUSHDOWN_H

#include "federation/pushdown/part.h"

/* Appends the statement with its parts replaced. The text may be invalid SQL. Returns the code of p->error. */
enum query_code pushdown_run(struct pushdown *p, struct buf *out);
void pushdown_fini(struct pushdown *p);

/* Checks a rewritten statement on a connection that has temporary tables or uncommitted DDL. If it is general only
 * there, q becomes stale, and must be rewritten as a general query. SQL_ERROR: see plain_refusal(). */
enum query_code pushdown_check_again(struct remote_query *q, struct query_conn *c, const char *sql,
				     struct query_error *error);

#endif
