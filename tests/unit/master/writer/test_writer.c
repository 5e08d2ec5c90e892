/*
 * test_writer.c - the writer's threads on a real store; the test plays replication and says what is committed.
 */
/* Starts first in scripts/run-tests.sh, because it takes long. */
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "master/writer/writer.h"
#include "tests/unit/unit.h"

#define JOBS_MAX         64
#define NEVER_MS         600000u /* however slow the machine is */
#define BEGINS_WITHIN_MS 1000u   /* for jobs that are to run out of time, but not before they have begun */

struct fixture {
	char dir[UNIT_PATH_MAX];
	struct store *store;
	struct writer *writer;
	uint64_t term_start_lsn;
	uint64_t commit_timeout_ms;
	const struct feed_settings *feed;
	pthread_mutex_t mutex; /* guards everything below */
	pthread_cond_t changed;
	bool commit_at_once; /* our own sync is quorum enough */
	unsigned done_count;
};

/* A job and what it was asked. */
struct test_job {
	struct write_job job;
	struct fixture *f;
	struct query_request *request;
	bool done;
};

static void on_sealed(void *arg)
{
	(void)arg;
}

static void commit(struct fixture *f, uint64_t lsn)
{
	store_set_committed(f->store, lsn);
	writer_on_committed(f->writer, lsn);
}

static void on_durable(void *arg, uint64_t lsn)
{
	struct fixture *f = arg;
	bool at_once;

	pthread_mutex_lock(&f->mutex);
	at_once = f->commit_at_once;
	pthread_mutex_unlock(&f->mutex);
	if (at_once)
		commit(f, lsn);
}

static void on_failed(void *arg, const char *reason)
{
	(void)arg;
	CU_FAIL("the log failed");
	fprintf(stderr, "%s\n", reason);
}

static void start_writer(struct fixture *f)
{
	const struct writer_options options = {.store = f->store,
					       .node_id = "node1",
					       .commit_timeout_ms = f->commit_timeout_ms,
					       .feed = f->feed,
					       .queue_max = JOBS_MAX,
					       .pipeline_depth = 2,
					       .first_lsn = f->term_start_lsn,
					       .on_sealed = on_sealed,
					       .on_durable = on_durable,
					       .on_failed = on_failed,
					       .arg = f};
	struct errmsg em = {0};

	UNIT_OK(writer_create(&f->writer, &options, &em), &em);
	UNIT_OK(writer_start(f->writer, &em), &em);
}

static struct fixture *fixture_create(uint64_t commit_timeout_ms, uint64_t transaction_bytes_max, bool commit_at_once)
{
	static bool sqlite_ready;
	struct fixture *f = calloc(1, sizeof(*f));
	struct store_options store = {.segment_size_bytes = 1 << 20, .transaction_bytes_max = transaction_bytes_max};
	struct errmsg em = {0};

	CU_ASSERT_PTR_NOT_NULL_FATAL(f);
	if (!sqlite_ready)
		UNIT_OK(store_init_sqlite(&em), &em);
	sqlite_ready = true;
	pthread_mutex_init(&f->mutex, NULL);
	pthread_cond_init(&f->changed, NULL);
	f->commit_at_once = commit_at_once;
	unit_tmpdir(f->dir);
	store.dir = f->dir;
	UNIT_OK(store_open(&f->store, &store, &em), &em);
	store_set_term(f->store, 1);
	UNIT_OK(store_append_term_start(f->store, &f->term_start_lsn, &em), &em);
	f->commit_timeout_ms = commit_timeout_ms;
	start_writer(f);
	return f;
}

static void fixture_free(struct fixture *f)
{
	writer_stop(f->writer);
	writer_free(f->writer);
	store_close(f->store);
	pthread_cond_destroy(&f->changed);
	pthread_mutex_destroy(&f->mutex);
	free(f);
}

static void on_done(struct write_job *job)
{
	struct test_job *t = CONTAINER_OF(job, struct test_job, job);
	struct fixture *f = t->f;

	pthread_mutex_lock(&f->mutex);
	t->done = true;
	f->done_count++;
	pthread_cond_broadcast(&f->changed);
	pthread_mutex_unlock(&f->mutex);
}

static void submit_with(struct fixture *f, struct test_job *t, const char *sql, const char *id, uint64_t timeout_ms)
{
	const struct query_request_limits limits = {0};
	struct query_error error = {0};
	struct buf body = {0};

	memset(t, 0, sizeof(*t));
	t->f = f;
	buf_puts(&body, "{\"sql\":");
	json_put_string(&body, sql, strlen(sql));
	if (id != NULL)
		buf_printf(&body, ",\"request_id\":\"%s\"", id);
	buf_puts(&body, "}");
	CU_ASSERT_EQUAL_FATAL(query_request_parse(&t->request, body.data, body.len, &limits, &error), QUERY_OK);
	buf_fini(&body);
	t->request->role = AUTH_ADMIN;
	t->job.request = t->request;
	t->job.deadline_ms = clock_mono_ms() + timeout_ms;
	t->job.done = on_done;
	t->job.feed = strcmp(sql, "start feed") == 0 ? FEED_SWITCH_ON : FEED_SWITCH_NONE;
	t->job.alone = strcmp(sql, "vacuum") == 0 || t->job.feed != FEED_SWITCH_NONE;
	CU_ASSERT_EQUAL(writer_submit(f->writer, &t->job), DB_OK);
}

static void submit_within(struct fixture *f, struct test_job *t, const char *sql, uint64_t timeout_ms)
{
	submit_with(f, t, sql, NULL, timeout_ms);
}

static void submit(struct fixture *f, struct test_job *t, const char *sql)
{
	submit_within(f, t, sql, NEVER_MS);
}

static void submit_id(struct fixture *f, struct test_job *t, const char *sql, const char *id)
{
	submit_with(f, t, sql, id, NEVER_MS);
}

static void await(struct test_job *t)
{
	pthread_mutex_lock(&t->f->mutex);
	while (!t->done)
		pthread_cond_wait(&t->f->changed, &t->f->mutex);
	pthread_mutex_unlock(&t->f->mutex);
}

static bool is_done(struct test_job *t)
{
	bool done;

	pthread_mutex_lock(&t->f->mutex);
	done = t->done;
	pthread_mutex_unlock(&t->f->mutex);
	return done;
}

static void drop(struct test_job *t)
{
	query_request_free(t->request);
	buf_fini(&t->job.answer);
}

/* Submits, waits and checks that it went well. */
static void run(struct fixture *f, const char *sql)
{
	struct test_job t;

	submit(f, &t, sql);
	await(&t);
	CU_ASSERT_EQUAL(t.job.outcome, WRITE_DONE);
	if (t.job.outcome != WRITE_DONE)
		fprintf(stderr, "%s: %s\n", sql, t.job.error.message);
	drop(&t);
}

static int64_t value(struct fixture *f, const char *sql)
{
	struct errmsg em = {0};
	sqlite3 *db;
	sqlite3_stmt *stmt;
	int64_t v = -1;

	UNIT_OK(store_open_reader(f->store, &db, &em), &em);
	CU_ASSERT_EQUAL(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL), SQLITE_OK);
	if (sqlite3_step(stmt) == SQLITE_ROW)
		v = sqlite3_column_int64(stmt, 0);
	sqlite3_finalize(stmt);
	sqlite3_close(db);
	return v;
}

/* ---- scenarios */

static void test_jobs_that_come_together_share_records(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[JOBS_MAX];
	struct writer_counters counters;
	unsigned i;

	run(f, "create table t(a integer primary key)");
	writer_set_draining(f->writer, true); /* until all of them wait */
	for (i = 0; i < JOBS_MAX; i++)
		submit(f, &jobs[i], "insert into t values(null)");
	writer_set_draining(f->writer, false);
	for (i = 0; i < JOBS_MAX; i++) {
		await(&jobs[i]);
		CU_ASSERT_EQUAL(jobs[i].job.outcome, WRITE_DONE);
		CU_ASSERT(jobs[i].job.lsn > f->term_start_lsn);
		drop(&jobs[i]);
	}
	writer_get_counters(f->writer, &counters);
	CU_ASSERT_EQUAL(counters.jobs_total, JOBS_MAX + 1);
	CU_ASSERT(counters.batches_total < JOBS_MAX);
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), JOBS_MAX);
	fixture_free(f);
}

/* The first job leaves SQLite's count of deferred violations at -1. */
static void test_a_job_hides_no_violation_of_the_next(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job mends, violates;

	run(f, "create table p(id integer primary key); create table c(p references p deferrable initially deferred);"
	       "pragma foreign_keys=off; insert into c values(1)");
	writer_set_draining(f->writer, true);
	submit(f, &mends, "insert into c values(1); insert into p values(1)");
	submit(f, &violates, "insert into c values(2)");
	writer_set_draining(f->writer, false);
	await(&mends);
	await(&violates);
	CU_ASSERT_EQUAL(mends.job.error.code, QUERY_OK);
	CU_ASSERT_EQUAL(violates.job.error.code, QUERY_CONSTRAINT);
	drop(&mends);
	drop(&violates);
	fixture_free(f);
}

/* Takes the base file out of the page cache, where the file system allows that. */
static void evict_base_file(struct fixture *f)
{
	char path[UNIT_PATH_MAX + 16];
	struct errmsg em = {0};
	int fd;

	UNIT_OK(store_checkpoint(f->store, UINT64_MAX, &em), &em);
	snprintf(path, sizeof(path), "%s/main.db", f->dir);
	fd = open(path, O_RDONLY);
	CU_ASSERT_EQUAL(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
	close(fd);
}

/* Another one on the same store, whose connection has read nothing yet. */
static void replace_writer(struct fixture *f)
{
	struct writer_options options = {.store = f->store,
					 .node_id = "node1",
					 .commit_timeout_ms = NEVER_MS,
					 .queue_max = JOBS_MAX,
					 .pipeline_depth = 2,
					 .first_lsn = store_tip_lsn(f->store),
					 .on_sealed = on_sealed,
					 .on_durable = on_durable,
					 .on_failed = on_failed,
					 .arg = f};
	struct errmsg em = {0};

	writer_stop(f->writer);
	writer_free(f->writer);
	UNIT_OK(writer_create(&f->writer, &options, &em), &em);
}

/* A job whose page the disk has to read gives way to the others, and begins again. */
static void test_jobs_that_wait_for_the_disk_are_done_once_each(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[JOBS_MAX];
	struct errmsg em = {0};
	char sql[80];
	unsigned i;

	run(f, "create table t(a integer primary key, n, b)");
	run(f, "insert into t with recursive c(i) as (select 1 union all select i + 1 from c where i < 2000) "
	       "select i, 0, zeroblob(3500) from c");
	replace_writer(f);
	evict_base_file(f);
	for (i = 0; i < JOBS_MAX; i++) {
		snprintf(sql, sizeof(sql), "update t set n = n + 1 where a in (%u, %u)", 20 + i * 30, 2000 - i);
		submit(f, &jobs[i], sql);
	}
	UNIT_OK(writer_start(f->writer, &em), &em);
	for (i = 0; i < JOBS_MAX; i++) {
		await(&jobs[i]);
		CU_ASSERT_EQUAL(jobs[i].job.outcome, WRITE_DONE);
		CU_ASSERT_PTR_NOT_NULL(strstr((const char *)jobs[i].job.answer.data, "\"rows_affected\":2"));
		drop(&jobs[i]);
	}
	CU_ASSERT_EQUAL(value(f, "select sum(n) from t"), 2 * JOBS_MAX);
	fixture_free(f);
}

static void test_a_failing_job_fails_alone(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job good, bad, good2;

	run(f, "create table t(a integer primary key)");
	run(f, "insert into t values(1)");
	submit(f, &good, "insert into t values(2)");
	submit(f, &bad, "insert into t values(3); insert into t values(1)");
	submit(f, &good2, "insert into t values(4)");
	await(&good);
	await(&bad);
	await(&good2);
	CU_ASSERT_EQUAL(good.job.outcome, WRITE_DONE);
	CU_ASSERT_EQUAL(bad.job.outcome, WRITE_ERROR);
	CU_ASSERT_EQUAL(bad.job.error.code, QUERY_CONSTRAINT);
	CU_ASSERT_EQUAL(good2.job.outcome, WRITE_DONE);
	CU_ASSERT_EQUAL(value(f, "select sum(a) from t"), 7);
	drop(&good);
	drop(&bad);
	drop(&good2);
	fixture_free(f);
}

static void test_a_job_that_rolls_everything_back_takes_nobody_with_it(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[9];
	unsigned i;

	run(f, "create table t(a integer primary key)");
	run(f, "insert into t values(100)");
	for (i = 0; i < 9; i++)
		submit(f, &jobs[i], i == 4 ? "insert or rollback into t values(100)" : "insert into t values(null)");
	for (i = 0; i < 9; i++) {
		await(&jobs[i]);
		CU_ASSERT_EQUAL(jobs[i].job.outcome, i == 4 ? WRITE_ERROR : WRITE_DONE);
		drop(&jobs[i]);
	}
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 9);
	fixture_free(f);
}

static void test_a_transaction_too_large_fails_alone(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 1 << 20, true);
	struct test_job small, large, small2;

	run(f, "create table t(a integer primary key, b)");
	submit(f, &small, "insert into t(b) values(1)");
	submit(f, &large, "insert into t(b) values(zeroblob(3000000))");
	submit(f, &small2, "insert into t(b) values(2)");
	await(&small);
	await(&large);
	await(&small2);
	CU_ASSERT_EQUAL(small.job.outcome, WRITE_DONE);
	CU_ASSERT_EQUAL(small2.job.outcome, WRITE_DONE);
	CU_ASSERT_EQUAL(large.job.outcome, WRITE_ERROR);
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 2);
	run(f, "insert into t(b) values(3)");
	drop(&small);
	drop(&large);
	drop(&small2);
	fixture_free(f);
}

static void test_nothing_is_answered_or_visible_before_it_is_committed(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job job;
	uint64_t visible_lsn;

	run(f, "create table t(a integer primary key)");
	pthread_mutex_lock(&f->mutex);
	f->commit_at_once = false;
	pthread_mutex_unlock(&f->mutex);
	visible_lsn = store_visible_lsn(f->store);
	submit(f, &job, "insert into t values(1)");
	while (store_durable_lsn(f->store) == visible_lsn)
		sched_yield(); /* sealed and synced here */
	CU_ASSERT_FALSE(is_done(&job));
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 0);
	commit(f, store_durable_lsn(f->store));
	await(&job);
	CU_ASSERT_EQUAL(job.job.outcome, WRITE_DONE);
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 1);
	drop(&job);
	fixture_free(f);
}

static void test_without_a_quorum_jobs_are_told_whether_they_may_still_commit(void)
{
	struct fixture *f = fixture_create(100, 0, false);
	struct test_job sealed, queued[3];
	unsigned i;

	submit(f, &sealed, "create table t(a)");
	await(&sealed);
	CU_ASSERT_EQUAL(sealed.job.error.code, QUERY_NO_QUORUM);
	CU_ASSERT_PTR_NOT_NULL(strstr(sealed.job.error.message, "may still be committed"));
	for (i = 0; i < 3; i++)
		submit(f, &queued[i], "create table if not exists u(a)");
	for (i = 0; i < 3; i++) {
		await(&queued[i]);
		CU_ASSERT_EQUAL(queued[i].job.error.code, QUERY_NO_QUORUM);
		drop(&queued[i]);
	}
	commit(f, store_durable_lsn(f->store)); /* the quorum is back */
	pthread_mutex_lock(&f->mutex);
	f->commit_at_once = true;
	pthread_mutex_unlock(&f->mutex);
	run(f, "insert into t values(1)");
	drop(&sealed);
	fixture_free(f);
}

static void test_draining_holds_new_jobs_and_finishes_old_ones(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job held;

	run(f, "create table t(a)");
	writer_set_draining(f->writer, true);
	while (!writer_is_drained(f->writer))
		sched_yield();
	submit(f, &held, "insert into t values(1)");
	CU_ASSERT_FALSE(is_done(&held));
	CU_ASSERT(writer_is_drained(f->writer));
	writer_set_draining(f->writer, false);
	await(&held);
	CU_ASSERT_EQUAL(held.job.outcome, WRITE_DONE);
	drop(&held);
	fixture_free(f);
}

/* A handover that begins while a job runs must wait for its record, else the job's fate would be unknown. */
static void test_a_job_that_runs_is_not_drained(void)
{
	static const char *const jobs[] = {"insert into t select randomblob(100) from c", "vacuum"};
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct writer_counters counters;
	struct test_job job;
	uint64_t lsn;
	size_t i;

	run(f, "create table t(a)");
	run(f, "create view c as with recursive c(n) as (select 1 union all select n + 1 from c where n < 20000) "
	       "select n from c");
	for (i = 0; i < 2; i++) {
		lsn = store_tip_lsn(f->store);
		submit(f, &job, jobs[i]);
		do
			writer_get_counters(f->writer, &counters);
		while (counters.queue_length > 0);
		writer_set_draining(f->writer, true);
		while (!writer_is_drained(f->writer))
			sched_yield();
		CU_ASSERT(store_tip_lsn(f->store) > lsn);
		writer_set_draining(f->writer, false);
		await(&job);
		CU_ASSERT_EQUAL(job.job.outcome, WRITE_DONE);
		drop(&job);
	}
	fixture_free(f);
}

/* A later record would put the old master ahead of the switchover's target, and so make it win the election. */
static void test_a_step_of_an_index_build_is_not_drained(void)
{
	static const char scan[] = "select count(*) from t where hex(a) > ''"; /* lets the writer go on meanwhile */
	struct fixture *f;
	struct test_job job;

	CU_ASSERT_EQUAL(setenv("GRIZZLY_TEST_INDEX_STEPS", "1", 1), 0);
	f = fixture_create(NEVER_MS, 0, true);
	CU_ASSERT_EQUAL(unsetenv("GRIZZLY_TEST_INDEX_STEPS"), 0);
	run(f, "create table t as with recursive c(n) as (select 1 union all select n + 1 from c where n < 200000) "
	       "select randomblob(20) as a from c");
	submit(f, &job, "create index i on t(a)");
	while (!is_done(&job)) {
		uint64_t lsn;

		value(f, scan);
		writer_set_draining(f->writer, true);
		while (!writer_is_drained(f->writer))
			sched_yield();
		lsn = store_tip_lsn(f->store);
		value(f, scan);
		CU_ASSERT_EQUAL(store_tip_lsn(f->store), lsn);
		writer_set_draining(f->writer, false);
	}
	CU_ASSERT_EQUAL(job.job.outcome, WRITE_DONE);
	drop(&job);
	fixture_free(f);
}

static void test_stopping_gives_back_what_was_not_executed(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job sealed, held;
	uint64_t lsn;

	run(f, "create table t(a)");
	pthread_mutex_lock(&f->mutex);
	f->commit_at_once = false;
	pthread_mutex_unlock(&f->mutex);
	lsn = store_durable_lsn(f->store);
	submit(f, &sealed, "insert into t values(1)");
	while (store_durable_lsn(f->store) == lsn)
		sched_yield();
	writer_set_draining(f->writer, true);
	submit(f, &held, "insert into t values(2)");
	writer_stop(f->writer);
	await(&sealed);
	await(&held);
	CU_ASSERT_EQUAL(sealed.job.outcome, WRITE_ERROR);
	CU_ASSERT_EQUAL(sealed.job.error.code, QUERY_NO_QUORUM);
	CU_ASSERT_EQUAL(held.job.outcome, WRITE_MOVED);
	drop(&sealed);
	drop(&held);
	fixture_free(f);
}

static void test_a_full_queue_is_refused(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[JOBS_MAX];
	struct write_job one_more = {0};
	unsigned i;

	writer_set_draining(f->writer, true);
	for (i = 0; i < JOBS_MAX; i++)
		submit(f, &jobs[i], "create table if not exists t(a)");
	one_more.request = jobs[0].request;
	CU_ASSERT_EQUAL(writer_submit(f->writer, &one_more), DB_BUSY);
	writer_set_draining(f->writer, false);
	for (i = 0; i < JOBS_MAX; i++) {
		await(&jobs[i]);
		CU_ASSERT_EQUAL(jobs[i].job.outcome, WRITE_DONE);
		drop(&jobs[i]);
	}
	fixture_free(f);
}

static void test_a_job_that_waits_too_long_is_not_executed(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job late;

	run(f, "create table t(a)");
	writer_set_draining(f->writer, true);
	submit_within(f, &late, "insert into t values(1)", 0);
	await(&late);
	CU_ASSERT_EQUAL(late.job.error.code, QUERY_TIMEOUT);
	writer_set_draining(f->writer, false);
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 0);
	drop(&late);
	fixture_free(f);
}

static void set_commit_at_once(struct fixture *f, bool at_once)
{
	pthread_mutex_lock(&f->mutex);
	f->commit_at_once = at_once;
	pthread_mutex_unlock(&f->mutex);
}

static void test_a_large_record_has_longer_to_reach_its_quorum(void)
{
	struct fixture *f = fixture_create(100, 0, true);
	struct test_job large;
	uint64_t began_ms;

	run(f, "create table t(a)");
	set_commit_at_once(f, false);
	began_ms = clock_mono_ms();
	submit(f, &large, "insert into t values(randomblob(2000000))");
	await(&large);
	CU_ASSERT_EQUAL(large.job.error.code, QUERY_NO_QUORUM);
	CU_ASSERT(clock_mono_ms() - began_ms >= 100 + 2000000 / 4000); /* 4000 bytes of log a millisecond */
	drop(&large);
	fixture_free(f);
}

static void await_all(struct test_job *jobs, unsigned count)
{
	unsigned i;

	for (i = 0; i < count; i++)
		await(&jobs[i]);
}

static void drop_all(struct test_job *jobs, unsigned count)
{
	unsigned i;

	for (i = 0; i < count; i++)
		drop(&jobs[i]);
}

/* Submits jobs that come into one batch, which is sealed and not committed. */
static void submit_uncommitted(struct fixture *f, struct test_job *jobs, const char *const *sql, unsigned count,
			       uint64_t last_timeout_ms)
{
	uint64_t lsn = store_durable_lsn(f->store);
	unsigned i;

	set_commit_at_once(f, false);
	writer_set_draining(f->writer, true);
	for (i = 0; i < count; i++)
		submit_within(f, &jobs[i], sql[i], i + 1 < count ? NEVER_MS : last_timeout_ms);
	writer_set_draining(f->writer, false);
	while (store_durable_lsn(f->store) == lsn)
		sched_yield();
}

#define ENDLESS "with recursive c(n) as (select 1 union all select n + 1 from c) select count(*) from c"

/* A job that failed is never told that it may be committed. */
static void test_a_failed_job_is_never_in_doubt(void)
{
	static const char *const endless[] = {"insert into t values(2)", "insert into t values(3); " ENDLESS};
	static const char *const twice[] = {"insert into t values(4)", "insert into t values(4)"};
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[2];

	run(f, "create table t(a integer primary key)");
	submit_uncommitted(f, jobs, endless, 2, BEGINS_WITHIN_MS);
	await(&jobs[1]); /* at once: nothing that may be lost made it fail */
	CU_ASSERT_EQUAL(jobs[1].job.error.code, QUERY_TIMEOUT);
	CU_ASSERT_PTR_NOT_NULL(strstr(jobs[1].job.error.message, "was stopped"));
	commit(f, store_durable_lsn(f->store));
	await(&jobs[0]);
	drop_all(jobs, 2);

	submit_uncommitted(f, jobs, twice, 2, BEGINS_WITHIN_MS);
	await(&jobs[1]); /* the row that it met is not committed when its time is up */
	CU_ASSERT_EQUAL(jobs[1].job.error.code, QUERY_TIMEOUT);
	CU_ASSERT_PTR_NOT_NULL(strstr(jobs[1].job.error.message, "was undone"));
	commit(f, store_durable_lsn(f->store));
	await(&jobs[0]);
	CU_ASSERT_EQUAL(jobs[0].job.outcome, WRITE_DONE);
	drop_all(jobs, 2);
	CU_ASSERT_EQUAL(value(f, "select sum(a) from t"), 6);

	submit_uncommitted(f, jobs, (const char *const[]){"insert into t values(5)", "insert into t values(5)"}, 2,
			   NEVER_MS);
	writer_stop(f->writer);
	await_all(jobs, 2);
	CU_ASSERT_EQUAL(jobs[0].job.error.code, QUERY_NO_QUORUM);
	CU_ASSERT_EQUAL(jobs[1].job.outcome, WRITE_MOVED); /* runs again on the next master */
	CU_ASSERT_EQUAL(jobs[1].job.error.code, QUERY_OK);
	drop_all(jobs, 2);
	fixture_free(f);
}

/* A failure is never explained by the reason of an earlier one, nor a transaction that is too large by a full disk. */
static void test_each_failure_has_its_own_reason(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 1 << 20, true);
	struct test_job jobs[4];

	run(f, "create table t(b)");
	writer_set_draining(f->writer, true);
	submit(f, &jobs[0], "insert into t values(zeroblob(600000))");
	submit(f, &jobs[1],
	       "insert into t with recursive c(n) as (select 1 union all select n + 1 from c limit 20) "
	       "select zeroblob(3000000) from c");                     /* more than SQLite's cache holds */
	submit(f, &jobs[2], "insert into t values(zeroblob(600000))"); /* each fits into a record, not both */
	submit_id(f, &jobs[3], "vacuum", "a");
	writer_set_draining(f->writer, false);
	await_all(jobs, 4);
	CU_ASSERT_EQUAL(jobs[0].job.outcome, WRITE_DONE);
	CU_ASSERT_EQUAL(jobs[1].job.error.code, QUERY_TOO_LARGE);
	CU_ASSERT_EQUAL(jobs[2].job.outcome, WRITE_DONE);
	CU_ASSERT_EQUAL(jobs[3].job.error.code, QUERY_BAD_REQUEST);
	drop_all(jobs, 4);
	fixture_free(f);
}

/* TOO_LARGE names the limit and its setting; VACUUM gets it before it has begun. */
static void test_what_is_too_large_is_told_what_to_do(void)
{
	static const char *const sql[] = {"create index i on t(b || 'x')", "vacuum", "update t set b = b || 'x'"};
	struct fixture *f = fixture_create(NEVER_MS, 1 << 20, true);
	struct test_job job;
	uint64_t lsn;
	unsigned i;

	run(f, "create table t(a integer primary key, b)");
	for (i = 0; i < 4; i++)
		run(f, "insert into t(b) with recursive c(n) as (select 1 union all select n + 1 from c limit 500) "
		       "select hex(randomblob(600)) from c");
	lsn = store_tip_lsn(f->store);
	for (i = 0; i < 3; i++) {
		submit(f, &job, sql[i]);
		await(&job);
		CU_ASSERT_EQUAL(job.job.error.code, QUERY_TOO_LARGE);
		CU_ASSERT_PTR_NOT_NULL(strstr(job.job.error.message, "store.transaction_bytes_max"));
		CU_ASSERT_PTR_NOT_NULL(strstr(job.job.error.message, " 1048576"));
		drop(&job);
	}
	CU_ASSERT_EQUAL(store_tip_lsn(f->store), lsn);
	for (i = 0; i < 4; i++)
		run(f, "delete from t where a > (select max(a) - 400 from t)");
	run(f, "vacuum");
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 400);
	fixture_free(f);
}

/* ---- long writes beside others */

static bool says_repeated(const struct test_job *t)
{
	static const char text[] = ",\"repeated\":true";

	return t->job.answer.len >= sizeof(text) - 1 &&
	       memcmp(t->job.answer.data + t->job.answer.len - (sizeof(text) - 1), text, sizeof(text) - 1) == 0;
}

/* Others write on until the long ones are done. Returns how many such writes were done before any long one. */
static unsigned write_beside(struct fixture *f, struct test_job *long_ones, unsigned count)
{
	unsigned i = 0, before = 0, k;
	bool none_done = true;

	while (i < count) {
		run(f, "insert into s values(null)");
		for (k = 0; k < count && none_done; k++)
			none_done = !is_done(&long_ones[k]);
		before += none_done;
		while (i < count && is_done(&long_ones[i]))
			i++;
	}
	return before;
}

static void test_writes_without_end_hold_nobody(void)
{
	static const char *const sql[] = {
	    "insert into t " ENDLESS,
	    "insert into t with recursive c(n) as (select 1 union all select n + 1 from c) "
	    "select n from c",
	    "update t set a = (" ENDLESS ")", "insert into s values(null); " ENDLESS};
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[4];
	unsigned i, rounds = 0, limit_ms = 3000;

	run(f, "create table t(a); create table s(a integer primary key); insert into t values(1)");
	while (rounds < 2 && limit_ms < 30000) {
		for (i = 0; i < 4; i++)
			submit_within(f, &jobs[i], sql[i], limit_ms);
		if (write_beside(f, jobs, 4) >= 10)
			rounds++;
		else /* More time helps a busy machine, but not a blocked writer. */
			limit_ms *= 3;
		for (i = 0; i < 4; i++)
			CU_ASSERT_EQUAL(jobs[i].job.error.code, QUERY_TIMEOUT);
		drop_all(jobs, 4);
	}
	CU_ASSERT_EQUAL(rounds, 2);
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 1);
	fixture_free(f);
}

#define COUNT_TO(n) "with recursive c(n) as (select 1 union all select n + 1 from c limit " #n ") select n from c"

/* A long write that ends is done once, with its own answer, whatever else goes on; and its trial leaves nothing. */
static void test_long_writes_that_end_are_done_once(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[5];
	unsigned i;

	run(f, "create table t(a); create table s(a integer primary key)");
	submit_with(f, &jobs[0], "insert into t " COUNT_TO(300000), "a", NEVER_MS);
	submit_within(f, &jobs[1], "create table u(b); insert into u " COUNT_TO(200000) "; create index i on u(b)",
		      NEVER_MS);
	submit_within(f, &jobs[2],
		      "create table v(a unique); insert into v " COUNT_TO(200000) "; insert into v values(7)",
		      NEVER_MS);
	submit_within(f, &jobs[3], "insert into t " ENDLESS, 3000);
	submit_with(f, &jobs[4], "insert into t " COUNT_TO(300000), "a", NEVER_MS);
	write_beside(f, jobs, 5);
	for (i = 0; i < 5; i++)
		CU_ASSERT_EQUAL(jobs[i].job.outcome, i == 2 || i == 3 ? WRITE_ERROR : WRITE_DONE);
	CU_ASSERT_EQUAL(jobs[2].job.error.code, QUERY_CONSTRAINT);
	CU_ASSERT_EQUAL(jobs[2].job.error.statement, 2);
	CU_ASSERT_EQUAL(jobs[3].job.error.code, QUERY_TIMEOUT);
	CU_ASSERT(says_repeated(&jobs[0]) != says_repeated(&jobs[4]));
	CU_ASSERT_EQUAL(jobs[0].job.lsn, jobs[4].job.lsn);
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 300000);
	CU_ASSERT_EQUAL(value(f, "select sum(b) from u"), (int64_t)200000 * 200001 / 2);
	drop_all(jobs, 5);
	fixture_free(f);
}

/* Large indexes are built one after the other between other writes, once for repeated requests; VACUUM makes a build
 * start again. */
static void test_indexes_are_built_beside_others(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[6], again;
	unsigned i;

	run(f, "create table t(a integer primary key, b, c); create table s(a integer primary key)");
	run(f, "insert into t with recursive c(n) as (select 1 union all select n + 1 from c limit 100000) "
	       "select n, n * 7919 % 100000, n / 2 from c");
	submit_with(f, &jobs[0], "create index i on t(b)", "a", NEVER_MS);
	submit_within(f, &jobs[1], "create unique index j on t(c)", NEVER_MS);
	submit_within(f, &jobs[2], "create unique index k on t(b desc, c)", NEVER_MS);
	submit_with(f, &jobs[3], "create index i on t(b)", "a", NEVER_MS);
	submit_within(f, &jobs[4], "vacuum", NEVER_MS);
	submit_within(f, &jobs[5], "create index l on t(b + 1)", NEVER_MS);
	write_beside(f, jobs, 6);
	for (i = 0; i < 6; i++)
		CU_ASSERT_EQUAL(jobs[i].job.outcome, i == 1 ? WRITE_ERROR : WRITE_DONE);
	CU_ASSERT_EQUAL(jobs[1].job.error.code, QUERY_CONSTRAINT);
	CU_ASSERT_STRING_EQUAL(jobs[1].job.error.message, "UNIQUE constraint failed: t.c");
	CU_ASSERT(says_repeated(&jobs[0]) != says_repeated(&jobs[3]));
	CU_ASSERT_EQUAL(value(f, "select count(*) from t indexed by i where b >= 0"), 100000);
	CU_ASSERT_EQUAL(value(f, "select count(*) from sqlite_schema where name in ('i', 'k', 'l')"), 3);
	while (value(f, "select count(*) from sqlite_schema where name like '%building%'") > 0)
		run(f, "insert into s values(null)");
	CU_ASSERT_EQUAL(value(f, "select count(*) from pragma_integrity_check where integrity_check = 'ok'"), 1);
	submit_within(f, &again, "analyze; create table large(a); insert into large values(zeroblob(16000000))",
		      NEVER_MS);
	await(&again);
	drop(&again);
	submit_with(f, &again, "drop index if exists \"i\";", "b", NEVER_MS);
	await(&again);
	CU_ASSERT_EQUAL(again.job.outcome, WRITE_DONE);
	CU_ASSERT_EQUAL(value(f, "select count(*) from sqlite_schema where name = 'i'"), 0);
	CU_ASSERT_EQUAL(value(f, "select count(*) from sqlite_schema where name like '%building%'"), 1);
	run(f, "create index i on t(c); drop index l");
	while (value(f, "select count(*) from sqlite_schema where name like '%building%'") > 0)
		run(f, "insert into s values(null)");
	CU_ASSERT_EQUAL(value(f, "select count(*) from sqlite_stat1 where idx = 'i'"), 0);
	CU_ASSERT_EQUAL(value(f, "select count(*) from pragma_integrity_check where integrity_check = 'ok'"), 1);
	drop(&again);
	drop_all(jobs, 6);
	fixture_free(f);
}

static void test_an_index_that_times_out_leaves_nothing(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job job;

	run(f, "create table t(a integer primary key, b); create table s(a integer primary key)");
	run(f, "insert into t with recursive c(n) as (select 1 union all select n + 1 from c limit 300000) "
	       "select n, n * 7919 % 100000 from c");
	submit_within(f, &job, "create index i on t(b)", 50);
	write_beside(f, &job, 1);
	CU_ASSERT_EQUAL(job.job.error.code, QUERY_TIMEOUT);
	drop(&job);
	while (value(f, "select count(*) from sqlite_schema where name like '%building%'") > 0)
		run(f, "insert into s values(null)");
	CU_ASSERT_EQUAL(value(f, "select count(*) from sqlite_schema where type = 'index'"), 0);
	CU_ASSERT_EQUAL(value(f, "select count(*) from pragma_integrity_check where integrity_check = 'ok'"), 1);
	fixture_free(f);
}

/* The next master gets the request again, and first removes the unfinished index. */
static void test_an_unfinished_index_is_the_next_masters(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job job;

	run(f, "create table t(a integer primary key, b); create table s(a integer primary key)");
	run(f, "insert into t with recursive c(n) as (select 1 union all select n + 1 from c limit 300000) "
	       "select n, n * 7919 % 100000 from c");
	submit(f, &job, "create index i on t(b)");
	while (value(f, "select count(*) from sqlite_schema where type = 'index'") == 0)
		run(f, "insert into s values(null)");
	if (value(f, "select count(*) from sqlite_schema where name = 'i'") == 1) {
		CU_FAIL("the index was made at once: the table is too small for this machine");
		await(&job);
		drop(&job);
		fixture_free(f);
		return;
	}
	writer_stop(f->writer);
	await(&job);
	CU_ASSERT_EQUAL(job.job.outcome, WRITE_MOVED);
	drop(&job);
	writer_free(f->writer);
	start_writer(f);
	while (value(f, "select count(*) from sqlite_schema where name like '%building%'") > 0)
		run(f, "insert into s values(null)");
	run(f, "create index i on t(b)");
	CU_ASSERT_EQUAL(value(f, "select count(*) from pragma_integrity_check where integrity_check = 'ok'"), 1);
	fixture_free(f);
}

/* A master that steps down hands on what is on trial, as if it had never begun. */
static void test_stopping_gives_back_what_is_on_trial(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[4];
	unsigned i;

	run(f, "create table t(a); create table s(a integer primary key)");
	for (i = 0; i < 4; i++)
		submit_with(f, &jobs[i], "insert into t " ENDLESS, i == 0 ? "a" : NULL, NEVER_MS);
	for (i = 0; i < 10; i++)
		run(f, "insert into s values(null)"); /* those without end have made room */
	CU_ASSERT_EQUAL(writer_find(f->writer, "a"), WRITER_PENDING);
	writer_set_draining(f->writer, true);
	while (!writer_is_drained(f->writer))
		sched_yield();
	writer_stop(f->writer);
	await_all(jobs, 4);
	for (i = 0; i < 4; i++) {
		CU_ASSERT_EQUAL(jobs[i].job.outcome, WRITE_MOVED);
		CU_ASSERT_EQUAL(jobs[i].job.error.code, QUERY_OK);
	}
	drop_all(jobs, 4);
	fixture_free(f);
}

/* ---- request_ids */

/* The LSN in the receipt of id; -1: none. */
static int64_t receipt_lsn(struct fixture *f, const char *id)
{
	char sql[128];

	snprintf(sql, sizeof(sql), "select lsn from _grizzly_receipts where request_id = '%s'", id);
	return value(f, sql);
}

static void test_repeats_in_one_batch_are_done_once_and_their_neighbours_too(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job jobs[6];
	unsigned i;

	run(f, "create table t(a integer primary key)");
	writer_set_draining(f->writer, true); /* until all of them wait */
	submit_id(f, &jobs[0], "insert into t values(1)", "a");
	submit_id(f, &jobs[1], "insert into t values(1)", "b"); /* fails */
	submit_id(f, &jobs[2], "insert into t values(1)", "a");
	submit_id(f, &jobs[3], "insert into t values(2)", "a"); /* another request */
	submit_id(f, &jobs[4], "insert into t values(3)", "b"); /* the id is free: its first request failed */
	submit_id(f, &jobs[5], "insert into t values(1)", "a");
	CU_ASSERT_EQUAL(writer_find(f->writer, "b"), WRITER_PENDING);
	CU_ASSERT_EQUAL(writer_find(f->writer, "c"), WRITER_UNKNOWN);
	writer_set_draining(f->writer, false);
	await_all(jobs, 6);
	for (i = 0; i < 6; i++)
		CU_ASSERT_EQUAL(jobs[i].job.outcome, i == 1 || i == 3 ? WRITE_ERROR : WRITE_DONE);
	CU_ASSERT_EQUAL(jobs[1].job.error.code, QUERY_CONSTRAINT);
	CU_ASSERT_EQUAL(jobs[3].job.error.code, QUERY_BAD_REQUEST);
	CU_ASSERT_FALSE(says_repeated(&jobs[0]));
	CU_ASSERT(says_repeated(&jobs[2]));
	CU_ASSERT(says_repeated(&jobs[5]));
	CU_ASSERT_EQUAL(jobs[5].job.lsn, jobs[0].job.lsn);
	CU_ASSERT_EQUAL(receipt_lsn(f, "a"), (int64_t)jobs[0].job.lsn);
	CU_ASSERT_EQUAL(receipt_lsn(f, "b"), (int64_t)jobs[4].job.lsn);
	CU_ASSERT_EQUAL(value(f, "select sum(a) from t"), 4);
	CU_ASSERT_EQUAL(writer_find(f->writer, "b"), WRITER_UNKNOWN); /* committed: no matter of the writer's */
	drop_all(jobs, 6);
	fixture_free(f);
}

/* Runs a batch of which one job takes the whole transaction down; the first receipts ever go down with it, table and
 * all. */
static void lose_a_batch(struct fixture *f, const char *guilty)
{
	struct test_job jobs[5];
	unsigned i;

	writer_set_draining(f->writer, true);
	submit_id(f, &jobs[0], "insert into t(b) values(1)", "a");
	submit_id(f, &jobs[1], "insert into t(b) values(1)", "a");
	submit_id(f, &jobs[2], guilty, "guilty");
	submit_id(f, &jobs[3], "insert into t(b) values(2)", "b");
	submit_id(f, &jobs[4], "insert into t(b) values(1)", "a");
	writer_set_draining(f->writer, false);
	await_all(jobs, 5);
	for (i = 0; i < 5; i++)
		CU_ASSERT_EQUAL(jobs[i].job.outcome, i == 2 ? WRITE_ERROR : WRITE_DONE);
	CU_ASSERT_FALSE(says_repeated(&jobs[0]));
	CU_ASSERT(says_repeated(&jobs[1]));
	CU_ASSERT(says_repeated(&jobs[4]));
	CU_ASSERT_EQUAL(jobs[4].job.lsn, jobs[0].job.lsn);
	CU_ASSERT_EQUAL(receipt_lsn(f, "a"), (int64_t)jobs[0].job.lsn);
	CU_ASSERT_EQUAL(receipt_lsn(f, "b"), (int64_t)jobs[3].job.lsn);
	CU_ASSERT_EQUAL(receipt_lsn(f, "guilty"), -1);
	CU_ASSERT_EQUAL(value(f, "select sum(b) from t where b < 100"), 3);
	CU_ASSERT_EQUAL(value(f, "select count(*) from _grizzly_receipts"), 2);
	drop_all(jobs, 5);
}

static void test_a_lost_batch_is_done_again_once_each(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);

	run(f, "create table t(a integer primary key, b unique)");
	run(f, "insert into t(b) values(100)");
	lose_a_batch(f, "insert or rollback into t(b) values(100)");
	fixture_free(f);
	f = fixture_create(NEVER_MS, 1 << 20, true);
	run(f, "create table t(a integer primary key, b)");
	lose_a_batch(f, "insert into t(b) values(zeroblob(3000000))");
	fixture_free(f);
}

static void test_a_repeat_waits_for_the_commit_of_the_first(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job first, again;
	uint64_t lsn;

	run(f, "create table t(a)");
	set_commit_at_once(f, false);
	lsn = store_durable_lsn(f->store);
	submit_id(f, &first, "insert into t values(1)", "a");
	while (store_durable_lsn(f->store) == lsn)
		sched_yield();
	CU_ASSERT_EQUAL(writer_find(f->writer, "a"), WRITER_PENDING);
	submit_id(f, &again, "insert into t values(1)", "a");
	CU_ASSERT_FALSE(is_done(&again));
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 0);
	commit(f, store_durable_lsn(f->store));
	await(&first);
	await(&again);
	CU_ASSERT_EQUAL(first.job.outcome, WRITE_DONE);
	CU_ASSERT_EQUAL(again.job.outcome, WRITE_DONE);
	CU_ASSERT(says_repeated(&again));
	CU_ASSERT_EQUAL(again.job.lsn, first.job.lsn);
	CU_ASSERT_EQUAL(value(f, "select count(*) from t"), 1);
	drop(&first);
	drop(&again);
	fixture_free(f);
}

static void test_without_a_quorum_an_id_is_unsure_until_it_is_back(void)
{
	struct fixture *f = fixture_create(100, 0, false);
	struct test_job sealed, again;

	submit_id(f, &sealed, "create table t(a)", "a");
	await(&sealed);
	CU_ASSERT_EQUAL(sealed.job.error.code, QUERY_NO_QUORUM);
	CU_ASSERT_EQUAL(writer_find(f->writer, "a"), WRITER_UNSURE);
	CU_ASSERT_EQUAL(writer_find(f->writer, "b"), WRITER_UNSURE);
	while (store_durable_lsn(f->store) < store_tip_lsn(f->store)) /* The sync may outlast the job. */
		sched_yield();
	set_commit_at_once(f, true);
	commit(f, store_durable_lsn(f->store));
	CU_ASSERT_EQUAL(writer_find(f->writer, "a"), WRITER_UNKNOWN);
	submit_id(f, &again, "create table t(a)", "a");
	await(&again);
	CU_ASSERT_EQUAL(again.job.outcome, WRITE_DONE);
	CU_ASSERT(says_repeated(&again));
	drop(&sealed);
	drop(&again);
	fixture_free(f);
}

static void test_stopping_gives_back_sealed_jobs_that_may_be_repeated(void)
{
	struct fixture *f = fixture_create(NEVER_MS, 0, true);
	struct test_job sealed;
	uint64_t lsn;

	run(f, "create table t(a)");
	set_commit_at_once(f, false);
	lsn = store_durable_lsn(f->store);
	submit_id(f, &sealed, "insert into t values(1)", "a");
	while (store_durable_lsn(f->store) == lsn)
		sched_yield();
	writer_stop(f->writer);
	await(&sealed);
	CU_ASSERT_EQUAL(sealed.job.outcome, WRITE_MOVED);
	CU_ASSERT_EQUAL(sealed.job.error.code, QUERY_NO_QUORUM); /* in doubt */
	drop(&sealed);
	fixture_free(f);
}

/* Without settings, the writer ignores the feed as an older version does. The term before it has only its first
 * record, as if its master had been killed at once. */
static void fail_over(struct fixture *f, const struct feed_settings *feed)
{
	uint64_t term = wal_last(store_wal(f->store)).term;
	struct errmsg em = {0};

	writer_stop(f->writer);
	writer_free(f->writer);
	for (int i = 0; i < 2; i++) {
		store_set_term(f->store, ++term);
		UNIT_OK(store_append_term_start(f->store, &f->term_start_lsn, &em), &em);
	}
	f->feed = feed;
	start_writer(f);
}

static void test_only_a_write_of_an_older_master_raises_the_feeds_floor(void)
{
	const struct feed_settings feed = {.keep_bytes = 1 << 20, .keep_s = 86400};
	struct fixture *f = fixture_create(NEVER_MS, 0, true);

	fail_over(f, &feed);
	run(f, "start feed");
	run(f, "create table t(a)");
	run(f, "pragma user_version = 1"); /* makes no event */
	fail_over(f, NULL);
	fail_over(f, &feed);
	run(f, "insert into t values (1)");
	CU_ASSERT_EQUAL(value(f, "select floor from _grizzly_feed"), 1);
	CU_ASSERT_EQUAL(writer_ready_lsn(f->writer), 0);

	fail_over(f, NULL);
	run(f, "insert into t values (2)");
	fail_over(f, &feed);
	run(f, "insert into t values (3)");
	CU_ASSERT_EQUAL(value(f, "select floor from _grizzly_feed"), 6); /* after three transactions */
	CU_ASSERT_EQUAL(writer_ready_lsn(f->writer), f->term_start_lsn + 1);
	fixture_free(f);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"jobs that come together share records", test_jobs_that_come_together_share_records},
	    {"a job hides no violation of the next", test_a_job_hides_no_violation_of_the_next},
	    {"a job that runs is not drained", test_a_job_that_runs_is_not_drained},
	    {"a step of an index build is not drained", test_a_step_of_an_index_build_is_not_drained},
	    {"jobs that wait for the disk are done once each", test_jobs_that_wait_for_the_disk_are_done_once_each},
	    {"a failing job fails alone", test_a_failing_job_fails_alone},
	    {"a job that rolls everything back takes nobody with it",
	     test_a_job_that_rolls_everything_back_takes_nobody_with_it},
	    {"a transaction too large fails alone", test_a_transaction_too_large_fails_alone},
	    {"nothing is answered or visible before it is committed",
	     test_nothing_is_answered_or_visible_before_it_is_committed},
	    {"without a quorum jobs are told whether they may still commit",
	     test_without_a_quorum_jobs_are_told_whether_they_may_still_commit},
	    {"a large record has longer to reach its quorum", test_a_large_record_has_longer_to_reach_its_quorum},
	    {"draining holds new jobs and finishes old ones", test_draining_holds_new_jobs_and_finishes_old_ones},
	    {"stopping gives back what was not executed", test_stopping_gives_back_what_was_not_executed},
	    {"a full queue is refused", test_a_full_queue_is_refused},
	    {"a job that waits too long is not executed", test_a_job_that_waits_too_long_is_not_executed},
	    {"a failed job is never in doubt", test_a_failed_job_is_never_in_doubt},
	    {"each failure has its own reason", test_each_failure_has_its_own_reason},
	    {"what is too large is told what to do", test_what_is_too_large_is_told_what_to_do},
	    {"writes without end hold nobody", test_writes_without_end_hold_nobody},
	    {"long writes that end are done once", test_long_writes_that_end_are_done_once},
	    {"indexes are built beside others", test_indexes_are_built_beside_others},
	    {"an index that times out leaves nothing", test_an_index_that_times_out_leaves_nothing},
	    {"an unfinished index is the next master's", test_an_unfinished_index_is_the_next_masters},
	    {"stopping gives back what is on trial", test_stopping_gives_back_what_is_on_trial},
	    {"repeats in one batch are done once, and their neighbours too",
	     test_repeats_in_one_batch_are_done_once_and_their_neighbours_too},
	    {"a lost batch is done again, once each", test_a_lost_batch_is_done_again_once_each},
	    {"a repeat waits for the commit of the first", test_a_repeat_waits_for_the_commit_of_the_first},
	    {"without a quorum an id is unsure until it is back",
	     test_without_a_quorum_an_id_is_unsure_until_it_is_back},
	    {"stopping gives back sealed jobs that may be repeated",
	     test_stopping_gives_back_sealed_jobs_that_may_be_repeated},
	    {"only a write of an older master raises the feed's floor",
	     test_only_a_write_of_an_older_master_raises_the_feeds_floor},
	    {NULL, NULL},
	};

	return unit_run("writer", tests);
}
