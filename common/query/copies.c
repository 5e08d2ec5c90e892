/* copies.c - see copies.h. On the writer's thread. */
#include "common/query/copies.h"

/* Runs statements of the node's own, none of which has a result. */
static enum query_code run(struct query_conn *c, const struct query_copies *copies, const char *sql,
			   struct query_error *error)
{
	enum query_code code = QUERY_OK;

	while (code == QUERY_OK && *sql != '\0') {
		struct sql_cursor q = conn_open_cursor(c, "%s", sql);

		sql += strlen(q.stmt != NULL ? sqlite3_sql(q.stmt) : sql);
		if (sqlite3_bind_parameter_count(q.stmt) > 0)
			sql_bind_blob(&q, copies->rows, copies->rows_len);
		sql_next(&q);
		code = conn_close_cursor(c, &q, error);
	}
	return code;
}

enum query_code copies_make(struct query_conn *c, const struct query_request *request, struct query_error *error)
{
	return request->copies == NULL ? QUERY_OK : run(c, request->copies, request->copies->make, error);
}

enum query_code copies_drop(struct query_conn *c, const struct query_request *request, struct query_error *error)
{
	return request->copies == NULL ? QUERY_OK : run(c, request->copies, request->copies->drop, error);
}
