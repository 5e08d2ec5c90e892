/*
 * test_capture.c - the events that writes leave in _grizzly_changes.
 *
 * After each request, the new events are applied to a copy in a plain SQLite, whose tables must then equal the
 * original's. UNIT_SEED and UNIT_ROUNDS vary the random test.
 */
#include <stdarg.h>

#include "common/api/sql_value.h"
#include "common/feed/table.h"
#include "engine/query/feed/capture.h"
#include "tests/unit/engine/query/query_fixture.h"

struct rig {
	struct query_fixture f;
	sqlite3 *source, *copy; /* plain connections */
	int64_t next_seq;
	struct buf events; /* of the last catch_up(), as text */
	uint64_t random;
};

static sqlite3_stmt *prepare(sqlite3 *db, const char *format, ...)
{
	sqlite3_stmt *stmt = NULL;
	va_list ap;
	char *sql;

	va_start(ap, format);
	sql = sqlite3_vmprintf(format, ap);
	va_end(ap);
	if (sqlite3_prepare_v2(db, sql, -1, &stmt, NULL) != SQLITE_OK)
		fprintf(stderr, "%s: %s\n", sql, sqlite3_errmsg(db));
	sqlite3_free(sql);
	CU_ASSERT_PTR_NOT_NULL_FATAL(stmt);
	return stmt;
}

static void finish(sqlite3_stmt *stmt)
{
	if (sqlite3_step(stmt) != SQLITE_DONE)
		fprintf(stderr, "%s: %s\n", sqlite3_sql(stmt), sqlite3_errmsg(sqlite3_db_handle(stmt)));
	CU_ASSERT_EQUAL_FATAL(sqlite3_finalize(stmt), SQLITE_OK);
}

static void rig_init_with(struct rig *r, const char *pragma)
{
	*r = (struct rig){.next_seq = 1};
	fixture_init(&r->f);
	UNIT_EQ(conn_run(r->f.writer, pragma), SQLITE_OK);
	UNIT_EQ(sqlite3_open(sqlite3_db_filename(r->f.writer_db, "main"), &r->source), SQLITE_OK);
	UNIT_EQ(sqlite3_open(":memory:", &r->copy), SQLITE_OK);
	sqlite3_db_config(r->copy, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, (int *)NULL);
	UNIT_EQ(conn_run(r->f.writer,
			 "CREATE TABLE _grizzly_changes(seq INTEGER PRIMARY KEY, count, lsn, time_us, tag, "
			 "total, data)"),
		SQLITE_OK);
	UNIT_EQ(capture_start(r->f.writer, NULL, NULL, &r->f.error), QUERY_OK);
}

static void rig_init(struct rig *r)
{
	rig_init_with(r, "PRAGMA encoding = 'UTF-8'");
}

static void rig_fini(struct rig *r)
{
	sqlite3_close(r->source);
	sqlite3_close(r->copy);
	fixture_fini(&r->f);
	buf_fini(&r->events);
}

/* ---- the copy */

/* Asserts that the copy has the row with exactly these values and types. */
static void expect_row(struct rig *r, const struct sql_table *t, const struct query_value *row)
{
	struct buf wanted = {0}, found = {0};
	sqlite3_stmt *stmt;
	int parameter = 0;

	UNIT_EQ(feed_table_select(t, r->copy, true, &stmt), SQLITE_OK);
	for (size_t i = 0; i <= t->count; i++) {
		typed_value_put(&wanted, &row[i]);
		if (t->has_rowid ? i == 0 : i > 0 && t->columns[i - 1].key_position > 0)
			bind_value(stmt, ++parameter, &row[i]);
	}
	CU_ASSERT_EQUAL_FATAL(sqlite3_step(stmt), SQLITE_ROW);
	UNIT_EQ(feed_table_put_row(t, stmt, &found), SQLITE_OK);
	CU_ASSERT_FATAL(found.len == wanted.len && memcmp(found.data, wanted.data, found.len) == 0);
	sqlite3_finalize(stmt);
	buf_fini(&wanted);
	buf_fini(&found);
}

static void apply_row(struct rig *r, const struct sql_table *t, const struct query_value *row, bool inserts)
{
	sqlite3_str *names = sqlite3_str_new(NULL), *values = sqlite3_str_new(NULL);
	const size_t first = t->has_rowid ? 0 : 1;
	sqlite3_stmt *stmt;

	for (size_t i = first; i <= t->count; i++) {
		sqlite3_str_appendf(names, "%s\"%w\"", i > first ? "," : "",
				    i == 0 ? t->rowid_name : t->columns[i - 1].name);
		sqlite3_str_appendf(values, "%s?%s", i > first ? "," : "", inserts ? "" : " COLLATE BINARY");
	}
	stmt =
	    prepare(r->copy, inserts ? "INSERT INTO \"%w\"(%z) VALUES (%z)" : "DELETE FROM \"%w\" WHERE (%z) IS (%z)",
		    t->name, sqlite3_str_finish(names), sqlite3_str_finish(values));
	for (size_t i = first; i <= t->count; i++)
		bind_value(stmt, (int)(i - first) + 1, &row[i]);
	if (!inserts)
		expect_row(r, t, row);
	finish(stmt);
	CU_ASSERT_EQUAL_FATAL(sqlite3_changes(r->copy), 1);
	if (inserts)
		expect_row(r, t, row);
}

static void apply_event(struct rig *r, const struct feed_decoder *d)
{
	const struct query_value *text = d->op == FEED_SCHEMA   ? &d->sql
					 : d->op == FEED_COMMIT ? &d->request_id
								: &d->table.name;
	char *copied = text->type == QUERY_TEXT ? strndup(text->data.bytes, text->data.len) : strdup("");
	struct sql_table t = {0};

	buf_printf(&r->events, "%s%c(%s)", r->events.len > 0 ? " " : "", d->op, copied);
	if (d->keys.left > 0) {
		buf_puts(&r->events, "+keys");
		UNIT_EQ(d->in.left, 0); /* for older releases */
	}
	if (d->op == FEED_SCHEMA)
		finish(prepare(r->copy, "%s", copied));
	if (d->old != NULL || d->new != NULL) {
		UNIT_EQ(sql_table_read(&t, r->copy, copied), SQLITE_OK);
		CU_ASSERT_EQUAL_FATAL(t.count, d->table.count);
		CU_ASSERT_FATAL(t.is_user_table);
	}
	if (d->old != NULL)
		apply_row(r, &t, d->old, false);
	if (d->new != NULL)
		apply_row(r, &t, d->new, true);
	sql_table_fini(&t);
	free(copied);
}

/* Appends the schema and all rows that make events. */
static void put_database(struct buf *out, sqlite3 *db)
{
	sqlite3_stmt *rows,
	    *objects = prepare(db, "SELECT name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' "
				   "AND name NOT GLOB '_grizzly_*' AND name NOT GLOB 'fts_*' ORDER BY 1");
	struct sql_table t, any = {0};

	while (sqlite3_step(objects) == SQLITE_ROW) {
		feed_table_put_row(&any, objects, out);
		UNIT_EQ(sql_table_read(&t, db, (const char *)sqlite3_column_text(objects, 0)), SQLITE_OK);
		if (t.is_user_table) {
			rows = prepare(db, "SELECT %s, * FROM \"%w\" ORDER BY 1", t.has_rowid ? t.rowid_name : "NULL",
				       t.name);
			while (sqlite3_step(rows) == SQLITE_ROW)
				feed_table_put_row(&any, rows, out);
			UNIT_EQ(sqlite3_finalize(rows), SQLITE_OK);
		}
		sql_table_fini(&t);
	}
	UNIT_EQ(sqlite3_finalize(objects), SQLITE_OK);
}

/* Applies the new events to the copy, and returns them as text. */
static const char *catch_up(struct rig *r)
{
	sqlite3_stmt *rows = prepare(r->source, "SELECT seq, count, data FROM _grizzly_changes WHERE seq >= %lld",
				     (long long)r->next_seq);
	struct feed_decoder d = {0};

	buf_clear(&r->events);
	while (sqlite3_step(rows) == SQLITE_ROW) {
		UNIT_EQ(sqlite3_column_int64(rows, 0), r->next_seq);
		feed_decoder_start(&d, sqlite3_column_blob(rows, 2), (size_t)sqlite3_column_bytes(rows, 2));
		while (feed_decoder_next(&d)) {
			if (d.op == FEED_TABLE || !feed_decoder_load(&d))
				continue;
			apply_event(r, &d);
			r->next_seq++;
		}
		UNIT_EQ(feed_decoder_error(&d, &(struct query_error){0}), QUERY_OK);
		UNIT_EQ(sqlite3_column_int64(rows, 0) + sqlite3_column_int64(rows, 1), r->next_seq);
	}
	UNIT_EQ(sqlite3_finalize(rows), SQLITE_OK);
	feed_decoder_fini(&d);
	buf_put_u8(&r->events, '\0');
	return (const char *)r->events.data;
}

static void expect_equal_databases(struct rig *r)
{
	struct buf original = {0}, copy = {0};

	put_database(&original, r->source);
	put_database(&copy, r->copy);
	CU_ASSERT_FATAL(original.len == copy.len && (copy.len == 0 || memcmp(original.data, copy.data, copy.len) == 0));
	buf_fini(&original);
	buf_fini(&copy);
}

static enum query_code write_in_batch(struct rig *r, const char *sql)
{
	char *body = fixture_body(sql, "rows");
	enum query_code code = fixture_write_in(&r->f, body, 0);

	free(body);
	return code;
}

/* Executes a request that must succeed, and returns its events. */
static const char *events_of(struct rig *r, const char *sql)
{
	fixture_write_ok(&r->f, sql);
	catch_up(r);
	expect_equal_databases(r);
	return (const char *)r->events.data;
}

static void expect_refusal(struct rig *r, const char *sql, enum query_code code, const char *message)
{
	char *body = fixture_body(sql, "rows");

	UNIT_EQ(fixture_write(&r->f, body), code);
	UNIT_CONTAINS(r->f.error.message, message);
	UNIT_STR_EQ(catch_up(r), "");
	expect_equal_databases(r);
	free(body);
}

/* ---- where the hook is wrong or silent */

UNIT_TEST(rows_from_before_add_column_have_the_default)
{
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE t(a); INSERT INTO t VALUES (1), (2); ALTER TABLE t ADD b DEFAULT 'den';"
		      "CREATE TABLE u(a, b DEFAULT 'den')");
	UNIT_STR_EQ(events_of(&r, "INSERT INTO u SELECT * FROM t"), "I(u) I(u) C()");
	UNIT_STR_EQ(events_of(&r, "UPDATE t SET b = NULL WHERE a = 1; DELETE FROM t"), "U(t) D(t) D(t) C()");
	rig_fini(&r);
}

UNIT_TEST(values_are_those_that_select_shows)
{
	static const char *const tables[] = {
	    "(a, b REAL, c)",
	    "(v AS (a + 1), a, w AS (b) STORED, b REAL, c)",
	    "(a, rowid AS (1), b REAL, c, UNIQUE (c))",
	    "(b REAL, c, a INTEGER, v AS (a), PRIMARY KEY (a, c)) WITHOUT ROWID",
	    "(a, b, c, PRIMARY KEY (a, c), UNIQUE (c, a), UNIQUE (c)) WITHOUT ROWID",
	    "(a, b, c COLLATE NOCASE, PRIMARY KEY (c COLLATE BINARY DESC)) WITHOUT ROWID",
	    "(a ANY, b REAL, c TEXT PRIMARY KEY COLLATE NOCASE UNIQUE ON CONFLICT IGNORE) STRICT",
	};

	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
		char sql[200];
		struct rig r;

		rig_init(&r);
		events_of(&r, sqlite3_snprintf(sizeof(sql), sql, "CREATE TABLE t%s", tables[i]));
		UNIT_CONTAINS(events_of(&r, "INSERT INTO t(a, b, c) VALUES (1, 2, 'x'), (2, 2.5, 'X'), (3, NULL, 'y')"),
			      "I(t) I(t) C()");
		UNIT_CONTAINS(events_of(&r, "UPDATE t SET a = a + 10, b = 7 RETURNING a"), "U(t) U(t) C()");
		UNIT_CONTAINS(events_of(&r, "DELETE FROM t"), "D(t) D(t) C()");
		rig_fini(&r);
	}
}

UNIT_TEST(the_texts_of_a_utf16_database_become_utf8)
{
	struct rig r;

	rig_init_with(&r, "PRAGMA encoding = 'UTF-16le'");
	UNIT_STR_EQ(events_of(&r, "CREATE TABLE t(a); INSERT INTO t VALUES ('bear'); UPDATE t SET a = hex(a)"),
		    "S(CREATE TABLE t(a)) I(t) U(t) C()");
	UNIT_STR_EQ(events_of(&r, "DELETE FROM t WHERE a = '6200650061007200'"), "D(t) C()");
	rig_fini(&r);
}

UNIT_TEST(a_key_after_a_virtual_or_a_real_column_is_exact)
{
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE v(g AS (1), k PRIMARY KEY, a) WITHOUT ROWID;"
		      "CREATE TABLE big(r REAL, k INTEGER PRIMARY KEY) WITHOUT ROWID;"
		      "INSERT INTO big VALUES (1, 9007199254740992), (2, 9007199254740993), (3, 5)");
	UNIT_STR_EQ(events_of(&r, "INSERT INTO v VALUES (1, 2); UPDATE v SET k = 3; DELETE FROM v"),
		    "I(v) U(v) D(v) C()");
	UNIT_STR_EQ(events_of(&r, "DELETE FROM big WHERE r = 2"), "D(big) C()");
	UNIT_STR_EQ(events_of(&r, "DELETE FROM big WHERE k = 5"), "D(big) C()");
	rig_fini(&r);
}

UNIT_TEST(a_delete_that_was_prepared_before_the_start_makes_events)
{
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE t(a)");
	capture_stop(r.f.writer);
	UNIT_STR_EQ(events_of(&r, "DELETE FROM t"), "");
	UNIT_EQ(capture_start(r.f.writer, NULL, NULL, &r.f.error), QUERY_OK);
	events_of(&r, "INSERT INTO t VALUES (1), (2)");
	UNIT_STR_EQ(events_of(&r, "DELETE FROM t"), "D(t) D(t) C()");
	rig_fini(&r);
}

UNIT_TEST(vacuum_is_refused_if_it_would_change_rowids)
{
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE t(a); CREATE TABLE k(a INTEGER PRIMARY KEY); CREATE TABLE empty(a);"
		      "INSERT INTO t VALUES (1), (2), (3); INSERT INTO k VALUES (5)");
	UNIT_EQ(write_in_batch(&r, "VACUUM"), QUERY_OK);
	events_of(&r, "DELETE FROM t WHERE a = 2");
	UNIT_EQ(write_in_batch(&r, "VACUUM"), QUERY_CONFLICT);
	UNIT_CONTAINS(r.f.error.message, "table \"t\"");
	events_of(&r, "CREATE INDEX i ON t(a)");
	UNIT_EQ(write_in_batch(&r, "VACUUM"), QUERY_OK);
	UNIT_STR_EQ(events_of(&r, "DELETE FROM t"), "D(t) D(t) C()");
	rig_fini(&r);
}

/* ---- the schema */

UNIT_TEST(ddl_makes_one_event_if_it_changes_the_main_schema)
{
	struct rig r;

	rig_init(&r);
	UNIT_STR_EQ(events_of(&r, "/* x */ create table if not exists main.t(a INTEGER PRIMARY KEY AUTOINCREMENT) ;"),
		    "S(CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT)) C()");
	UNIT_STR_EQ(events_of(&r,
			      "CREATE TABLE IF NOT EXISTS t(b); DROP VIEW IF EXISTS v; ANALYZE; REINDEX;"
			      "CREATE TEMP TABLE x(a); INSERT INTO x VALUES (1); ALTER TABLE x ADD b; DROP TABLE x"),
		    "");
	UNIT_STR_EQ(events_of(&r, "CREATE TABLE u AS SELECT 1 AS rowid UNION SELECT 2.5"),
		    "S(CREATE TABLE u(rowid)) I(u) I(u) C()");
	UNIT_STR_EQ(events_of(&r, " ALTER TABLE u ADD b ; DROP TABLE u -- gone"),
		    "S(ALTER TABLE u ADD b) S(DROP TABLE u) C()");
	UNIT_STR_EQ(events_of(&r, "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; SELECT 2; END;"),
		    "S(CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; SELECT 2; END) C()");
	UNIT_STR_EQ(events_of(&r, "CREATE VIRTUAL TABLE fts USING fts5(a); INSERT INTO fts VALUES ('bear')"),
		    "S(CREATE VIRTUAL TABLE fts USING fts5(a)) C()");
	UNIT_STR_EQ(events_of(&r, "SAVEPOINT s; ALTER TABLE t ADD b; INSERT INTO t VALUES (1, 2); ROLLBACK TO s;"
				  "INSERT INTO t VALUES (3); RELEASE s"),
		    "I(t) C()");
	rig_fini(&r);
}

UNIT_TEST(the_shadow_tables_of_a_dump_make_no_events)
{
#define SHADOWS                                                                                                        \
	"CREATE TABLE fts_content(docid INTEGER PRIMARY KEY, c0a); INSERT INTO fts_content VALUES (1, 'bear');"        \
	"CREATE TABLE fts_segments(blockid INTEGER PRIMARY KEY, block); CREATE TABLE fts_segdir(level, idx);"
#define VIRTUAL "INSERT INTO sqlite_schema VALUES('table', 'fts', 'fts', 0, 'CREATE VIRTUAL TABLE fts USING fts3(a)');"
#define OTHER   "CREATE TABLE fts_mine(a); INSERT INTO fts_mine VALUES (1);"
	static const char *const dumps[] = {"PRAGMA writable_schema=ON; BEGIN;" VIRTUAL SHADOWS OTHER "COMMIT",
					    "PRAGMA writable_schema=ON; BEGIN;" SHADOWS VIRTUAL OTHER "COMMIT"};

	for (size_t i = 0; i < 2; i++) {
		struct rig r;

		rig_init(&r);
		UNIT_STR_EQ(events_of(&r, dumps[i]),
			    "S(CREATE VIRTUAL TABLE fts USING fts3(a)) S(CREATE TABLE fts_mine(a)) I(fts_mine) C()");
		UNIT_STR_EQ(events_of(&r, "DROP TABLE fts"), "S(DROP TABLE fts) C()");
		rig_fini(&r);
	}
}

UNIT_TEST(the_rows_of_a_changed_key_end_a_stored_row)
{
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE t(a PRIMARY KEY, v); INSERT INTO t VALUES (1, 2); CREATE TABLE e(a PRIMARY KEY)");
	UNIT_STR_EQ(
	    events_of(&r, "ALTER TABLE t RENAME a TO b; SAVEPOINT s; ALTER TABLE t RENAME b TO c; ROLLBACK TO s;"
			  "ALTER TABLE t RENAME v TO w; RELEASE s; ALTER TABLE e RENAME a TO b"),
	    "S(ALTER TABLE t RENAME a TO b)+keys S(ALTER TABLE t RENAME v TO w) S(ALTER TABLE e RENAME a TO b) C()");
	UNIT_STR_EQ(events_of(&r, "ALTER TABLE t RENAME b TO c; PRAGMA writable_schema=ON;" SHADOWS VIRTUAL),
		    "S(ALTER TABLE t RENAME b TO c)+keys S(CREATE VIRTUAL TABLE fts USING fts3(a)) C()");
	rig_fini(&r);
}

UNIT_TEST(the_shadow_tables_of_an_earlier_batch_get_drop_events)
{
	struct rig r;

	rig_init(&r);
	events_of(&r, OTHER SHADOWS);
	UNIT_STR_EQ(events_of(&r, "PRAGMA writable_schema=ON;" VIRTUAL),
		    "S(DROP TABLE \"fts_content\") S(DROP TABLE \"fts_segments\") S(DROP TABLE \"fts_segdir\") "
		    "S(CREATE VIRTUAL TABLE fts USING fts3(a)) C()");
	rig_fini(&r);
}

/* ---- transactions */

UNIT_TEST(replace_triggers_and_foreign_keys_make_events)
{
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE p(id INTEGER PRIMARY KEY, u UNIQUE); CREATE TABLE log(a);"
		      "CREATE TABLE c(p REFERENCES p ON DELETE CASCADE);"
		      "CREATE TABLE n(k PRIMARY KEY, p REFERENCES p ON DELETE SET NULL) WITHOUT ROWID;"
		      "CREATE TRIGGER g AFTER INSERT ON p BEGIN INSERT INTO log VALUES (new.id); END;"
		      "INSERT INTO p VALUES (1, 'a'), (2, 'b'); INSERT INTO c VALUES (1)");
	UNIT_STR_EQ(events_of(&r, "REPLACE INTO p VALUES (3, 'a')"), "D(p) D(c) I(p) I(log) C()");
	events_of(&r, "INSERT INTO n VALUES (1, 3)");
	UNIT_STR_EQ(events_of(&r, "DELETE FROM p"), "D(p) D(p) U(n) C()");
	UNIT_STR_EQ(events_of(&r, "DROP TABLE p"), "S(DROP TABLE p) C()");
	rig_fini(&r);
}

UNIT_TEST(a_batch_keeps_the_events_of_its_successful_requests)
{
	static const char once[] = "{\"sql\":\"INSERT INTO t VALUES (9)\",\"request_id\":\"order-17\"}";
	struct errmsg em = {0};
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE t(a PRIMARY KEY) WITHOUT ROWID");
	UNIT_OK(query_batch_begin(r.f.writer, &em), &em);
	UNIT_EQ(write_in_batch(&r, "INSERT INTO t VALUES (1)"), QUERY_OK);
	UNIT_EQ(write_in_batch(&r, "INSERT OR ROLLBACK INTO t VALUES (2), (1)"), QUERY_CONSTRAINT);
	CU_ASSERT(r.f.batch_lost);
	query_batch_rollback(r.f.writer);
	UNIT_OK(query_batch_begin(r.f.writer, &em), &em);
	UNIT_EQ(write_in_batch(&r, "INSERT INTO t VALUES (3); SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; RELEASE s"),
		QUERY_OK);
	UNIT_EQ(write_in_batch(&r, "INSERT OR FAIL INTO t VALUES (4), (3)"), QUERY_CONSTRAINT);
	UNIT_CONTAINS(r.f.error.message, "UNIQUE constraint failed");
	UNIT_EQ(write_in_batch(&r, "DELETE FROM t WHERE 0"), QUERY_OK);
	UNIT_EQ(fixture_write_in(&r.f, once, 0), QUERY_OK);
	UNIT_EQ(fixture_write_in(&r.f, once, 0), QUERY_OK);
	UNIT_OK(query_batch_commit(r.f.writer, &em), &em);
	UNIT_STR_EQ(catch_up(&r), "I(t) C() I(t) C(order-17)");
	expect_equal_databases(&r);
	rig_fini(&r);
}

UNIT_TEST(nothing_commits_without_its_events)
{
	struct errmsg em = {0};
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE t(a)");
	UNIT_OK(query_batch_begin(r.f.writer, &em), &em);
	UNIT_EQ(write_in_batch(&r, "INSERT INTO t VALUES (1)"), QUERY_OK);
	UNIT_NE(conn_control(r.f.writer, CONN_COMMIT), SQLITE_OK);
	query_batch_rollback(r.f.writer);
	UNIT_EQ(write_in_batch(&r, "INSERT INTO t VALUES (1)"), QUERY_INTERNAL);
	expect_refusal(&r, "INSERT INTO _grizzly_capture VALUES (1)", QUERY_FORBIDDEN, "the cluster's own");
	expect_refusal(&r, "INSERT INTO t SELECT count(*) FROM _grizzly_capture", QUERY_SQL_ERROR, "no such table");
	rig_fini(&r);
}

UNIT_TEST(the_counters_do_not_count_the_feed)
{
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE t(a, b DEFAULT 1)");
	events_of(&r,
		  "SELECT changes(), total_changes(), last_insert_rowid(); INSERT INTO t VALUES (1, NULL), (2, NULL);"
		  "SELECT changes(), total_changes(), last_insert_rowid()");
	buf_put_u8(&r.f.out, '\0');
	UNIT_CONTAINS((const char *)r.f.out.data, "[[0,0,0]]");
	UNIT_CONTAINS((const char *)r.f.out.data, "\"rows_affected\":2,\"last_insert_id\":2");
	UNIT_CONTAINS((const char *)r.f.out.data, "[[2,2,2]]");
	rig_fini(&r);
}

#define FILL "INSERT INTO t SELECT zeroblob(50000) FROM json_each('[1,2,3,4,5,6]'), json_each('[1,2,3,4,5,6,7,8]');"

UNIT_TEST(a_large_transaction_is_undone_in_the_file_and_has_a_limit)
{
	struct rig r;

	rig_init(&r);
	events_of(&r, "CREATE TABLE t(a)");
	events_of(&r, FILL "SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; UPDATE t SET a = 1 WHERE rowid = 2; RELEASE s");
	UNIT_EQ(r.next_seq, 2 + 48 + 1 + 1 + 1);
	r.f.writer->options.event_bytes_max = 1 << 20;
	expect_refusal(&r, "DELETE FROM t", QUERY_TOO_LARGE, "store.transaction_bytes_max");
	UNIT_STR_EQ(events_of(&r, "DELETE FROM t WHERE rowid = 1"), "D(t) C()");
	rig_fini(&r);
}

/* ---- random statements */

static unsigned pick(struct rig *r, unsigned count)
{
	r->random = r->random * 6364136223846793005u + 1442695040888963407u;
	return (unsigned)(r->random >> 33) % count;
}

#define ONE_OF(r, list) (list)[pick(r, sizeof(list) / sizeof((list)[0]))]

/* Expands a pattern: @ is a table, # a column, $ a value, ! a conflict clause, ~ a definition, ^ a column's type. */
static void put_random(struct rig *r, struct buf *sql, const char *pattern)
{
	static const char *const tables[] = {"t", "u", "w"}, *const columns[] = {"a", "b", "c", "a", "b", "c", "d"};
	static const char *const values[] = {
	    "1",  "2",     "3",   "4",     "2.0",         "2.5",   "NULL", "'1'", "'x'", "'X'",
	    "''", "x'00'", "x''", "-1e17", "zeroblob(3)", "1e300", "-300", "5",   "6.0", "9007199254740993"};
	static const char *const conflicts[] = {"",          "",        "OR REPLACE", "OR REPLACE",
						"OR IGNORE", "OR FAIL", "OR ROLLBACK"};
	static const char *const types[] = {"", "INT", "REAL", "TEXT", "NUMERIC", "COLLATE NOCASE", "REAL DEFAULT 2"};
	static const char *const definitions[] = {
	    "(a ^, b ^, c ^)",
	    "(a ^, b INTEGER PRIMARY KEY, c ^ UNIQUE)",
	    "(v AS (b), a ^, s AS (a) STORED, b ^, c INTEGER PRIMARY KEY)",
	    "(a ^, s AS (a) STORED, b ^ UNIQUE, c ^ NOT NULL ON CONFLICT REPLACE DEFAULT 4)",
	    "(a ^, b ^, c ^, PRIMARY KEY (c, a DESC), UNIQUE (a, c)) WITHOUT ROWID",
	    "(s AS (c) STORED, a ^, b ^ PRIMARY KEY, v AS (a), c ^) WITHOUT ROWID",
	    "(a ^ PRIMARY KEY, b ^ REFERENCES @ ON DELETE CASCADE ON UPDATE SET NULL, c ^)",
	    "(a ^ PRIMARY KEY, b ^, c ^ REFERENCES @ ON DELETE SET NULL ON UPDATE CASCADE) WITHOUT ROWID",
	    " AS SELECT a, b, c FROM @",
	};

	for (; *pattern != '\0'; pattern++) {
		const char *part = *pattern == '@'   ? ONE_OF(r, tables)
				   : *pattern == '#' ? ONE_OF(r, columns)
				   : *pattern == '$' ? ONE_OF(r, values)
				   : *pattern == '!' ? ONE_OF(r, conflicts)
				   : *pattern == '^' ? ONE_OF(r, types)
				   : *pattern == '~' ? ONE_OF(r, definitions)
						     : NULL;

		if (part != NULL)
			put_random(r, sql, part);
		else
			buf_put_u8(sql, (uint8_t)*pattern);
	}
}

static void write_random_request(struct rig *r)
{
	static const char *const writes[] = {
	    "INSERT ! INTO @(a, b, c) VALUES ($, $, $);",
	    "INSERT ! INTO @(a, b, c) VALUES ($, $, $), ($, $, $) RETURNING *;",
	    "INSERT INTO @(a, b, c) VALUES ($, $, $) ON CONFLICT DO UPDATE SET # = $;",
	    "INSERT ! INTO @(a, b, c) SELECT c, a, b FROM @ LIMIT 3;",
	    "UPDATE ! @ SET # = $ WHERE # > $;",
	    "UPDATE ! @ SET # = #, # = # + 1;",
	    "UPDATE ! @ SET rowid = rowid + 2 WHERE # < $;",
	    "DELETE FROM @ WHERE # <= $;",
	    "CREATE TABLE IF NOT EXISTS @~;",
	};
	static const char *const rare[] = {
	    "DELETE FROM @;",
	    "DROP TABLE @;",
	    "DROP TABLE @;",
	    "INSERT ! INTO @ SELECT * FROM @;",
	    "ALTER TABLE @ ADD d ^;",
	    "ALTER TABLE @ ADD d DEFAULT 'den';",
	    "ALTER TABLE @ DROP d;",
	    "CREATE INDEX i ON @(#, #);",
	    "DROP INDEX i;",
	    "CREATE TRIGGER g AFTER UPDATE ON @ BEGIN REPLACE INTO @(a, b, c) VALUES (old.b, $, new.a); END;",
	    "CREATE TRIGGER g BEFORE INSERT ON @ BEGIN DELETE FROM @ WHERE b = new.c; END;",
	    "DROP TRIGGER g;",
	};
	bool undoes = pick(r, 6) == 0;
	struct buf sql = {0};

	for (unsigned count = 1 + pick(r, 2), i = 0; i < count; i++) {
		buf_puts(&sql, undoes && i == 0 ? "SAVEPOINT s;" : "");
		put_random(r, &sql, pick(r, 6) == 0 ? ONE_OF(r, rare) : ONE_OF(r, writes));
		buf_puts(&sql, undoes && i == 0 ? "ROLLBACK TO s; RELEASE s;" : "");
	}
	buf_put_u8(&sql, '\0');
	if (write_in_batch(r, (const char *)sql.data) == QUERY_FORBIDDEN)
		UNIT_CONTAINS(r->f.error.message, "2^53");
	UNIT_NE(r->f.error.code, QUERY_INTERNAL);
	buf_fini(&sql);
}

UNIT_TEST(the_events_of_random_statements_rebuild_the_database)
{
	struct errmsg em = {0};
	struct rig r;

	rig_init(&r);
	r.random = unit_env_number("UNIT_SEED", 1);
	for (uint64_t round = unit_env_number("UNIT_ROUNDS", 500); round > 0; round--) {
		UNIT_OK(query_batch_begin(r.f.writer, &em), &em);
		r.f.batch_lost = false;
		for (int i = 0; i < 4 && !r.f.batch_lost; i++)
			write_random_request(&r);
		if (r.f.batch_lost)
			query_batch_rollback(r.f.writer);
		else
			UNIT_OK(query_batch_commit(r.f.writer, &em), &em);
		catch_up(&r);
		expect_equal_databases(&r);
	}
	UNIT_LT(500, r.next_seq);
	rig_fini(&r);
}
