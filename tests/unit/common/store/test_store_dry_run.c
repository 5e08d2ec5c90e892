/*
 * test_store_dry_run.c - connections on which a write is tried: they see it, and nobody and nothing else ever does.
 */
#include <dirent.h>

#include "tests/unit/common/store/store_fixture.h"

#define COUNT_TO(n) "with recursive c(i) as (select 1 union all select i + 1 from c limit " #n ") select i"

static sqlite3 *open_trial(struct fixture *f)
{
	struct errmsg em = {0};
	sqlite3 *db;

	UNIT_OK(store_open_trial(f->s, &db, &em), &em);
	return db;
}

/* The state of a store, which a trial must not change. */
struct trace {
	struct store_status status;
	int64_t sum;
};

static struct trace take_trace(struct fixture *f)
{
	struct trace t = {0};

	t.status = store_get_status(f->s);
	t.sum = VALUE(f->r, "select sum(a) from t");
	return t;
}

static void check_trace(struct fixture *f, const struct trace *before)
{
	struct trace now = take_trace(f);

	CU_ASSERT_EQUAL(now.sum, before->sum);
	CU_ASSERT_EQUAL(now.status.tip.lsn, before->status.tip.lsn);
	CU_ASSERT_EQUAL(now.status.db_checksum, before->status.db_checksum);
	CU_ASSERT_EQUAL(now.status.db_size_pages, before->status.db_size_pages);
	CU_ASSERT_EQUAL(now.status.wal_bytes, before->status.wal_bytes);
	CU_ASSERT(fixture_verifies(f->s));
}

static unsigned scratch_files(const struct fixture *f)
{
	char path[UNIT_PATH_MAX + 8];
	struct dirent *entry;
	unsigned count = 0;
	DIR *d;

	snprintf(path, sizeof(path), "%s/tmp", f->dir);
	d = opendir(path);
	while ((entry = readdir(d)) != NULL)
		count += entry->d_name[0] != '.';
	closedir(d);
	return count;
}

static void test_a_trial_sees_its_writes_and_leaves_none(void)
{
	struct fixture f;
	struct trace before;
	sqlite3 *db;
	int i;

	fixture_new(&f);
	SQL(f.w, "create table t(a integer primary key, b); insert into t " COUNT_TO(5000) ", randomblob(100) from c");
	fixture_commit(&f);
	before = take_trace(&f);
	for (i = 0; i < 3; i++) { /* rolled back, committed, left open */
		db = open_trial(&f);
		SQL(db, "begin immediate; update t set b = zeroblob(200); delete from t where a > 1000");
		SQL(db, "savepoint s; drop table t; create table u(x); rollback to s");
		/* More than its cache and its overlay hold in memory. */
		SQL(db, "create table v(x); insert into v " COUNT_TO(20000) " + 0 * length(randomblob(10)) from c");
		SQL(db, "insert into v select randomblob(4000) from t, (select 1 union select 2 union select 3 union "
			"select 4 "
			"union select 5 union select 6 union select 7 union select 8 union select 9 union select 10 "
			"union select 11 union select 12 union select 13)");
		CU_ASSERT_EQUAL(VALUE(db, "select sum(length(b)) from t"), 200000);
		CU_ASSERT_EQUAL(VALUE(db, "select count(*) from v"), 33000);
		CU_ASSERT(i > 0 || fixture_is_intact(db));
		if (i < 2)
			SQL(db, i == 0 ? "rollback" : "commit");
		sqlite3_close(db);
		check_trace(&f, &before);
		CU_ASSERT_EQUAL(scratch_files(&f), 0);
	}
	db = open_trial(&f);
	SQL(db, "vacuum");
	sqlite3_close(db);
	check_trace(&f, &before);
	SQL(f.w, "insert into t values(-1, 0)"); /* the writer's own overlay and journal were not touched */
	fixture_check_all(&f, "select sum(a) from t");
	fixture_close(&f);
}

/* Writer and trial at the same time: neither meets the other's pages, lock or journal. */
static void test_the_writer_goes_on_beside_a_trial(void)
{
	struct fixture f;
	sqlite3 *db;
	int i;

	fixture_new(&f);
	SQL(f.w, "create table t(a integer primary key, b); insert into t " COUNT_TO(2000) ", 1 from c");
	fixture_commit(&f);
	db = open_trial(&f);
	SQL(f.w, "begin immediate; update t set b = 2 where a <= 1000");
	SQL(db, "begin immediate; update t set b = 10 where a > 1000");
	SQL(f.w, "pragma cache_size = 10; pragma cache_spill = 1; update t set b = b + 1; commit");
	fixture_commit(&f);
	CU_ASSERT_EQUAL(VALUE(f.r, "select sum(b) from t"), 5000);
	CU_ASSERT_EQUAL(VALUE(db, "select sum(b) from t"), 11000); /* its snapshot, whatever is committed */
	SQL(f.w, "begin; update t set b = 100");
	SQL(db, "rollback");
	SQL(f.w, "rollback");
	for (i = 0; i < 20; i++) {
		SQL(f.w, "insert into t(b) values(0)");
		fixture_commit(&f);
	}
	sqlite3_close(db);
	fixture_check_all(&f, "select sum(b) from t");
	fixture_close(&f);
}

static void test_a_trial_is_bounded_like_the_writer(void)
{
	struct errmsg em = {0};
	struct fixture f;
	sqlite3 *db;

	fixture_new(&f);
	fixture_close(&f);
	f.options.transaction_bytes_max = 1 << 20;
	fixture_open(&f);
	SQL(f.w, "create table t(a)");
	fixture_commit(&f);
	db = open_trial(&f);
	CU_ASSERT_EQUAL(store_trial_error(db, &em), DB_OK);
	SQL(db, "pragma cache_size = 20; begin immediate");
	CU_ASSERT_EQUAL(fixture_try(db, "insert into t " COUNT_TO(3000) " || hex(zeroblob(500)) from c"), SQLITE_FULL);
	CU_ASSERT_EQUAL(store_trial_error(db, &em), DB_TOO_LARGE);
	sqlite3_close(db);
	CU_ASSERT_EQUAL(store_last_error(f.s, &em), DB_OK); /* the writer's */
	fixture_check_all(&f, "select count(*) from t");
	fixture_close(&f);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"a trial sees its writes and leaves none", test_a_trial_sees_its_writes_and_leaves_none},
	    {"the writer goes on beside a trial", test_the_writer_goes_on_beside_a_trial},
	    {"a trial is bounded like the writer", test_a_trial_is_bounded_like_the_writer},
	    {NULL, NULL},
	};
	struct errmsg em = {0};

	if (store_init_sqlite(&em) != DB_OK) {
		fprintf(stderr, "%s\n", em.text);
		return 1;
	}
	return unit_run("store_trial", tests);
}
