/* test_index_build.c - indexes built beside other writes, slice by slice, with changes of every kind in between. */
/* Starts first in scripts/run-tests.sh, because it takes long. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/sql/imposter.h"
#include "engine/query/exec.h"
#include "master/index/index_build.h"
#include "master/index/index_texts.h"
#include "tests/unit/common/store/store_fixture.h"

struct rig {
	char dir[UNIT_PATH_MAX];
	struct store *store;
	sqlite3 *db;
	struct query_conn *conn;
	struct index_build_options options;
	pthread_mutex_t mutex;
	pthread_cond_t woken;
	uint32_t random;
};

static void on_wake(void *arg)
{
	struct rig *r = arg;

	pthread_mutex_lock(&r->mutex);
	pthread_cond_signal(&r->woken);
	pthread_mutex_unlock(&r->mutex);
}

static void rig_open(struct rig *r)
{
	const struct store_options options = {.dir = r->dir, .segment_size_bytes = (size_t)1 << 20};
	const struct query_conn_options conn_options = {.node_id = "node1"};
	struct errmsg em = {0};

	UNIT_OK(store_open(&r->store, &options, &em), &em);
	UNIT_OK(store_open_writer(r->store, &r->db, &em), &em);
	UNIT_OK(query_conn_create(&r->conn, r->db, &conn_options, &em), &em);
	r->options = (struct index_build_options){.store = r->store, .writer = r->conn, .wake = on_wake, .arg = r};
	r->options.log_bytes_max = UINT64_MAX;
}

static void rig_init(struct rig *r, uint32_t seed)
{
	memset(r, 0, sizeof(*r));
	r->random = seed;
	pthread_mutex_init(&r->mutex, NULL);
	pthread_cond_init(&r->woken, NULL);
	unit_tmpdir(r->dir);
	rig_open(r);
}

static void rig_close(struct rig *r)
{
	query_conn_free(r->conn);
	store_close(r->store);
}

static void commit(struct rig *r)
{
	struct errmsg em = {0};

	UNIT_OK(store_sync(r->store, NULL, &em), &em);
	store_set_committed(r->store, store_tip_lsn(r->store));
}

static enum query_code write_as(struct rig *r, const char *sql, const struct built_index *index,
				struct query_error *error)
{
	struct query_statement statement = {.sql = sql, .sql_len = strlen(sql)};
	struct query_request request = {.role = AUTH_ADMIN, .statements = &statement, .statement_count = 1};
	struct errmsg em = {0};
	struct buf out = {0};
	bool lost = false;
	enum query_code code;

	UNIT_OK(query_batch_begin(r->conn, &em), &em);
	query_use_built_index(r->conn, index);
	code = query_write(r->conn, &request, 0, &out, error, &lost);
	query_use_built_index(r->conn, NULL);
	if (lost)
		query_batch_rollback(r->conn);
	else
		UNIT_OK(query_batch_commit(r->conn, &em), &em);
	buf_fini(&out);
	commit(r);
	return code;
}

static void write_ok(struct rig *r, const char *sql)
{
	struct query_error error = {0};

	if (write_as(r, sql, NULL, &error) != QUERY_OK)
		fprintf(stderr, "%s: %s\n", sql, error.message);
	CU_ASSERT_EQUAL(error.code, QUERY_OK);
}

static int64_t value(struct rig *r, const char *sql)
{
	struct errmsg em = {0};
	sqlite3 *db;
	int64_t v;

	UNIT_OK(store_open_reader(r->store, &db, &em), &em);
	v = VALUE(db, "%s", sql);
	sqlite3_close(db);
	return v;
}

static bool is_intact(struct rig *r)
{
	struct errmsg em = {0};
	sqlite3 *db;
	bool ok;

	UNIT_OK(store_open_reader(r->store, &db, &em), &em);
	ok = fixture_is_intact(db);
	sqlite3_close(db);
	return ok && fixture_verifies(r->store);
}

static uint32_t draw(struct rig *r, uint32_t below)
{
	r->random = r->random * 1664525u + 1013904223u;
	return (r->random >> 8) % below;
}

static void change_something(struct rig *r)
{
	static const char *const changes[] = {
	    "insert into t(a, b, c) values(%u, 'n' || %u, null)",
	    "update t set a = a + %u where id %% 7 = %u %% 7",
	    "update t set c = %u where id = %u",
	    "update t set b = upper(b) where id %% 5 = %u %% 5 and %u > 0",
	    "delete from t where id %% 11 = %u %% 11 and %u > 0",
	    "replace into t(id, a, u) values(%u %% 900, 7, %u %% 900)",
	    "update or replace t set u = %u %% 900 where id = %u %% 900",
	    "update or ignore t set id = id + 100000 + %u where id = %u %% 900",
	    "insert into t(id, a) values(%u %% 900, 1) on conflict do update set a = %u",
	    "create table if not exists other(x); insert into other values(%u + %u)",
	    "drop table if exists other; insert into parent values(1000000 + %u + 1000 * %u) on conflict do nothing",
	    "delete from parent where x = %u %% 20 or x = %u %% 20",
	    "begin; update t set a = -a; savepoint s; delete from t; rollback to s; commit; "
	    "insert into t(a) values(%u %% %u)",
	    "create temp table k as select * from t; delete from t; insert into t select * from k; "
	    "insert into t(a) values(%u + %u)"};
	uint32_t which = draw(r, sizeof(changes) / sizeof(changes[0]));
	char *sql = sqlite3_mprintf(changes[which], draw(r, 1000), draw(r, 1000) + 1);

	write_ok(r, sql);
	sqlite3_free(sql);
}

static void await_step(struct rig *r, const struct index_build *b)
{
	commit(r);
	pthread_mutex_lock(&r->mutex);
	while (!index_build_is_due(b, store_visible_lsn(r->store)))
		pthread_cond_wait(&r->woken, &r->mutex);
	pthread_mutex_unlock(&r->mutex);
}

/* Steps until the index is complete, with changes_max changes between two slices. */
static const struct built_index *build(struct rig *r, struct index_build *b, unsigned changes_max)
{
	unsigned rounds = 0, i, left = 150;
	struct errmsg em = {0};

	while (index_build_result(b) == NULL && !index_build_is_gone(b)) {
		commit(r);
		for (i = left > 0 ? draw(r, changes_max + 1) : 0; i > 0; i--, left--)
			change_something(r);
		if (++rounds > 2) /* it is being sorted */
			await_step(r, b);
		if (index_build_is_due(b, store_visible_lsn(r->store)) && index_build_step(b, 0, &em) != DB_OK) {
			fprintf(stderr, "seed: %s\n", em.text);
			CU_FAIL("a slice failed");
			return NULL;
		}
	}
	commit(r);
	return index_build_result(b);
}

static void fill(struct rig *r)
{
	write_ok(r, "create table parent(x integer primary key); "
		    "insert into parent with recursive n(i) as (select 0 union all select i+1 from n limit 900) select "
		    "i from n;"
		    "create table t(id integer primary key, a int, b text collate nocase, c, d real, u unique, "
		    "p references parent on delete cascade)");
	write_ok(
	    r,
	    "insert into t with recursive n(i) as (select 1 union all select i+1 from n limit 800) "
	    "select i, i * 7919 % 1000, case when i % 3 then 'x' || (i % 90) end, i % 10, i * 0.5, i, i % 20 from n");
}

static void test_an_index_is_complete_whatever_changes_meanwhile(void)
{
	static const char *const indexes[] = {
	    "create index i on t(a)",
	    "CREATE INDEX IF NOT EXISTS main.\"i\" ON t (b DESC, a, id); -- done",
	    "create index i on t(b collate binary, d, c desc)",
	    "create /* why */ index [i] on \"T\"(c, u, p)  ",
	    "create unique index i on t(u)",
	    "create index i on t(b, c) where (a % 3 > 0 or a is null) and id < 90000 -- some"};
	const struct built_index *index;
	struct query_error error = {0};
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;
	uint32_t seed;

	for (seed = 1; seed <= UNIT_MANY(30u); seed++) {
		rig_init(&r, seed);
		fill(&r);
		UNIT_OK(index_build_begin(&b, &r.options, indexes[seed % 6], strlen(indexes[seed % 6]), &em), &em);
		index = build(&r, b, seed % 5);
		CU_ASSERT_PTR_NOT_NULL_FATAL(index);
		CU_ASSERT_EQUAL(write_as(&r, index->no_op, index, &error), QUERY_OK);
		index_build_end(b);
		CU_ASSERT(index_build_is_gone(b));
		index_build_free(b);
		CU_ASSERT_EQUAL(value(&r, "select count(*) from sqlite_schema where name = 'i' and type = 'index'"), 1);
		change_something(&r);
		if (!is_intact(&r))
			fprintf(stderr, "seed %u\n", seed);
		CU_ASSERT(is_intact(&r));
		rig_close(&r);
	}
}

/* An unfinished index is neither used nor changed, is no fault to quick_check, and can be removed without a trace. */
static void test_an_unfinished_index_is_in_nobodys_way(void)
{
	static const char sql[] = "create index i on t(a)";
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;
	int i;

	rig_init(&r, 5);
	fill(&r);
	UNIT_OK(index_build_begin(&b, &r.options, sql, strlen(sql), &em), &em);
	for (i = 0; i < 6; i++) {
		commit(&r);
		while (!index_build_is_due(b, store_visible_lsn(r.store)))
			sched_yield();
		UNIT_OK(index_build_step(b, 0, &em), &em);
	}
	commit(&r);
	CU_ASSERT_EQUAL(value(&r, "select count(*) from t where a >= 0"), 800);
	CU_ASSERT_EQUAL(value(&r, "select count(*) from pragma_quick_check where quick_check = 'ok'"), 1);
	write_ok(&r, "reindex; reindex t; analyze");
	index_build_free(b); /* as if the master had ended */
	rig_close(&r);
	rig_open(&r);
	commit(&r);
	UNIT_OK(index_build_clear(&b, &r.options, &em), &em);
	CU_ASSERT_PTR_NULL(build(&r, b, 1));
	CU_ASSERT(index_build_is_gone(b));
	index_build_free(b);
	CU_ASSERT_EQUAL(value(&r, "select count(*) from sqlite_schema where name like '%building%'"), 0);
	CU_ASSERT(is_intact(&r));
	CU_ASSERT_EQUAL(index_build_clear(&b, &r.options, &em), DB_NOTFOUND);
	rig_close(&r);
}

static void expect_rows(struct rig *r, const char *sql, const char *rows)
{
	struct query_statement statement = {.sql = sql, .sql_len = strlen(sql)};
	struct query_request request = {.role = AUTH_ADMIN, .statements = &statement, .statement_count = 1};
	struct query_error error = {0};
	struct errmsg em = {0};
	struct buf out = {0};
	bool lost, is_found;

	UNIT_OK(query_batch_begin(r->conn, &em), &em);
	CU_ASSERT_EQUAL(query_write(r->conn, &request, 0, &out, &error, &lost), QUERY_OK);
	query_batch_rollback(r->conn);
	buf_put_u8(&out, 0);
	is_found = strstr((const char *)out.data, rows) != NULL;
	if (!is_found)
		fprintf(stderr, "%s: %s%s\n", sql, out.data, error.message);
	CU_ASSERT(is_found);
	buf_fini(&out);
}

static void test_no_statement_sees_a_dropped_index(void)
{
	static const char *const cases[][2] = {
	    {"pragma integrity_check", "[[\"ok\"]]"},
	    {"pragma main.integrity_check(1)", "[[\"ok\"]]"},
	    {"pragma quick_check", "[[\"ok\"]]"},
	    {"select integrity_check from pragma_integrity_check('t')", "[[\"ok\"]]"},
	    {"create table k(a check (a)); pragma ignore_check_constraints = on; insert into k values (0); "
	     "pragma ignore_check_constraints = off; pragma integrity_check",
	     "[[\"CHECK constraint failed in k\"]]"},
	    {"pragma index_list(t)", "[[0,\"sqlite_autoindex_t_1\",1,\"u\",0]]"},
	    {"analyze; select idx from sqlite_stat1 where tbl = 't'", "[[\"sqlite_autoindex_t_1\"]]"},
	    {"pragma optimize; select idx from sqlite_stat1 where tbl = 't'", "[[\"sqlite_autoindex_t_1\"]]"},
	    {"alter table t drop column a; pragma integrity_check", "[[\"ok\"]]"},
	    {"begin; alter table main.[T] drop a; rollback; alter table t drop a; select count(*) from t", "[[800]]"},
	    {"alter table t rename to s; alter table s rename a to z; alter table s drop z; select 7", "[[7]]"},
	    {"alter table t alter column a to a text; pragma integrity_check", "[[\"ok\"]]"},
	    {"drop table t; create table t(a); create index i on t(a); pragma integrity_check", "[[\"ok\"]]"},
	};
	static const char drop[] = "drop index i";
	struct query_error error = {0};
	struct index_texts texts;
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;
	sqlite3 *db;

	rig_init(&r, 5);
	fill(&r);
	write_ok(&r, "create index i on t(a)");
	UNIT_OK(store_open_helper(r.store, &db, &em), &em);
	CU_ASSERT_FATAL(index_texts_parse_drop(&texts, db, drop, strlen(drop)));
	sqlite3_close(db);
	CU_ASSERT_EQUAL(write_as(&r, texts.result.no_op, &texts.result, &error), QUERY_OK);
	index_texts_fini(&texts);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		expect_rows(&r, cases[i][0], cases[i][1]);
	write_ok(&r, "alter table t add column generated_column as (a)");
	UNIT_OK(index_build_clear(&b, &r.options, &em), &em);
	CU_ASSERT_PTR_NULL(build(&r, b, 0));
	index_build_free(b);
	CU_ASSERT(is_intact(&r));
	rig_close(&r);
}

static void test_a_table_that_is_altered_ends_the_build(void)
{
	static const char *const changes[] = {"alter table t rename column a to z", "alter table t drop column c",
					      "drop table t; create table t(a)", "alter table t rename to s",
					      "alter table t drop column a"};
	static const char sql[] = "create index i on t(a)";
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;
	size_t i;

	for (i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		rig_init(&r, 7);
		fill(&r);
		UNIT_OK(index_build_begin(&b, &r.options, sql, strlen(sql), &em), &em);
		UNIT_OK(index_build_step(b, 0, &em), &em);
		write_ok(&r, changes[i]);
		while (!index_build_is_due(b, store_visible_lsn(r.store)))
			sched_yield();
		CU_ASSERT_NOT_EQUAL(index_build_step(b, 0, &em), DB_OK);
		index_build_end(b);
		CU_ASSERT_PTR_NULL(build(&r, b, 0));
		index_build_free(b);
		CU_ASSERT_EQUAL(value(&r, "select count(*) from sqlite_schema where name like '%building%'"), 0);
		CU_ASSERT(is_intact(&r));
		rig_close(&r);
	}
}

static void test_a_name_that_is_taken_meanwhile_is_an_error(void)
{
	static const char sql[] = "create index i on t(a)";
	const struct built_index *index;
	struct query_error error = {0};
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;

	rig_init(&r, 9);
	fill(&r);
	UNIT_OK(index_build_begin(&b, &r.options, sql, strlen(sql), &em), &em);
	write_ok(&r, "create index I on t(c)");
	index = build(&r, b, 0);
	CU_ASSERT_PTR_NOT_NULL_FATAL(index);
	CU_ASSERT_EQUAL(write_as(&r, index->no_op, index, &error), QUERY_SQL_ERROR);
	CU_ASSERT_STRING_EQUAL(error.message, "index i already exists");
	index_build_end(b);
	CU_ASSERT(!index_build_is_gone(b));
	build(&r, b, 0);
	index_build_free(b);
	CU_ASSERT(is_intact(&r));
	rig_close(&r);
}

static void test_equal_keys_are_found_when_they_are_there_in_the_end(void)
{
	static const char sql[] = "create unique index i on t(a, b)";
	static const char *const changes[] = {
	    "select 1",
	    /* The second row has the first one's key, while that has its own yet: they change places. */
	    "update t set a = 1e6 where id = 1; update t set a = 919, b = 'x1' where id = 2; "
	    "update t set a = 838, b = 'x2' where id = 1",
	    "update t set a = 919, b = 'X1' where id = 2", "select 1"};
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;
	size_t i;

	for (i = 0; i < 4; i++) {
		rig_init(&r, 13);
		fill(&r);
		if (i == 3)
			write_ok(&r, "insert into t(a, b) select a, b from t where id = 1");
		UNIT_OK(index_build_begin(&b, &r.options, sql, strlen(sql), &em), &em);
		commit(&r);
		UNIT_OK(index_build_step(b, 0, &em), &em);
		while (!index_build_is_due(b, store_visible_lsn(r.store)))
			sched_yield();
		write_ok(&r, changes[i]);
		while (index_build_result(b) == NULL && index_build_violation(b) == NULL) {
			await_step(&r, b);
			UNIT_OK(index_build_step(b, 0, &em), &em);
		}
		CU_ASSERT_EQUAL(index_build_violation(b) != NULL, i >= 2);
		if (i >= 2)
			CU_ASSERT_STRING_EQUAL(index_build_violation(b), "UNIQUE constraint failed: t.a, t.b");
		index_build_end(b);
		CU_ASSERT_PTR_NULL(index_build_violation(b));
		CU_ASSERT_PTR_NULL(build(&r, b, 0));
		index_build_free(b);
		CU_ASSERT(is_intact(&r));
		rig_close(&r);
	}
}

static void test_other_statements_are_left_alone(void)
{
	static const char *const others[] = {"create index i on t(a + 1)",
					     "create index i on missing(a)",
					     "create index i on w(a)",
					     "create index i on g(a)",
					     "create index if not exists there on t(a)",
					     "create index there on t(a)",
					     "create index i on t(a); select 1",
					     "create table i(a)",
					     "create index i on t(a) where",
					     ""};
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;
	uint64_t lsn;
	size_t i;

	rig_init(&r, 11);
	fill(&r);
	write_ok(
	    &r, "create index there on t(d); create table w(a primary key) without rowid; create table g(a, b as (a))");
	lsn = store_tip_lsn(r.store);
	for (i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		CU_ASSERT_EQUAL(index_build_begin(&b, &r.options, others[i], strlen(others[i]), &em), DB_NOTFOUND);
	CU_ASSERT_EQUAL(store_tip_lsn(r.store), lsn);
	CU_ASSERT(is_intact(&r));
	rig_close(&r);
}

/* Returns when the sort has read its snapshot. */
static struct index_build *begin_and_read(struct rig *r, const char *sql)
{
	struct errmsg em = {0};
	struct index_build *b;

	UNIT_OK(index_build_begin(&b, &r->options, sql, strlen(sql), &em), &em);
	await_step(r, b);
	UNIT_OK(index_build_step(b, 0, &em), &em);
	await_step(r, b);
	return b;
}

static void finish_and_check(struct rig *r, struct index_build *b)
{
	const struct built_index *index = build(r, b, 0);
	struct query_error error = {0};

	CU_ASSERT_PTR_NOT_NULL_FATAL(index);
	UNIT_EQ(write_as(r, index->no_op, index, &error), QUERY_OK);
	index_build_end(b);
	CU_ASSERT(index_build_is_gone(b));
	index_build_free(b);
	CU_ASSERT(is_intact(r));
}

static void test_rows_from_before_add_column_change_meanwhile(void)
{
	static const char *const changes[] = {"update t set e = 'paid' where id < 9", "delete from t where id % 2",
					      "update t set e = null, f = null where id = 3",
					      "replace into t(id, u, e) values (3, 4, 'paid')",
					      "update t set id = -id where id = 3"};
	struct index_build *b;
	struct rig r;

	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		rig_init(&r, 1);
		fill(&r);
		write_ok(&r, "alter table t add e text default 'new'; alter table t add f real default 1;"
			     "update t set e = null where id = 5");
		b = begin_and_read(&r, "create index i on t(e, a, f)");
		write_ok(&r, changes[i]);
		finish_and_check(&r, b);
		rig_close(&r);
	}
}

UNIT_TEST(a_table_that_is_renamed_and_renamed_back_ends_the_build)
{
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;

	rig_init(&r, 1);
	write_ok(&r, "create table \"r\"(a); insert into r values (1), (2)");
	b = begin_and_read(&r, "create index i on \"r\"(a)");
	write_ok(&r, "alter table r rename to s; update s set a = -a; alter table s rename to r");
	UNIT_EQ(index_build_step(b, 0, &em), DB_INVALID);
	index_build_end(b);
	CU_ASSERT_PTR_NULL(build(&r, b, 0));
	index_build_free(b);
	CU_ASSERT(is_intact(&r));
	rig_close(&r);
}

/* ---- the verification */

/* Changes the entries, as a bug of the builder would. */
static void plant(struct rig *r, const char *sql)
{
	struct errmsg em = {0};
	int64_t root;
	sqlite3 *db;

	UNIT_OK(store_open_helper(r->store, &db, &em), &em);
	root = VALUE(db, "select rootpage from sqlite_schema where name = '" BUILT_INDEX_UNFINISHED "'");
	UNIT_EQ(sql_imposter_create(db, root, "create table e(k collate nocase, r, primary key(k, r)) without rowid"),
		SQLITE_OK);
	SQL(db, "%s", sql);
	sqlite3_close(db);
}

static enum db_err step_until(struct rig *r, struct index_build *b, bool (*is_reached)(const struct index_build *))
{
	enum db_err err = DB_OK;

	while (err == DB_OK && !is_reached(b)) {
		await_step(r, b);
		err = index_build_step(b, 0, &(struct errmsg){0});
	}
	return err;
}

static bool has_result(const struct index_build *b)
{
	return index_build_result(b) != NULL;
}

UNIT_TEST(a_planted_bug_leaves_no_wrong_index)
{
	static const char *const indexes[] = {"create unique index i on t(b)",
					      "create unique index i on t(b) where id > 5"};
	static const char *const bugs[] = {
	    "delete from e where r = 800",
	    "insert into e values ('surplus', 9999)",
	    "insert into e values ('former', 3)",
	    "update e set k = 'other' where r = 9",
	    "update e set k = upper(k) where r = 9",
	    "update e set r = 19 - r where r in (9, 10)",
	    "update t set b = 'x8' where id = 9; update e set k = 'x8' where r = 9",
	    "insert into t(b) values ('not noted')",
	};
	struct index_build *b;
	struct rig r;

	for (size_t i = 0; i < 2 * sizeof(bugs) / sizeof(bugs[0]); i++) {
		rig_init(&r, 1);
		fill(&r);
		write_ok(&r, "update t set b = 'x' || id");
		b = begin_and_read(&r, indexes[i % 2]);
		UNIT_EQ(step_until(&r, b, index_build_is_catching_up), DB_OK);
		plant(&r, bugs[i / 2]);
		UNIT_EQ(step_until(&r, b, has_result), DB_CORRUPT);
		index_build_end(b);
		CU_ASSERT_PTR_NULL(build(&r, b, 0));
		index_build_free(b);
		CU_ASSERT(is_intact(&r));
		rig_close(&r);
	}
}

UNIT_TEST(a_skip_or_a_later_write_leaves_an_index_unverified)
{
	enum { UNDISTURBED, SKIPPED, WRITTEN, CASES };
	struct index_build *b;
	struct rig r;

	for (int i = 0; i < CASES; i++) {
		rig_init(&r, 1);
		fill(&r);
		b = begin_and_read(&r, "create index i on t(a)");
		UNIT_EQ(step_until(&r, b, index_build_is_verifying), DB_OK);
		if (i == SKIPPED)
			index_build_skip_verification(b);
		if (i == WRITTEN)
			write_ok(&r, "update t set a = -a where id = 7");
		await_step(&r, b);
		UNIT_EQ(step_until(&r, b, has_result), DB_OK);
		UNIT_EQ(index_build_is_verified(b), i == UNDISTURBED);
		finish_and_check(&r, b);
		rig_close(&r);
	}
}

/* The verification would find these too, but a busy master skips it. */
UNIT_TEST(a_condition_that_sqlite_forbids_ends_the_build_before_its_verification)
{
	static const char *const by_clock[] = {"create index i on t(a) where c = 'open' and b > datetime('now')",
					       "create index i on t(id) where id < 5 or c = 'open' and unixepoch()",
					       "create index i on t(a) where c = 'open' and date(b)"};
	static const char *const by_zone[] = {"create index i on t(a) where c = 'open' and date(d, 'LocalTime')",
					      "create index i on t(a) where abs(strftime('%s', max(d, 0), ('utc')))"};
	static const char opens[] = "update t set b = 'now', c = 'open' where id = 790";
	struct index_build *b;
	struct rig r;

	for (size_t i = 0; i < 2 * sizeof(by_clock) / sizeof(by_clock[0]); i++) {
		rig_init(&r, 1);
		fill(&r);
		if (i % 2 == 0)
			write_ok(&r, opens);
		b = begin_and_read(&r, by_clock[i / 2]);
		if (i % 2 == 1)
			write_ok(&r, opens);
		UNIT_EQ(step_until(&r, b, index_build_is_verifying), DB_INVALID);
		index_build_free(b);
		rig_close(&r);
	}
	rig_init(&r, 1);
	fill(&r);
	for (size_t i = 0; i < sizeof(by_zone) / sizeof(by_zone[0]); i++) {
		UNIT_EQ(index_build_begin(&b, &r.options, by_zone[i], strlen(by_zone[i]), &(struct errmsg){0}),
			DB_NOTFOUND);
		index_build_free(b);
	}
	finish_and_check(&r, begin_and_read(&r, "create index i on t(a) where date(d) or coalesce(b, 'utc') = 'now'"));
	rig_close(&r);
}

/* The imposter has a column r. */
UNIT_TEST(a_string_in_double_quotes_is_no_column_of_ours)
{
	struct index_build *b;
	struct rig r;

	for (int is_equal = 0; is_equal <= 1; is_equal++) {
		rig_init(&r, 1);
		write_ok(&r, "create table acl(path, mode); insert into acl values ('p', 'r'), ('p', 'w')");
		b = begin_and_read(&r, is_equal ? "create unique index i on acl(path) where mode = \"r\""
						: "create unique index i on acl(path) where mode <> \"r\"");
		write_ok(&r, "insert into acl values ('p', 'r')");
		UNIT_EQ(step_until(&r, b, index_build_is_verifying), DB_OK);
		UNIT_EQ(index_build_violation(b) != NULL, is_equal);
		index_build_free(b);
		rig_close(&r);
	}
}

UNIT_TEST(a_trigger_may_have_the_name_of_an_index)
{
	struct rig r;

	rig_init(&r, 1);
	fill(&r);
	write_ok(&r, "create trigger i after delete on t begin select 1; end");
	finish_and_check(&r, begin_and_read(&r, "create index i on t(a)"));
	rig_close(&r);
}

#define CHANGE_ROWS                                                                                                    \
	"delete from t where id % 3 = 0; update t set a = -a, b = upper(b) where id % 5 = 0;"                          \
	"insert into t(a, b, c) select a, b, zeroblob(5000) from t limit 20"

UNIT_TEST(a_dropped_index_is_removed_whatever_changes_meanwhile)
{
	static const char *const meanwhile[] = {CHANGE_ROWS, "create index i on t(a)", "drop table t"};
	static const char drop[] = "drop index i";
	struct query_error error = {0};
	struct index_texts texts;
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;
	sqlite3 *db;

	for (size_t i = 0; i < sizeof(meanwhile) / sizeof(meanwhile[0]); i++) {
		rig_init(&r, 1);
		fill(&r);
		write_ok(&r, "update t set c = zeroblob(9000) where id < 30; create index \"i\"on t(c); analyze");
		UNIT_OK(store_open_helper(r.store, &db, &em), &em);
		CU_ASSERT_FATAL(index_texts_parse_drop(&texts, db, drop, strlen(drop)));
		sqlite3_close(db);
		UNIT_EQ(write_as(&r, texts.result.no_op, &texts.result, &error), QUERY_OK);
		index_texts_fini(&texts);
		UNIT_OK(index_build_clear(&b, &r.options, &em), &em);
		UNIT_OK(index_build_step(b, 0, &em), &em);
		await_step(&r, b);
		write_ok(&r, meanwhile[i]);
		CU_ASSERT_PTR_NULL(build(&r, b, 0));
		index_build_free(b);
		UNIT_EQ(value(&r, "select count(*) from sqlite_schema where name like '%building%'"), 0);
		CU_ASSERT(is_intact(&r));
		rig_close(&r);
	}
}

/* A timeout, a cancellation, VACUUM and a load end a build like this. */
UNIT_TEST(a_build_is_given_up_before_during_and_after_its_sort)
{
	static const char sql[] = "create index i on t(a)";
	struct errmsg em = {0};
	struct index_build *b;
	struct rig r;

	rig_init(&r, 1);
	fill(&r);
	for (int moments = 0; moments <= 4; moments++) {
		UNIT_OK(index_build_begin(&b, &r.options, sql, strlen(sql), &em), &em);
		for (int i = 0; i < moments; i++) {
			if (i % 2 == 0)
				await_step(&r, b);
			else
				UNIT_OK(index_build_step(b, 0, &em), &em);
		}
		index_build_end(b);
		CU_ASSERT_PTR_NULL(build(&r, b, 0));
		index_build_free(b);
		CU_ASSERT(is_intact(&r));
	}
	rig_close(&r);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"an index is complete whatever changes meanwhile", test_an_index_is_complete_whatever_changes_meanwhile},
	    {"an unfinished index is in nobody's way", test_an_unfinished_index_is_in_nobodys_way},
	    {"no statement sees a dropped index", test_no_statement_sees_a_dropped_index},
	    {"a table that is altered ends the build", test_a_table_that_is_altered_ends_the_build},
	    {"a name that is taken meanwhile is an error", test_a_name_that_is_taken_meanwhile_is_an_error},
	    {"equal keys are found when they are there in the end",
	     test_equal_keys_are_found_when_they_are_there_in_the_end},
	    {"other statements are left alone", test_other_statements_are_left_alone},
	    {"rows from before ADD COLUMN change meanwhile", test_rows_from_before_add_column_change_meanwhile},
	    {NULL, NULL},
	};
	static const struct unit_suite suites[] = {{"index_build", tests, NULL}, {NULL, NULL, NULL}};
	struct errmsg em = {0};

	if (store_init_sqlite(&em) != DB_OK) {
		fprintf(stderr, "%s\n", em.text);
		return 1;
	}
	return unit_run_suites(suites);
}
