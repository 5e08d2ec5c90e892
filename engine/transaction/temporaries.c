/*
 * temporaries.c - see temporaries.h.
 *
 * The saved form never leaves the process: statements, each followed by the values for each of its runs.
 *   saved = (sql, (1, value*)*, 0)*        value: see typed_value.h
 */
#include "engine/transaction/temporaries.h"

#include <assert.h>

#include "common/api/typed_value.h"
#include "engine/query/bind.h"
#include "engine/query/statistics/optimize.h"

/* If it is NULL, no statement can see the rowids, and the rows only keep their order. */
#define ROWID_NAME SQL_ROWID_NAME("t.name, 'temp'")

/* For each temporary thing the statement that makes it and, for a table, those that read and insert its rows. They
 * keep their order, so a table is filled before it has triggers, and hides no table from an earlier trigger.
 * sqlite_sequence is the last, since inserts change it. */
static const char things_sql[] =
    "WITH own(tbl, col) AS ("
    "  SELECT t.name, " ROWID_NAME " FROM pragma_table_list t"
    "  WHERE t.schema = 'temp' AND t.type = 'table' AND NOT t.wr"
    "  UNION ALL SELECT t.name, format('\"%w\"', c.name) FROM sqlite_temp_schema t, pragma_table_info(t.name, 'temp') c"
    "  WHERE t.type = 'table'),"
    "lists(tbl, cols, marks) AS (SELECT tbl, group_concat(col), group_concat('?') FROM own"
    "  WHERE col NOT NULL GROUP BY tbl) "
    "SELECT CASE WHEN name = 'sqlite_sequence' THEN 'DELETE FROM temp.sqlite_sequence'"
    "  WHEN type = 'index' THEN sql ELSE 'CREATE TEMP ' || substr(sql, 8) END,"
    "  'SELECT ' || cols || format(' FROM temp.\"%w\" NOT INDEXED', name),"
    "  format('INSERT INTO temp.\"%w\"(%s) VALUES (%s)', name, cols, marks) "
    "FROM sqlite_temp_schema s LEFT JOIN lists ON type = 'table' AND tbl = name "
    "WHERE sql IS NOT NULL AND substr(name, 1, 11) <> 'sqlite_stat' AND (name <> 'sqlite_sequence'"
    "  OR EXISTS (SELECT 1 FROM sqlite_temp_schema WHERE type = 'table' AND instr(upper(sql), 'AUTOINCREMENT'))) "
    "ORDER BY name = 'sqlite_sequence', s.rowid";

static void put_sql(struct buf *saved, sqlite3_stmt *things, int column)
{
	const unsigned char *sql = sqlite3_column_text(things, column);

	buf_put_blob(saved, sql, (size_t)sqlite3_column_bytes(things, column));
}

static void put_row(struct buf *saved, sqlite3_stmt *rows)
{
	struct query_value v = {0};
	int i;

	buf_put_u8(saved, 1);
	for (i = 0; i < sqlite3_column_count(rows); i++) {
		if (!result_get_value(&v, rows, i))
			saved->failed = true;
		typed_value_put(saved, &v);
	}
}

/* The current row of things. An SQLite result code. */
static int save_thing(sqlite3 *db, sqlite3_stmt *things, struct buf *saved)
{
	struct sql_cursor rows;

	put_sql(saved, things, 0);
	buf_put(saved, "\1\0", 2); /* runs once */
	if (sqlite3_column_type(things, 1) == SQLITE_NULL)
		return SQLITE_OK;
	put_sql(saved, things, 2);
	rows = sql_open(db, "%s", sqlite3_column_text(things, 1));
	while (saved->len <= TEMPORARIES_BYTES_MAX && sql_next(&rows))
		put_row(saved, rows.stmt);
	buf_put_u8(saved, 0);
	return sql_close(&rows);
}

enum query_code temporaries_save(struct query_conn *c, struct buf *saved, struct query_error *error)
{
	struct sql_cursor things;
	enum query_code code;

	authorizer_enter(&c->authorizer, AUTHORIZER_STEP); /* a client's view can hide pragma_table_list */
	things = sql_open(c->db, "%s", things_sql);
	while (sql_next(&things))
		things.rc = save_thing(c->db, things.stmt, saved);
	sql_check(&things, saved->failed ? SQLITE_NOMEM : SQLITE_OK);
	if ((code = conn_close_cursor(c, &things, error)) == QUERY_OK && saved->len > TEMPORARIES_BYTES_MAX)
		code = query_error_set(error, QUERY_TOO_LARGE,
				       "temporary tables of more than %zu bytes must be dropped in the transaction "
				       "that makes them",
				       TEMPORARIES_BYTES_MAX);
	return code;
}

static int run_with_row(sqlite3_stmt *stmt, struct rd *r)
{
	struct sql_cursor q = {.stmt = stmt};
	struct query_value v;

	for (int i = sqlite3_bind_parameter_count(stmt); i > 0; i--) {
		typed_value_read(r, &v);
		sql_bind_values(&q, &v, 1);
	}
	return sql_run(&q);
}

static enum query_code restore_next(struct query_conn *c, struct rd *r, struct query_error *error)
{
	size_t len;
	const uint8_t *sql = rd_blob(r, TEMPORARIES_BYTES_MAX, &len);
	struct sql_cursor q = sql_open(c->db, "%.*s", (int)len, sql);

	while (q.rc == SQLITE_OK && rd_u8(r) != 0)
		q.rc = run_with_row(q.stmt, r);
	return conn_close_cursor(c, &q, error);
}

enum query_code temporaries_restore(struct query_conn *c, const struct buf *saved, struct query_error *error)
{
	const bool unchecked[SWITCH_COUNT] = {[SWITCH_FOREIGN_KEYS] = true, [SWITCH_IGNORE_CHECKS] = true};
	enum query_code code = scope_set_switches(c, unchecked, error);
	struct rd r;

	assert(!saved->failed && saved->len <= TEMPORARIES_BYTES_MAX);
	c->scope.temporary = true;
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	for (rd_init(&r, saved->data, saved->len); code == QUERY_OK && r.left > 0;)
		code = restore_next(c, &r, error);
	return code == QUERY_OK ? optimize_temporaries(c, error) : code;
}
