/*
 * temporaries.c - see temporaries.h.
 *
 * The saved form never leaves the process. A statement that has none of its words cannot use the objects.
 *   saved  = (1, word)*, 0, object*
 *   object = create, fallback, insert, (1, value*)*, 0        value: see typed_value.h
 */
#include "engine/transaction/temporaries.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "common/api/typed_value.h"
#include "common/base/memory.h"
#include "engine/query/statistics/optimize.h"

#define BYTES_MAX      ((size_t)64 << 20)
#define BYTES_OF_AN_OP 64

/* If it is NULL, no statement can see the rowids, and the rows only keep their order. */
#define ROWID_NAME SQL_ROWID_NAME("t.name, 'temp'")

/* Every statement has the empty word. A trigger needs no mention, and a name with quotes has several spellings. */
static const char words_sql[] =
    "SELECT iif(type = 'trigger' OR name GLOB '*[\"''`]*', '', name) FROM sqlite_temp_schema "
    "WHERE type <> 'index'";

/* Statements with these words may use temporary objects without naming them. */
static const char *const general_words[] = {"temp",  "sqlite_", "pragma",  "dbstat", "create",
					    "alter", "drop",    "analyze", "reindex"};

enum { CREATE, FALLBACK, INSERT, SELECT }; /* the columns of objects_sql */

/* The objects keep their order, so a table is filled before it has triggers, and hides no table from an earlier trigger.
 * sqlite_sequence is the last, since inserts change it.
 *
 * The fallback runs if SQLite refuses the CREATE. A table or index then exists already, because a virtual table or
 * AUTOINCREMENT has created it. A trigger has lost its table to another session, and stays dormant as in SQLite. */
static const char objects_sql[] =
    "WITH own(tbl, col) AS ("
    "  SELECT t.name, " ROWID_NAME " FROM pragma_table_list t"
    "  WHERE t.schema = 'temp' AND t.type IN ('table', 'shadow') AND NOT t.wr"
    "  UNION ALL SELECT t.name, format('\"%w\"', c.name) FROM sqlite_temp_schema t, pragma_table_info(t.name, 'temp') c"
    "  WHERE t.type = 'table' AND t.rootpage > 0),"
    "lists(tbl, cols, marks) AS (SELECT tbl, group_concat(col), group_concat('?') FROM own"
    "  WHERE col NOT NULL GROUP BY tbl) "
    "SELECT CASE WHEN type = 'index' THEN sql"
    "  WHEN type = 'table' AND rootpage = 0 THEN 'CREATE VIRTUAL TABLE temp.' || substr(sql, 22)"
    "  ELSE 'CREATE TEMP ' || substr(sql, 8) END,"
    "  CASE WHEN type = 'trigger' THEN"
    "    format('INSERT INTO temp.sqlite_schema VALUES (%Q, %Q, %Q, 0, %Q)', type, name, tbl_name, sql)"
    "  WHEN rootpage > 0 THEN format('%s temp.\"%w\"', iif(type = 'index', 'REINDEX', 'DELETE FROM'), name) END,"
    "  format('INSERT INTO temp.\"%w\"', name) || '(' || cols || ') VALUES (' || marks || ')',"
    "  'SELECT ' || cols || format(' FROM temp.\"%w\" NOT INDEXED', name) "
    "FROM sqlite_temp_schema s LEFT JOIN lists ON type = 'table' AND tbl = name "
    "WHERE sql IS NOT NULL AND substr(name, 1, 11) <> 'sqlite_stat' AND (name <> 'sqlite_sequence'"
    "  OR EXISTS (SELECT 1 FROM sqlite_temp_schema WHERE type = 'table' AND instr(upper(sql), 'AUTOINCREMENT')))"
    "  AND (type <> 'trigger' OR NOT EXISTS (SELECT 1 FROM sqlite_temp_schema later" /* replaces a dormant one */
    "    WHERE later.rowid > s.rowid AND later.type = s.type AND later.name = s.name COLLATE NOCASE)) "
    "ORDER BY name = 'sqlite_sequence', s.rowid";

/* ---- saving */

/* The rest is left to the other streams. */
static size_t bytes_max(void)
{
	return MIN(BYTES_MAX, memory_get_limits()->held_bytes / 2);
}

/* NULL becomes the empty text. */
static void put_text(struct buf *saved, sqlite3_stmt *stmt, int column)
{
	const bool is_null = sqlite3_column_type(stmt, column) == SQLITE_NULL;
	const char *text = is_null ? "" : (const char *)sqlite3_column_text(stmt, column);

	if (text == NULL)
		saved->failed = true;
	else
		buf_put_blob(saved, text, strlen(text) + 1);
}

/* The current row of objects. An SQLite result code. */
static int save_object(sqlite3 *db, sqlite3_stmt *objects, struct buf *saved)
{
	struct sql_cursor rows;
	int rc = SQLITE_OK;

	for (int column = CREATE; column <= INSERT; column++)
		put_text(saved, objects, column);
	if (sqlite3_column_type(objects, SELECT) != SQLITE_NULL) {
		rows = sql_open(db, "%s", sqlite3_column_text(objects, SELECT));
		while (saved->len <= bytes_max() && sql_next(&rows)) {
			buf_put_u8(saved, 1);
			typed_columns_put(saved, rows.stmt);
		}
		rc = sql_close(&rows);
	}
	buf_put_u8(saved, 0);
	return rc;
}

static int save_words(sqlite3 *db, struct buf *saved)
{
	struct sql_cursor words = sql_open(db, "%s", words_sql);

	while (sql_next(&words)) {
		buf_put_u8(saved, 1);
		put_text(saved, words.stmt, 0);
	}
	buf_put_u8(saved, 0);
	return sql_close(&words);
}

enum query_code temporaries_save(struct query_conn *c, struct buf *saved, struct query_error *error)
{
	int rc = conn_run(c, "SAVEPOINT flush; RELEASE flush"); /* Full-text tables write their buffered terms. */
	struct sql_cursor objects;
	size_t words_len;

	assert(saved->len == 0);
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP); /* a client's view can hide pragma_table_list */
	if (rc != SQLITE_OK || (rc = save_words(c->db, saved)) != SQLITE_OK)
		return conn_error(c, rc, error);
	words_len = saved->len;
	objects = sql_open(c->db, "%s", objects_sql);
	while (sql_next(&objects))
		objects.rc = save_object(c->db, objects.stmt, saved);
	sql_check(&objects, saved->failed ? SQLITE_NOMEM : SQLITE_OK);
	if (conn_close_cursor(c, &objects, error) != QUERY_OK)
		return error->code;
	if (saved->len > bytes_max())
		return query_error_set(error, QUERY_TOO_LARGE,
				       "temporary tables of more than %zu bytes must be dropped in the transaction "
				       "that fills them",
				       bytes_max());
	if (saved->len == words_len)
		buf_fini(saved);
	return QUERY_OK;
}

/* ---- restoring */

static const char *read_text(struct rd *r)
{
	size_t len;

	return (const char *)rd_blob(r, BYTES_MAX, &len);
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

static enum query_code restore_object(struct query_conn *c, struct rd *r, struct query_error *error)
{
	const char *create = read_text(r), *fallback = read_text(r), *insert = read_text(r);
	struct sql_cursor q;
	int rc;

	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	rc = sql_exec(c->db, "%s", create);
	if ((rc & 0xFF) == SQLITE_ERROR && fallback[0] != '\0')
		rc = conn_run(c, fallback);
	if (rc != SQLITE_OK)
		return conn_error(c, rc, error);
	if (rd_u8(r) == 0)
		return QUERY_OK;
	q = sql_open(c->db, "%s", insert);
	for (bool has_row = true; q.rc == SQLITE_OK && has_row; has_row = rd_u8(r) != 0)
		q.rc = run_with_row(q.stmt, r);
	return conn_close_cursor(c, &q, error);
}

static enum query_code restore_objects(struct query_conn *c, const struct buf *saved, struct query_error *error)
{
	const bool unchecked[SWITCH_COUNT] = {[SWITCH_FOREIGN_KEYS] = true, [SWITCH_IGNORE_CHECKS] = true};
	enum query_code code = scope_set_switches(c, unchecked, error);
	struct rd r;

	rd_init(&r, saved->data, saved->len);
	while (rd_u8(&r) != 0)
		read_text(&r);
	conn_open_schema(c, true); /* for shadow tables and dormant triggers */
	while (code == QUERY_OK && r.left > 0)
		code = restore_object(c, &r, error);
	conn_open_schema(c, false);
	return code == QUERY_OK ? optimize_temporaries(c, error) : code;
}

enum query_code temporaries_restore(struct query_conn *c, const struct buf *saved, struct query_error *error)
{
	const bool commits = !conn_in_transaction(c);
	int rc = SQLITE_OK;

	assert(!saved->failed && saved->len > 0 && !c->scope.temporary);
	if (!guard_spend(&c->guard, saved->len / BYTES_OF_AN_OP))
		return conn_error(c, SQLITE_INTERRUPT, error);
	if (commits && (rc = conn_run(c, "BEGIN")) != SQLITE_OK)
		return conn_error(c, rc, error);
	if (restore_objects(c, saved, error) != QUERY_OK)
		return error->code;
	if (commits && (rc = conn_run(c, "COMMIT")) != SQLITE_OK)
		return conn_error(c, rc, error);
	c->scope.temporary = true;
	return QUERY_OK;
}

/* An extension's function can run any SQL. */
bool temporaries_may_be_used(const struct stream_run *run, const struct query_conn *c)
{
	const struct buf *saved = &run->stream->temporaries;
	bool is_named = c->options.extensions != NULL;
	struct rd r;

	if (saved->len == 0)
		return false;
	for (rd_init(&r, saved->data, saved->len); !is_named && rd_u8(&r) != 0;)
		is_named = stream_run_mentions(run, read_text(&r));
	for (size_t i = 0; !is_named && i < sizeof(general_words) / sizeof(general_words[0]); i++)
		is_named = stream_run_mentions(run, general_words[i]);
	return is_named;
}
