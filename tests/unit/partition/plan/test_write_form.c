/* test_write_form.c - the clauses of writes, and the statements that are made from them. */
#include "partition/plan/write_form.h"
#include "tests/unit/unit.h"

static const struct catalog_table table = {
    .name = (char[]){"it's"}, .key = (char[]){"k"}, .key_cid = 2, .id = (char[]){"id"}, .id_cid = 3};

static struct sql_outline form_of(const char *sql)
{
	struct sql_outline f;

	UNIT_EQ(sql_outline_write(&f, sql, strlen(sql)), true);
	return f;
}

static void check_text(struct buf *out, const char *expected)
{
	UNIT_STR_EQ((const char *)out->data, expected);
	buf_fini(out);
}

/* expected has the columns, source, FROM, WHERE, upsert, RETURNING and LIMIT. */
static void check_clauses(const char *sql, const char *expected)
{
	const struct sql_outline f = form_of(sql);
	const struct sql_lexer clauses[] = {f.columns, f.source, f.from, f.where, f.upsert, f.returning, f.limit};
	struct buf out = {0};

	for (size_t i = 0; i < sizeof(clauses) / sizeof(clauses[0]); i++) {
		buf_put(&out, clauses[i].p, (size_t)(clauses[i].end - clauses[i].p));
		buf_puts(&out, "|");
	}
	buf_put_u8(&out, '\0');
	check_text(&out, expected);
}

UNIT_TEST(keywords_end_a_clause_only_where_they_begin_the_next)
{
	check_clauses("WITH c AS (SELECT 1) INSERT OR ABORT INTO main.t AS u(a, b) SELECT * FROM x JOIN y ON conflict "
		      "LIMIT 1 ON CONFLICT DO UPDATE SET a = 1 WHERE b RETURNING 'limit' -- end",
		      "a, b|SELECT * FROM x JOIN y ON conflict LIMIT 1|||ON CONFLICT DO UPDATE SET a = 1 WHERE b|"
		      "RETURNING 'limit'||");
	check_clauses("UPDATE \"or\" INDEXED BY i SET a = b IS DISTINCT FROM (SELECT 1 FROM x WHERE 2) FROM y WHERE 3 "
		      "ORDER BY a LIMIT 1; SELECT 1",
		      "|a = b IS DISTINCT FROM (SELECT 1 FROM x WHERE 2)|y|3|||ORDER BY a LIMIT 1|");
	check_clauses("CREATE TABLE IF NOT EXISTS t AS SELECT 1 WHERE 2;", "|SELECT 1 WHERE 2||||||");
	UNIT_EQ(sql_outline_write(&(struct sql_outline){0}, "CREATE TABLE t(a)", 17), false);
}

static void check_with_id(sqlite3 *db, const char *sql, int key_position, const char *expected)
{
	const struct sql_outline f = form_of(sql);
	struct buf out = {0};
	int key, id;

	UNIT_EQ(write_form_find_columns(&f, db, &table, &key, &id), SQLITE_OK);
	UNIT_EQ(key, key_position);
	write_form_put_with_id(&f, &table, id, &out);
	check_text(&out, expected);
}

UNIT_TEST(a_row_gets_a_generated_id)
{
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sqlite3_exec(db, "CREATE TABLE \"it's\"(oid, g AS (1), k, id INTEGER PRIMARY KEY)", NULL, NULL, NULL),
		SQLITE_OK);
	check_with_id(db, "INSERT INTO t VALUES (f(1, 2), ?, ?);", 1,
		      "INSERT INTO t VALUES (f(1, 2), ?, ifnull(?,grizzly_id('it''s')))");
	check_with_id(db, "INSERT INTO t(K, oid) VALUES (1, 2) RETURNING *", 0,
		      "INSERT INTO t(K,oid,\"id\") VALUES (1, 2,ifnull(NULL,grizzly_id('it''s'))) RETURNING *");
	check_with_id(db, "INSERT INTO t(rowid) VALUES (NULL)", -1,
		      "INSERT INTO t(rowid) VALUES (ifnull(NULL,grizzly_id('it''s')))");
	check_with_id(db, "REPLACE INTO t DEFAULT VALUES RETURNING id", -1,
		      "REPLACE INTO t(\"id\") VALUES (ifnull(NULL,grizzly_id('it''s'))) RETURNING id");
	sqlite3_close(db);
}

static void check_owned(const char *sql, const char *expected)
{
	const struct sql_outline f = form_of(sql);
	struct buf out = {0};

	write_form_put_owned(&f, &table, &out);
	check_text(&out, expected);
}

UNIT_TEST(a_change_ignores_the_rows_of_other_owners)
{
	check_owned("DELETE FROM t -- all", "DELETE FROM t WHERE grizzly_owns(t.\"k\") -- all");
	check_owned("DELETE FROM t WHERE with", "DELETE FROM t WHERE ([with]) AND grizzly_owns(t.\"k\")");
	check_owned("UPDATE t AS u SET a = 1 WHERE b OR c RETURNING a",
		    "UPDATE t AS u SET a = 1 WHERE (b OR c) AND grizzly_owns(u.\"k\") RETURNING a");
}
