/* test_copy_check.c - SQLite's check of rights alone: each kind of table, and its caches. */
#include "engine/rights/check.h"

#include <stdio.h>

#include "tests/unit/unit.h"

static const char schema[] =
    "CREATE TABLE secret(a); CREATE TABLE \"main.mine\"(a); CREATE VIEW hidden AS SELECT 1 a;"
    "CREATE TABLE mine(id INTEGER PRIMARY KEY AUTOINCREMENT, a REFERENCES secret(a), b AS (a + 1) CHECK (b > 0));"
    "CREATE UNIQUE INDEX mine_a ON mine(lower(a)) WHERE a REGEXP reverse('x');"
    "CREATE TRIGGER copied AFTER INSERT ON mine BEGIN INSERT INTO secret VALUES (1); END;"
    "CREATE TABLE \"my.keys\"(a TEXT COLLATE by_length PRIMARY KEY) WITHOUT ROWID, STRICT;"
    "CREATE VIEW my_view AS SELECT a, a FROM secret;"
    "CREATE VIRTUAL TABLE my_docs USING fts5(a); CREATE VIRTUAL TABLE my_old USING fts4(a, content=secret);"
    "CREATE VIRTUAL TABLE my_map USING rtree(id, x0, x1); CREATE TABLE my_copy(a);"
    "CREATE TABLE in_table(a); CREATE INDEX in_a ON in_table(a); CREATE VIEW in_view AS SELECT a FROM secret;"
    "CREATE VIRTUAL TABLE in_docs USING fts5(a)";

#define ROLES                                                                                                          \
	"{\"r\":{\"select\":[\"mine\",\"my*\",\"generate_series\"],\"insert\":[\"mine\",\"my*\",\"in_*\"],"            \
	"\"update\":[\"mine\",\"my*\"],\"delete\":[\"my*\"]},\"other\":{\"select\":[\"secret\",\"sqlite_sequence\"]}}"

struct fixture {
	struct query_conn *conn;
	struct rights_cache cache;
	struct table_roles *roles;
	struct query_error error;
	size_t offset;
};

static void set_roles(struct fixture *f, const char *roles)
{
	static struct cluster_config config;

	snprintf(config.roles, sizeof(config.roles), "%s", roles);
	table_roles_release(f->roles);
	f->roles = table_roles_create(&config);
}

/* An extension could bring this collation. */
static int compare_lengths(void *arg, int a_len, const void *a, int b_len, const void *b)
{
	(void)arg, (void)a, (void)b;
	return a_len - b_len;
}

static void set_up(struct fixture *f)
{
	sqlite3 *db;

	*f = (struct fixture){0};
	set_roles(f, ROLES);
	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sqlite3_create_collation(db, "by_length", SQLITE_UTF8, NULL, compare_lengths), SQLITE_OK);
	UNIT_EQ(query_conn_create(&f->conn, db, &(struct query_conn_options){.node_id = "node1"}, NULL), DB_OK);
	UNIT_EQ(conn_run(f->conn, schema), SQLITE_OK);
}

static void tear_down(struct fixture *f)
{
	rights_cache_fini(&f->cache);
	query_conn_free(f->conn);
	table_roles_release(f->roles);
}

/* expected: "allowed", "undecided", or words of the refusal. */
static void expect(struct fixture *f, const char *role, const char *sql, const char *expected)
{
	struct rights_check check = {
	    .role = table_roles_find(f->roles, role_id(role)), .conn = f->conn, .cache = &f->cache};
	const uint64_t before = f->cache.undecided;
	const char *outcome = f->error.message;

	if (rights_check_by_sqlite(&check, sql, strlen(sql), &f->error) == QUERY_OK)
		outcome = f->cache.undecided == before ? "allowed" : "undecided";
	f->offset = check.offset;
	rights_check_fini(&check);
	UNIT_STR_EQ(strstr(outcome, expected) != NULL ? sql : outcome, sql);
}

/* After a missing table in a recursive CTE, SQLite goes on, and reports the next CTE as missing instead. */
UNIT_TEST(a_later_error_does_not_hide_the_missing_table)
{
	static const char *const cases[][3] = {
	    {"mine", "later", "allowed"},
	    {"'my_view'", "my_later", "allowed"},
	    {"json_each('1')", "secret", "allowed"},
	    {"secret", "my_later", "select on \"secret\""},
	    {"hidden", "later", "select on"},
	    {"my_next_table", "later", "undecided"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct fixture f;
		char sql[200];

		set_up(&f);
		snprintf(sql, sizeof(sql),
			 "WITH r(n) AS (SELECT 1 UNION SELECT n FROM %s, r), %s AS (SELECT 1) SELECT 1 FROM r, %s",
			 cases[i][0], cases[i][1], cases[i][1]);
		expect(&f, "r", sql, cases[i][2]);
		tear_down(&f);
	}
}

UNIT_TEST(each_kind_of_table_is_decided)
{
	static const char *const cases[][2] = {
	    {"INSERT INTO mine(a) VALUES (1) ON CONFLICT (lower(a)) WHERE a REGEXP reverse('x') DO UPDATE SET a = b",
	     "allowed"},
	    {"SELECT * FROM main.MINE INDEXED BY mine_a WHERE a REGEXP reverse('x') FOR UPDATE NOWAIT", "allowed"},
	    {"SELECT * FROM main.\"my.keys\", sqlite_schema, sqlite_temp_master", "allowed"},
	    {"SELECT \"a:1\" FROM my_view; UPDATE my_view SET a = 1 RETURNING a; DELETE FROM my_view", "allowed"},
	    {"SELECT rowid, bm25(my_docs), highlight(my_docs, 0, '', '') FROM my_docs('a') ORDER BY rank", "allowed"},
	    {"INSERT INTO my_docs(my_docs) VALUES ('rebuild'); UPDATE my_docs SET a = 1 FROM my_map", "allowed"},
	    {"SELECT docid, snippet(my_old), offsets(my_old) FROM my_old WHERE a MATCH 'a'", "allowed"},
	    {"SELECT * FROM json_each('1') j, json_tree(j.value), pragma_table_info('secret'), generate_series(1, 2)",
	     "allowed"},
	    {"INSERT INTO in_table VALUES (1); INSERT INTO in_view VALUES (1); INSERT INTO in_docs VALUES (1)",
	     "allowed"},
	    {"BEGIN CONCURRENT; PRAGMA foreign_keys = ON; EXPLAIN PARTITIONS INSERT INTO mine(a) VALUES (1)",
	     "allowed"},
	    {"SELECT 1 FROM my_view NATURAL JOIN secret", "select on \"secret\""},
	    {"EXPLAIN QUERY PLAN SELECT 1 IN main.hidden", "select on \"hidden\""},
	    {"SELECT 1 FROM mine, \"main.mine\"", "select on \"main.mine\""},
	    {"SELECT 1 FROM not_yet_replicated", "select on \"not_yet_replicated\""},
	    {"SELECT my_column FROM not_yet_replicated", "select on \"not_yet_replicated\""},
	    {"SELECT 1 FROM mine NATURAL JOIN sqlite_sequence", "select on \"sqlite_sequence\""},
	    {"SELECT 1 FROM my_docs, my_docs_content", "select on \"my_docs_content\""},
	    {"SELECT 1 FROM temp.dbstat", "select on \"dbstat\""},
	    {"SELECT 1 FROM (SELECT 1 page_count) NATURAL JOIN pragma_page_count, pragma_index_list('a')",
	     "select on \"pragma_page_count\""},
	    {"SELECT 1 FROM vector_top_k('a', '[1]', 1)", "select on \"vector_top_k\""},
	    {"SELECT 1 FROM mine JOIN in_table INDEXED BY in_a USING (a)", "select on \"in_table\""},
	    {"INSERT INTO my_copy SELECT * FROM in_table", "select on \"in_table\""},
	    {"INSERT INTO in_table VALUES (1) RETURNING a", "select on \"in_table\""},
	    {"SELECT 1 FROM mine JOIN in_view v USING (a)", "select on \"in_view\""},
	    {"SELECT 1 FROM mine JOIN in_docs USING (a)", "select on \"in_docs\""},
	    {"DELETE FROM mine", "delete on \"mine\""},
	    {"SELECT secret.* FROM mine", "undecided"},
	    {"SELECT * FROM my_next_table", "undecided"},
	    {"SELECT newer syntax here", "undecided"},
	};
	struct fixture f;

	set_up(&f);
	for (int round = 0; round < 3; round++) { /* with a growing copy, with verdicts, and with a new copy */
		for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
			if (round == 2) {
				schema_copies_clear(&f.cache.copies);
				verdicts_clear(&f.cache.verdicts);
			}
			expect(&f, "r", cases[i][0], cases[i][1]);
		}
	}
	tear_down(&f);
}

UNIT_TEST(a_refusal_names_its_statement_even_after_an_undecided_one)
{
	struct fixture f;

	set_up(&f);
	expect(&f, "r", "BEGIN; SELECT x; SELECT a FROM secret", "select on \"secret\"");
	UNIT_EQ(f.error.statement, 2);
	UNIT_EQ(f.offset, strlen("BEGIN; SELECT x; "));
	tear_down(&f);
}

UNIT_TEST(the_copy_accepts_as_many_parameters_as_its_source)
{
	struct fixture f;

	set_up(&f);
	sqlite3_limit(f.conn->db, SQLITE_LIMIT_VARIABLE_NUMBER, 2);
	expect(&f, "r", "SELECT :a, :b FROM mine", "allowed");
	expect(&f, "r", "SELECT :a, :b, :c FROM mine", "undecided");
	tear_down(&f);
}

UNIT_TEST(verdicts_follow_the_role_and_the_schema)
{
	struct fixture f;

	set_up(&f);
	expect(&f, "other", "SELECT * FROM secret, sqlite_sequence", "allowed");
	expect(&f, "r", "SELECT * FROM secret, sqlite_sequence", "select on \"secret\"");
	expect(&f, "r", "SELECT added FROM mine", "undecided");
	expect(&f, "r", "SELECT 1 FROM json_each", "allowed");
	UNIT_EQ(conn_run(f.conn, "ALTER TABLE mine ADD added; CREATE TABLE json_each(a)"), SQLITE_OK);
	expect(&f, "r", "SELECT added FROM mine", "allowed");
	expect(&f, "r", "SELECT 1 FROM json_each", "select on \"json_each\"");
	set_roles(&f, "{\"r\":{\"select\":[\"json_each\"]}}");
	expect(&f, "r", "SELECT added FROM mine", "select on \"mine\"");
	expect(&f, "r", "SELECT a FROM json_each", "allowed");
	tear_down(&f);
}

/* The authorizer hears nothing of the second statement's read, because the copy has both tables by then. */
UNIT_TEST(a_verdict_ends_when_its_table_becomes_a_shadow_table)
{
	static const char join[] = "SELECT 1 FROM mine JOIN my_notes_content USING (id)";
	struct fixture f;

	set_up(&f);
	UNIT_EQ(conn_run(f.conn, "CREATE TABLE my_notes_content(id)"), SQLITE_OK);
	expect(&f, "r", "SELECT 1 FROM mine, my_notes_content", "allowed");
	expect(&f, "r", join, "allowed");
	UNIT_EQ(conn_run(f.conn, "DROP TABLE my_notes_content; CREATE VIRTUAL TABLE my_notes USING fts5(a)"),
		SQLITE_OK);
	expect(&f, "r", join, "select on \"my_notes_content\"");
	tear_down(&f);
}

UNIT_TEST(a_replaced_nocase_does_not_confuse_tables)
{
	struct fixture f;

	set_up(&f);
	UNIT_EQ(conn_run(f.conn, "CREATE VIEW ours AS SELECT 1 a; CREATE TABLE your(a)"), SQLITE_OK);
	UNIT_EQ(sqlite3_create_collation(f.conn->db, "NOCASE", SQLITE_UTF8, NULL, compare_lengths), SQLITE_OK);
	expect(&f, "r", "SELECT 1 FROM mine JOIN your USING (a)", "select on \"your\"");
	set_roles(&f, "{\"r\":{\"select\":[\"ours\"]}}");
	expect(&f, "r", "SELECT a FROM OURS", "allowed");
	tear_down(&f);
}

UNIT_TEST(the_caches_are_bounded)
{
	static char text[(60 << 10) + 32];
	struct fixture f;

	set_up(&f);
	for (int i = 0; i < SCHEMA_COPIES_MAX + 8; i++) {
		snprintf(text, sizeof(text), "{\"r\":{\"select\":[\"mine\",\"t%d\"]}}", i);
		set_roles(&f, text);
		snprintf(text, sizeof(text), "SELECT %*d FROM mine", 60 << 10, i);
		expect(&f, "r", text, "allowed");
		UNIT_LT(f.cache.verdicts.bytes, VERDICTS_BYTES_MAX + 1);
	}
	UNIT_EQ(f.cache.copies.by_rights.count, SCHEMA_COPIES_MAX);

	UNIT_EQ(sql_exec(f.conn->db, "ALTER TABLE mine ADD large DEFAULT '%*s'", (int)SCHEMA_COPY_BYTES_MAX, ""),
		SQLITE_OK);
	expect(&f, "r", "SELECT large FROM mine", "allowed");
	UNIT_EQ(f.cache.copies.by_rights.count, 0);
	tear_down(&f);
}
