/*
 * test_remote_schema.c - what follows from how another node's tables, views and subqueries were declared: collations,
 * affinities, and the table that SQLite is told of here.
 */
#include "common/sql/outline.h"
#include "federation/schema/schema.h"

#include <ctype.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>

#include "federation/schema/schema_answer.h"
#include "federation/schema/schema_shadow.h"
#include "federation/schema/schema_types.h"
#include "tests/unit/unit.h"

static void test_collations_in_a_text(void)
{
	static const struct {
		const char *sql, *expected; /* the first letter of each column's */
	} cases[] = {
	    {"CREATE TABLE t(a, b TEXT COLLATE NOCASE, c COLLATE rtrim NOT NULL)", "BNR"},
	    {"CREATE TABLE \"t(x\"(\"a, b\" COLLATE \"nocase\" DEFAULT (1 || ',' COLLATE rtrim), [c)] COLLATE `RTRIM`)",
	     "NR"},
	    {"CREATE TABLE t(a CHECK (a <> 'x' COLLATE NOCASE), b REFERENCES o(a, b) COLLATE NOCASE, c)", "BNB"},
	    {"CREATE TABLE t(a COLLATE NOCASE COLLATE RTRIM, b COLLATE german, PRIMARY KEY(a COLLATE NOCASE), "
	     "CHECK(b))",
	     "RG"},
	    {"CREATE TABLE t(a -- , z COLLATE NOCASE\n, b /* COLLATE NOCASE */ DEFAULT 'COLLATE NOCASE', \"check\" "
	     "INT, "
	     "UNIQUE(a))",
	     "BBB"},
	    {"CREATE TABLE t(a COLLATE NOCASE, b COLLATE", "NB"},
	    {"CREATE TABLE t", ""},
	    {"", ""},
	};
	char letters[9];
	size_t i;

	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct sql_lexer list = sql_table_definitions(cases[i].sql, strchr(cases[i].sql, '\0'));
		size_t count = 0;

		for (struct sql_token name; remote_ddl_take_collation(&list, &name);)
			letters[count++] = (char)toupper(name.start[name.kind == SQL_TOKEN_QUOTED]);
		letters[count] = '\0';
		if (strcmp(letters, cases[i].expected) != 0)
			fprintf(stderr, "%s: %s\n", cases[i].sql, letters);
		CU_ASSERT_STRING_EQUAL(letters, cases[i].expected);
	}
}

static bool is_strict(const char *sql)
{
	return sql_table_is_strict(sql, strlen(sql));
}

static void test_strict_tables(void)
{
	CU_ASSERT(is_strict("CREATE TABLE t(a ANY, b TEXT CHECK (length(b) > 1)) STRICT"));
	CU_ASSERT(is_strict("CREATE TABLE t(a ANY PRIMARY KEY) WITHOUT ROWID, strict"));
	CU_ASSERT(!is_strict("CREATE TABLE strict(strict, b)"));
	CU_ASSERT(!is_strict("CREATE TABLE t(a) WITHOUT ROWID -- STRICT"));
}

static void test_affinity_of_declared_types(void)
{
	static const char *const cases[][2] = {
	    {"INTEGER", "INT"},
	    {"FLOATING POINT", "INT"},
	    {"CHARINT", "INT"},
	    {"VARCHAR(70)", "TEXT"},
	    {"clob", "TEXT"},
	    {"TEXT BLOB", "TEXT"},
	    {"", "BLOB"},
	    {"REAL BLOB", "BLOB"},
	    {"double precision", "REAL"},
	    {"STRING", "NUM"},
	    {"DECIMAL(5,2)", "NUM"},
	    {"ANY", "NUM"},
	    {"TEXT HIDDEN", "TEXT"},
	};
	size_t i;

	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		CU_ASSERT_STRING_EQUAL(remote_plain_type(cases[i][0], false), cases[i][1]);
	CU_ASSERT_STRING_EQUAL(remote_plain_type("any", true), "BLOB");
}

/* ---- views and subqueries */

static struct query_value text(const char *s)
{
	struct query_value v = {.type = QUERY_NULL};

	if (s != NULL)
		v = (struct query_value){.type = QUERY_TEXT, .data = {s, strlen(s)}};
	return v;
}

static void tell(struct remote_shadow *s, const char *type, const char *name, const char *sql, const char *column,
		 const char *column_type)
{
	const struct query_value row[REMOTE_SHADOW_COLUMNS] = {text(type),   text(name),        text(sql),
							       text(column), text(column_type), text(NULL)};

	CU_ASSERT_TRUE(remote_shadow_take(s, row, REMOTE_SHADOW_COLUMNS));
}

/* How the columns of source, of which there are so many, compare: a letter each for affinity and collation. */
static void assert_judged(const char *source, const char *expected)
{
	static const char t[] = "CREATE TABLE t(a INT COLLATE NOCASE, b TEXT COLLATE RTRIM, c, d DOUBLE)";
	static const char view[] = "CREATE VIEW v AS SELECT b, CAST(c AS TEXT) AS x, a + 1, c FROM t";
	static const char letters[] = {
	    [REMOTE_NONE] = 'e', [REMOTE_BLOB] = 'b', [REMOTE_TEXT] = 't', [REMOTE_NUMERIC] = 'n'};
	struct remote_column columns[8] = {{0}};
	struct remote_schema schema = {
	    .source = strdup(source), .columns = columns, .column_count = strlen(expected) / 2};
	struct remote_shadow *s = remote_shadow_create();
	char got[17] = "";
	size_t i;

	CU_ASSERT_PTR_NOT_NULL_FATAL(s);
	for (i = 0; i < schema.column_count; i++)
		columns[i] = (struct remote_column){.type = "TEXT", .collation = "BINARY"};
	tell(s, "table", "t", t, "a", "INT");
	tell(s, "table", "t", t, "b", "TEXT");
	tell(s, "table", "t", t, "c", "");
	tell(s, "table", "t", t, "d", "DOUBLE");
	tell(s, "view", "v", view, NULL, NULL);
	remote_shadow_judge(s, &schema);
	for (i = 0; i < schema.column_count; i++) {
		got[2 * i] = letters[columns[i].affinity];
		got[2 * i + 1] = columns[i].collation[0];
	}
	if (strcmp(got, expected) != 0)
		fprintf(stderr, "%s: %s\n", source, got);
	CU_ASSERT_STRING_EQUAL(got, expected);
	remote_shadow_free(s);
	free(schema.source);
}

static void test_views_and_subqueries_compare_as_their_expressions(void)
{
	assert_judged("main.\"v\"", "tRtBeBbB");
	assert_judged("(SELECT a, d, c, b || '' FROM main.\"t\")", "nNnBbBeB");
	assert_judged("(SELECT max(a), count(*), CAST(b AS NUMERIC), b COLLATE NOCASE FROM main.\"t\")", "eBeBnRtN");
	assert_judged("(SELECT a FROM main.\"t\" UNION ALL SELECT d FROM main.\"t\")", "nN");
	assert_judged("(SELECT v.x, t.a FROM main.\"t\" JOIN main.\"v\" ON 1 GROUP BY 1 LIMIT 5)", "tBnN");
	/* A view that cannot be made here is judged by the types in the answer; one without end is not run. */
	assert_judged("(SELECT function_of_a_newer_sqlite(a) FROM main.\"t\")", "tB");
	assert_judged("(WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n)", "eB");
	assert_judged("(SELECT 1); ATTACH 'file' AS x; (", "eB");
}

static void test_hostile_answers_about_a_view(void)
{
	struct remote_shadow *s = remote_shadow_create();
	const struct query_value numbers[REMOTE_SHADOW_COLUMNS] = {{.type = QUERY_INTEGER}};
	size_t i;

	CU_ASSERT_PTR_NOT_NULL_FATAL(s);
	CU_ASSERT_FALSE(remote_shadow_take(s, numbers, REMOTE_SHADOW_COLUMNS));
	CU_ASSERT_FALSE(remote_shadow_take(s, numbers, 1));
	tell(s, "view", "v", "ATTACH 'file' AS x", NULL, NULL);
	tell(s, "view", "z",
	     "CREATE TABLE z AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 50) SELECT "
	     "zeroblob(1000000) FROM n",
	     NULL, NULL);
	CU_ASSERT(sqlite3_memory_used() < 20000000);
	tell(s, "table", "t", "CREATE VIRTUAL TABLE t USING csv(filename='/etc/passwd')", "a", "");
	tell(s, "table", "u", "((((", "a", ") ; DROP TABLE x");
	for (i = 0; i < 60000; i++) {
		const struct query_value row[REMOTE_SHADOW_COLUMNS] = {
		    text("table"), text("w"), text("CREATE TABLE w(a)"), text("a"), text(""), text(NULL)};

		if (!remote_shadow_take(s, row, REMOTE_SHADOW_COLUMNS))
			break;
	}
	CU_ASSERT(i < 60000);
	remote_shadow_free(s);
}

/* ---- what SQLite is told */

static void test_words_that_mean_something_to_a_virtual_table(void)
{
	struct remote_column columns[] = {
	    {.name = "a", .type = "TEXT HIDDEN", .affinity = REMOTE_TEXT, .plain_type = "TEXT", .collation = "NOCASE"},
	    {.name = "b", .type = "VARCHAR(5)", .affinity = REMOTE_TEXT, .plain_type = "TEXT", .collation = "BINARY"},
	    {.name = "c", .type = "ANY", .affinity = REMOTE_BLOB, .plain_type = "BLOB", .collation = "BINARY"},
	    {.name = "d", .type = "INT); DROP", .affinity = REMOTE_NUMERIC, .plain_type = "INT", .collation = "BINARY"},
	    {.name = "t",
	     .type = "",
	     .affinity = REMOTE_BLOB,
	     .plain_type = "BLOB",
	     .collation = "BINARY",
	     .hidden = true},
	};
	struct remote_schema schema = {.columns = columns, .column_count = 5, .rowid_name = "rowid"};
	struct buf out = {0};

	remote_schema_put_create(&out, &schema, schema.column_count);
	CU_ASSERT_FALSE_FATAL(out.failed);
	CU_ASSERT_STRING_EQUAL((const char *)out.data,
			       "CREATE TABLE x(\"a\" TEXT COLLATE NOCASE,\"b\" VARCHAR(5),\"c\" ,"
			       "\"d\" INT,\"t\"  HIDDEN)");
	buf_fini(&out);
}

/* The same text makes the writer's temporary tables (fill_copies.h): whatever a node says of its types, nothing else is
 * run. */
static void test_a_type_is_never_more_than_a_type(void)
{
	struct remote_column columns[] = {
	    {.name = "a",
	     .type = "INT); DROP TABLE t; --",
	     .affinity = REMOTE_NUMERIC,
	     .plain_type = "INT",
	     .collation = "BINARY"},
	    {.name = "b", .type = "any", .plain_type = "BLOB", .collation = "BINARY"},
	};
	struct remote_schema schema = {.columns = columns, .column_count = 2, .rowid_name = "rowid", .is_strict = true};
	struct buf out = {0};

	remote_schema_put_create(&out, &schema, schema.column_count);
	CU_ASSERT_FALSE_FATAL(out.failed);
	CU_ASSERT_STRING_EQUAL((const char *)out.data, "CREATE TABLE x(\"a\" INT,\"b\" any) STRICT");
	buf_fini(&out);
}

/* A row of pragma_table_xinfo: the sixth result of the first request (remote_draft_put_questions()). */
static bool tell_column(struct remote_draft *draft, const char *name, int64_t key_place, int64_t hidden)
{
	const struct query_value row[] = {text(name),
					  text(""),
					  {.type = QUERY_INTEGER, .integer = key_place},
					  {.type = QUERY_INTEGER, .integer = hidden}};

	return remote_draft_take(draft, 5, row, 4);
}

/* A schema whose primary key consists of a, at first_place, and of the hidden column c, at second_place. */
static bool is_key_taken(int64_t first_place, int64_t second_place)
{
	struct remote_schema *schema = remote_schema_create("a:1", "main.\"t\"");
	struct remote_draft draft = {.schema = schema};
	bool taken;

	CU_ASSERT_PTR_NOT_NULL_FATAL(schema);
	schema->without_rowid = true;
	taken = tell_column(&draft, "a", 0, 1) && tell_column(&draft, "a", first_place, 0) &&
		tell_column(&draft, "b", 0, 1) && tell_column(&draft, "c", 0, 1) &&
		tell_column(&draft, "c", second_place, 0) && remote_draft_settle(&draft);
	remote_draft_fini(&draft);
	remote_schema_release(schema);
	return taken;
}

static void test_a_key_is_numbered_from_one(void)
{
	CU_ASSERT(is_key_taken(1, 2));
	CU_ASSERT(is_key_taken(2, 1));
	CU_ASSERT(!is_key_taken(1, 3));
	CU_ASSERT(!is_key_taken(INT64_MAX, 1));
}

/* pragma_table_list and sqlite_schema have one row for a table; another node may send more. */
static void test_a_table_has_one_text(void)
{
	const struct query_value row[] = {
	    text("table"), {.type = QUERY_INTEGER, .integer = 0}, text("CREATE TABLE t(a COLLATE NOCASE)")};
	struct remote_schema *schema = remote_schema_create("a:1", "main.\"t\"");
	struct remote_draft draft = {.schema = schema};

	CU_ASSERT_PTR_NOT_NULL_FATAL(schema);
	CU_ASSERT_PTR_NOT_NULL_FATAL(remote_schema_add_column(schema, "a", ""));
	CU_ASSERT(remote_draft_take(&draft, 4, row, 3));
	CU_ASSERT_FALSE(remote_draft_take(&draft, 4, row, 3));
	remote_draft_fini(&draft);
	remote_schema_release(schema);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"collations in a text", test_collations_in_a_text},
	    {"strict tables", test_strict_tables},
	    {"affinity of declared types", test_affinity_of_declared_types},
	    {"views and subqueries compare as their expressions",
	     test_views_and_subqueries_compare_as_their_expressions},
	    {"hostile answers about a view", test_hostile_answers_about_a_view},
	    {"words that mean something to a virtual table", test_words_that_mean_something_to_a_virtual_table},
	    {"a type is never more than a type", test_a_type_is_never_more_than_a_type},
	    {"a key is numbered from one", test_a_key_is_numbered_from_one},
	    {"a table has one text", test_a_table_has_one_text},
	    {NULL, NULL},
	};

	return unit_run("remote_schema", tests);
}
