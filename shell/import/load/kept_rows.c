/* kept_rows.c - see kept_rows.h. */
#include "shell/import/load/kept_rows.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/api/sql_value.h"
#include "common/sql/copy_steps.h"
#include "engine/query/schema_conn.h"

void kept_rows_add_column(struct kept_rows *k, enum sql_affinity affinity, bool is_compared)
{
	buf_printf(&k->definitions, "%sc%zu %s", k->column_count > 0 ? "," : "", k->column_count,
		   sql_affinity_type(affinity));
	buf_printf(&k->compared, "%sc%zu%s", k->column_count > 0 ? "," : "", k->column_count,
		   is_compared ? "" : " + NULL");
	k->column_count++;
}

static int open_database(struct kept_rows *k)
{
	int rc = k->definitions.failed || k->compared.failed ? SQLITE_NOMEM : sqlite3_open("", &k->db);

	if (rc == SQLITE_OK && schema_conn_set_up(k->db, NULL, NULL) != DB_OK)
		rc = SQLITE_NOMEM;
	if (rc == SQLITE_OK)
		rc = sql_exec(k->db, "PRAGMA journal_mode=OFF; BEGIN; CREATE TABLE t(%.*s)", (int)k->definitions.len,
			      k->definitions.data);
	return rc == SQLITE_OK ? copy_prepare_insert(k->db, &k->insert, "INSERT", "t VALUES(", k->column_count) : rc;
}

void kept_rows_add(struct kept_rows *k, const struct query_value *values)
{
	struct sql_cursor insert = {.rc = k->db == NULL ? open_database(k) : k->rc};

	insert.stmt = k->insert;
	sql_bind_values(&insert, values, k->column_count);
	k->rc = sql_run(&insert);
}

void kept_rows_add_json(struct kept_rows *k, const struct buf *values)
{
	struct query_value *row = calloc(k->column_count, sizeof(*row));
	struct query_request *request = NULL;
	struct query_error error;
	struct buf body = {0};

	buf_printf(&body, "{\"sql\":\"VALUES(?)\",\"params\":[%.*s]}", (int)values->len, values->data);
	if (row == NULL || body.failed ||
	    query_request_parse(&request, body.data, body.len, &(struct query_request_limits){0}, &error) != QUERY_OK) {
		k->rc = SQLITE_NOMEM;
	} else {
		for (size_t i = 0; i < k->column_count; i++)
			row[i] = request->statements[0].params[i].value;
		kept_rows_add(k, row);
	}
	query_request_free(request);
	buf_fini(&body);
	free(row);
}

static bool take_row(void *arg, const struct query_value *values, size_t count)
{
	struct kept_rows *k = arg;

	if (count != k->column_count)
		return false;
	kept_rows_add(k, values);
	return k->rc == SQLITE_OK;
}

static void compare(struct kept_rows *k, struct client *c, const char *table, const char *columns, const char *remedy,
		    struct errmsg *em)
{
	const int64_t file_rows = k->rc == SQLITE_OK ? sqlite3_last_insert_rowid(k->db) : 0;
	struct errmsg why = {0};
	int64_t missing = 0;

	if (remote_query(c, &(struct result_sink){.row = take_row, .arg = k}, &why, "SELECT %s FROM \"%w\"", columns,
			 table) == DB_OK)
		missing = sql_query_int(k->db, &k->rc,
					"SELECT sum(max(n, 0)) FROM "
					"(SELECT sum(iif(rowid <= %lld, 1, -1)) AS n FROM t GROUP BY %.*s)",
					(long long)file_rows, (int)k->compared.len, k->compared.data);
	if (k->rc != SQLITE_OK || why.err != DB_OK)
		errmsg_set(em, k->rc != SQLITE_OK ? DB_IO : why.err,
			   "the file was imported before, and cannot be compared with \"%.100s\": %.150s; %s", table,
			   k->rc != SQLITE_OK ? sqlite3_errstr(k->rc) : why.text, remedy);
	else if (missing > 0)
		errmsg_set(em, DB_INVALID,
			   "the file was imported before, but \"%.100s\" lacks %" PRId64 " of its %" PRId64
			   " rows, so one of the two has changed; %s",
			   table, missing, file_rows, remedy);
}

enum db_err kept_rows_check(struct kept_rows *k, struct client *c, const char *table, const char *columns,
			    const char *remedy, struct errmsg *em)
{
	if (em->err == DB_OK && (k->db != NULL || k->rc != SQLITE_OK))
		compare(k, c, table, columns, remedy, em);
	sqlite3_finalize(k->insert);
	sqlite3_close(k->db);
	buf_fini(&k->definitions);
	buf_fini(&k->compared);
	return em->err;
}
