/* test_index_check.c - both methods accept every kind of right index, and find every kind of wrong one. */
#include "common/sql/cursor.h"
#include "engine/query/index_check/definition.h"
#include "engine/query/index_check/index_check.h"
#include "engine/query/schema_conn.h"
#include "tests/unit/common/store/store_fixture.h"

/* As limits of the log's growth. The second makes a slice of each row. */
#define WHOLE  UINT64_MAX
#define SLICED 0

#define ROWS                                                                                                           \
	"insert into t(k, a, b) with recursive n(i) as (select 1 union all select i + 1 from n limit %d) "             \
	"select i, case i %% 6 when 0 then null when 1 then -9e999 when 2 then 'x' when 3 then x'00' else i %% 4 "     \
	"end, "                                                                                                        \
	"case i %% 5 when 0 then null when 1 then 'A' when 2 then 'a' else 'b' || (i %% 3) end from n"

struct rig {
	struct fixture f;
	const char *meanwhile; /* is committed again and again during a check */
	unsigned polls, polls_max;
};

static void rig_init(struct rig *r, const char *schema, int rows)
{
	*r = (struct rig){0};
	fixture_new(&r->f);
	SQL(r->f.w, "%s\n;" ROWS, schema, rows);
}

static bool may_go_on(void *arg)
{
	struct rig *r = arg;

	if (++r->polls % 16 == 0 && r->meanwhile != NULL) {
		SQL(r->f.w, "%s", r->meanwhile);
		fixture_commit(&r->f);
	}
	return r->polls != r->polls_max;
}

static void expect(struct rig *r, const char *name, uint64_t log_bytes_max, enum index_verdict expected)
{
	struct index_check check = {
	    .store = r->f.s, .name = name, .log_bytes_max = log_bytes_max, .may_go_on = may_go_on, .arg = r};
	struct errmsg em = {0};
	enum index_verdict verdict;

	fixture_commit(&r->f);
	UNIT_OK(schema_conn_open(&check.db, store_open_trial, r->f.s, NULL, &em), &em);
	verdict = index_check_run(&check, &em);
	if (verdict != expected) {
		char *schema = sql_query_text(r->f.w, NULL, "select group_concat(sql, '; ') from sqlite_schema");

		fprintf(stderr, "%s with limit %" PRIu64 " in %s: %s\n", name, log_bytes_max, schema, em.text);
		sqlite3_free(schema);
	}
	UNIT_EQ(verdict, expected);
	UNIT_EQ(sqlite3_close(check.db), SQLITE_OK);
}

static void expect_of_both(struct rig *r, const char *name, enum index_verdict expected)
{
	expect(r, name, WHOLE, expected);
	expect(r, name, SLICED, expected);
}

static void replace_in_schema(struct rig *r, const char *old, const char *new)
{
	UNIT_EQ(sql_exec(r->f.w,
			 "pragma writable_schema = on; update sqlite_schema set sql = replace(sql, %Q, %Q);"
			 "pragma writable_schema = reset",
			 old, new),
		SQLITE_OK);
}

/* The statement changes the table, but not the index i. */
static void run_behind_index(struct rig *r, const char *sql)
{
	SQL(r->f.w,
	    "create temp table hidden as select * from sqlite_schema where name = 'i'; pragma writable_schema = on;"
	    "delete from sqlite_schema where name = 'i'; pragma writable_schema = reset; %s; pragma writable_schema = "
	    "on;"
	    "insert into sqlite_schema select * from hidden; pragma writable_schema = reset; drop table hidden",
	    sql);
}

static const char *const schemas[] = {
    "create table t(k integer primary key, a, b text collate nocase); create index i on t(a, b)",
    "create table t(k int primary key desc, a, b, unique(k, a)); create index i on T(a desc, b collate nocase desc)",
    "create table t(k unique, a real, b text); create unique index i on t(b desc, a, k) where k > 2 -- most",
    "create table t(k, a, b, asc); create index i on t(coalesce(a, ',)') desc, b || '' collate nocase asc, 1 + asc)",
    "create table t(k, a, b, g real as (k * 2), h as (b) stored, _rowid_); create index i on t(g, h)",
    "create table t(k text, a, b, c default 1, primary key(c, k collate nocase desc)) without rowid;"
    "create index other on t(k, b); create index i on t(b, k) where t.c",
    "create table t(k int not null, a any, b text check (k > 0)) strict; create index i on t(b, b desc, a)",
};

UNIT_TEST(every_kind_of_index_is_compared_with_its_table)
{
	static const char *const faults[] = {"delete from t where k = 17", "insert into t(k) values (9999)",
					     "update t set b = 'other' where k = 17",
					     "update t set b = upper(b) where k = 17"};
	struct rig r;

	for (size_t i = 0; i < sizeof(schemas) / sizeof(schemas[0]); i++) {
		rig_init(&r, schemas[i], 40);
		expect_of_both(&r, "i", INDEX_INTACT);
		for (size_t f = 0; f < sizeof(faults) / sizeof(faults[0]); f++) {
			run_behind_index(&r, faults[f]);
			expect_of_both(&r, "i", INDEX_WRONG);
			SQL(r.f.w, "delete from t;" ROWS, 40);
		}
		SQL(r.f.w, "delete from t;" ROWS, 1100); /* Now the other indexes are hidden from SQLite. */
		expect(&r, "i", WHOLE, INDEX_INTACT);
		run_behind_index(&r, faults[0]);
		expect(&r, "i", WHOLE, INDEX_WRONG);
		fixture_close(&r.f);
	}
}

UNIT_TEST(the_slices_skip_no_entry)
{
	struct rig r;
	char sql[40];

	for (size_t i = 0; i < 2; i++) {
		rig_init(&r, schemas[i], 30);
		for (int k = 1; k <= 30; k++) {
			snprintf(sql, sizeof(sql), "delete from t where k = %d", k);
			run_behind_index(&r, sql);
			expect(&r, "i", SLICED, INDEX_WRONG);
			SQL(r.f.w, "delete from t;" ROWS, 30);
		}
		fixture_close(&r.f);
	}
}

UNIT_TEST(duplicates_and_another_order_are_found)
{
	static const char *const cases[][3] = {{"i", "CREATE INDEX", "CREATE UNIQUE INDEX"},
					       {"i", "t(b)", "t(b desc)"},
					       {"sqlite_autoindex_t_1", "unique(b,", "unique(b collate nocase,"}};
	struct rig r;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		rig_init(&r, "create table t(k, a, b, unique(b, k)); create index i on t(b)", 40);
		expect_of_both(&r, cases[i][0], INDEX_INTACT);
		replace_in_schema(&r, cases[i][1], cases[i][2]);
		expect_of_both(&r, cases[i][0], INDEX_WRONG);
		fixture_close(&r.f);
	}
}

UNIT_TEST(an_index_that_reads_the_clock_is_wrong)
{
	struct rig r;

	rig_init(&r, "create table t(k, a, b); create index i on t(b) where k < 40 or date('2020-01-01')", 40);
	replace_in_schema(&r, "2020-01-01", "now");
	expect_of_both(&r, "i", INDEX_WRONG);
	replace_in_schema(&r, "'now'", "'2020-01-01', 'localtime'");
	expect(&r, "i", WHOLE, INDEX_WRONG);
	fixture_close(&r.f);
}

UNIT_TEST(other_findings_neither_count_nor_hide_a_fault)
{
	static const char *const changes[][2] = {{"c int", "c not null"},
						 {"c int", "c check (0)"},
						 {"t(a)", "t(k)"},
						 {"c int", "c text as (json('{')) not null"}};
	struct rig r;

	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		rig_init(&r, "create table t(k, a, b, c int); create index i on t(k); create index \"index i\" on t(a)",
			 300);
		for (int v = 0; v < 20; v++) /* In a smaller schema, the other index would be hidden. */
			SQL(r.f.w, "create view v%d as select 1", v);
		replace_in_schema(&r, changes[i][0], changes[i][1]);
		expect(&r, "i", WHOLE, INDEX_INTACT);
		replace_in_schema(&r, "i on t(k)", "i on t(min(k, 299))");
		expect(&r, "i", WHOLE, INDEX_WRONG);
		fixture_close(&r.f);
	}
}

static int count_deletes(void *count, int action, const char *a, const char *b, const char *c, const char *d)
{
	(void)a, (void)b, (void)c, (void)d;
	*(int *)count += action == SQLITE_DELETE;
	return SQLITE_OK;
}

/* SQLite would parse the schema again for each index, so a pass would take quadratic time. */
UNIT_TEST(the_schema_is_not_edited_for_a_table_that_is_smaller)
{
	struct rig r;
	struct index_check check = {.name = "i", .log_bytes_max = WHOLE, .may_go_on = may_go_on, .arg = &r};
	struct errmsg em = {0};
	int deletes = 0;

	rig_init(&r, schemas[2], 1100);
	for (int i = 0; i < 100; i++)
		SQL(r.f.w, "create view v%d as select 1", i);
	fixture_commit(&r.f);
	check.store = r.f.s;
	UNIT_OK(schema_conn_open(&check.db, store_open_trial, r.f.s, NULL, &em), &em);
	UNIT_EQ(sqlite3_set_authorizer(check.db, count_deletes, &deletes), SQLITE_OK);
	UNIT_EQ(index_check_run(&check, &em), INDEX_INTACT);
	UNIT_EQ(deletes, 0);
	UNIT_EQ(sqlite3_close(check.db), SQLITE_OK);
	fixture_close(&r.f);
}

UNIT_TEST(a_table_may_be_named_like_a_number)
{
	struct rig r;

	rig_init(&r, "create table t(k, a, b); create index i on t(k); create index other on t(a)", 1100);
	SQL(r.f.w, "alter table t rename to \"1st\"");
	expect(&r, "i", WHOLE, INDEX_INTACT);
	run_behind_index(&r, "delete from \"1st\" where k = 7");
	expect(&r, "i", WHOLE, INDEX_WRONG);
	fixture_close(&r.f);
}

UNIT_TEST(a_check_ends_beside_writes_and_changes_of_the_schema)
{
	struct rig r;

	rig_init(&r, schemas[2], 1100);
	r.meanwhile = "update t set b = hex(randomblob(1)) where k % 100 = 7; create table x(y); drop table x";
	expect(&r, "i", 1, INDEX_INTACT);
	run_behind_index(&r, "delete from t where k = 1000");
	expect(&r, "i", 1, INDEX_WRONG);
	r.meanwhile = "drop index if exists i";
	expect(&r, "i", 1, INDEX_GONE);
	fixture_close(&r.f);
}

UNIT_TEST(a_check_ends_although_rows_are_appended_faster)
{
	static const char *const growing[] = {
	    "create table t(k integer primary key, a, b); create index i on t(a, k)",
	    "create table t(k integer primary key, a, b); create index i on t(a, k desc)",
	    "create table t(k primary key, a, b) without rowid; create index i on t(a)"};
	struct rig r;

	for (size_t i = 0; i < sizeof(growing) / sizeof(growing[0]); i++) {
		rig_init(&r, growing[i], 40);
		r.meanwhile = "insert into t(k) select k + 40 from t order by k desc limit 40";
		r.polls_max = 5000;
		expect(&r, "i", SLICED, INDEX_INTACT);
		fixture_close(&r.f);
	}
}

UNIT_TEST(a_check_that_has_not_finished_says_so)
{
	struct rig r;

	rig_init(&r, schemas[0], 1100);
	for (r.polls_max = 1; r.polls_max < 30; r.polls_max++) {
		r.polls = 0;
		expect(&r, "i", WHOLE, INDEX_STOPPED);
	}
	r.polls_max = 0;
	SQL(r.f.w, "alter table t add r real default 9007199254740993; create index rounded on t(r)");
	expect_of_both(&r, "rounded", INDEX_INTACT);
	replace_in_schema(&r, "nocase", "missing");
	expect_of_both(&r, "i", INDEX_UNCHECKED);
	fixture_close(&r.f);
}

UNIT_TEST(a_key_loses_only_its_sort_order)
{
	struct sql_lexer keys =
	    definition_keys("i on t(desc, desc desc, a + desc, a is not desc, a like asc asc, "
			    "(a) desc, a collate nocase desc, a not null desc, case a when 1 then desc end asc)");
	struct buf out = {0};

	while (keys.p < keys.end) {
		const struct sql_lexer key = definition_take_key(&keys);

		buf_printf(&out, "%.*s;", SPAN(key));
	}
	UNIT_STR_EQ(buf_text(&out),
		    "desc; desc; a + desc; a is not desc; a like asc; (a); a collate nocase; a not null; "
		    "case a when 1 then desc end;");
	buf_fini(&out);
}

UNIT_TEST(a_table_loses_only_the_constraints_that_have_an_index)
{
	struct buf out = {0};

	definition_put_without_indexes(&out, "t(a primary key desc on conflict fail, \"unique\" unique, unique(a, b))",
				       false);
	definition_put_without_indexes(&out, " t(a integer primary key)", true);
	buf_put_u8(&out, '\0');
	CU_ASSERT_STRING_EQUAL(out.data,
			       "t(a NULL on conflict fail, \"unique\" NULL, CHECK(1)) t(a integer primary key)");
	buf_fini(&out);
}
