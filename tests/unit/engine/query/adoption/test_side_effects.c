/* test_side_effects.c - the rowids of a private run beside an open transaction, and the effects on the writer. */
#include "engine/query/adoption/side_effects.h"

#include <pthread.h>

#include "engine/query/conn.h"
#include "engine/transaction/conn_pool.h"
#include "tests/unit/common/store/store_fixture.h"

#define NUMBERS     "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9500) "
#define LONG_INSERT NUMBERS "INSERT INTO t(v) SELECT i FROM n"
#define ADOPTED_LSN 77

struct site {
	struct fixture f;
	struct rowid_counters *counters;
	struct conn_pool *pool;
	struct query_conn *writer, *run;
	struct rowid_holds holds[2];
	int64_t reserved_meanwhile;
};

static uint64_t next_lsn(void *arg)
{
	(void)arg;
	return ADOPTED_LSN;
}

static struct query_conn *open_trial(struct site *s, const struct query_conn_options *options)
{
	struct errmsg em = {0};
	struct query_conn *c;
	sqlite3 *db;

	UNIT_OK(store_open_trial(s->f.s, &db, &em), &em);
	UNIT_OK(query_conn_create(&c, db, options, &em), &em);
	UNIT_OK(query_batch_begin(c, &em), &em);
	return c;
}

static void restart_run(struct site *s)
{
	query_conn_free(s->run);
	s->run = open_trial(s, &(struct query_conn_options){0});
	reserved_rowids_begin_private_run(s->run, s->counters);
}

static void open_site(struct site *s)
{
	struct query_conn_options pooled = {.snapshot_lsn = store_snapshot_lsn};

	*s = (struct site){.counters = rowid_counters_create()};
	pooled.rowids = s->counters;
	fixture_new(&s->f);
	SQL(s->f.w, "CREATE TABLE t(id INTEGER PRIMARY KEY, v UNIQUE); INSERT INTO t VALUES (10, NULL);"
		    "CREATE TABLE source(id INTEGER PRIMARY KEY AUTOINCREMENT, v);"
		    "CREATE TRIGGER copies AFTER INSERT ON source BEGIN INSERT INTO t(v) VALUES (new.v); END");
	fixture_commit(&s->f);
	s->pool = conn_pool_create(s->f.s, &pooled, 1);
	s->writer = open_trial(s, &(struct query_conn_options){.rowids = s->counters, .next_lsn = next_lsn});
	restart_run(s);
}

static void close_site(struct site *s)
{
	query_conn_free(s->run);
	query_conn_free(s->writer);
	conn_pool_free(s->pool);
	rowid_holds_release(&s->holds[0]);
	rowid_holds_release(&s->holds[1]);
	rowid_counters_free(s->counters);
	fixture_close(&s->f);
}

static void run_write(struct query_conn *c, const char *sql, bool leaves_key_gap)
{
	struct query_statement statement = {.sql = sql, .sql_len = strlen(sql)};
	const struct query_request request = {
	    .statements = &statement, .statement_count = 1, .role = AUTH_ADMIN, .leaves_key_gap = leaves_key_gap};
	struct query_error error = {0};
	struct buf out = {0};
	bool is_lost;

	UNIT_EQ(query_write(c, &request, 0, &out, &error, &is_lost), QUERY_OK);
	UNIT_STR_EQ(error.message, "");
	buf_fini(&out);
}

static void run_sql(struct query_conn *c, const char *sql)
{
	run_write(c, sql, false);
}

static int64_t largest(struct query_conn *c)
{
	return sql_query_int(c->db, NULL, "SELECT max(id) FROM t");
}

/* Returns the rowid that one of two transactions at /parallel/ gets. */
static int64_t reserve(struct site *s, int transaction)
{
	struct random_tape tape = {.reserves = true, .holds = &s->holds[transaction]};
	struct query_error error;
	struct pooled_conn *p = conn_pool_take(s->pool, 1, 0, &error);

	p->conn->random = &tape;
	run_sql(p->conn, "INSERT INTO t(v) VALUES (NULL)");
	p->conn->random = NULL;
	conn_pool_release(s->pool, p);
	return tape.first_rowid;
}

static void *reserve_on_thread(void *arg)
{
	struct site *s = arg;

	s->reserved_meanwhile = reserve(s, 1);
	return NULL;
}

/* The run calls this while its statement is executing. */
static bool reserve_meanwhile(void *arg)
{
	struct site *s = arg;
	pthread_t thread;

	if (s->reserved_meanwhile == 0 && s->run->rowids.note_count > 0) {
		CU_ASSERT_EQUAL_FATAL(pthread_create(&thread, NULL, reserve_on_thread, s), 0);
		pthread_join(thread, NULL);
	}
	return false;
}

static void run_beside_transaction(struct site *s, const char *sql)
{
	s->run->guard.yields = reserve_meanwhile;
	s->run->guard.yields_arg = s;
	run_sql(s->run, sql);
	UNIT_LT(10, s->reserved_meanwhile);
	UNIT_LT(s->reserved_meanwhile, 9500);
}

static enum adoption_outcome adopt(struct site *s, struct query_conn *c)
{
	struct errmsg em = {0};
	struct side_effects e;
	enum adoption_outcome outcome = side_effects_collect(&e, c, false, &em);

	if (outcome == ADOPTION_OK && (outcome = side_effects_check(&e, s->writer, &em)) == ADOPTION_OK)
		UNIT_OK(side_effects_apply(&e, s->writer, &em), &em);
	side_effects_fini(&e);
	return outcome;
}

static void check_counter(struct site *s, int64_t first, int64_t last)
{
	const struct rowid_counter *n = rowid_counters_lock(s->counters, rowid_counters_hash("t"));

	UNIT_EQ(n->used, last);
	UNIT_EQ(n->used_lsn, ADOPTED_LSN);
	UNIT_EQ(n->private_end, 0);
	CU_ASSERT(rowid_set_has(&n->inserted, first) && rowid_set_has(&n->inserted, last));
	CU_ASSERT_FALSE(rowid_set_has(&n->inserted, first - 1) || rowid_set_has(&n->inserted, last + 1));
	rowid_counters_unlock(s->counters);
}

UNIT_TEST(earlier_attempts_leave_no_gap)
{
	struct site s;

	open_site(&s);
	run_sql(s.run, LONG_INSERT);
	restart_run(&s);
	UNIT_EQ(reserve(&s, 0), 11);
	run_sql(s.writer, LONG_INSERT);
	run_sql(s.run, LONG_INSERT);
	UNIT_EQ(largest(s.run), 9511);
	close_site(&s);
}

UNIT_TEST(without_a_reservation_an_ignored_row_uses_no_rowid)
{
	struct site s;

	open_site(&s);
	reserve(&s, 0);
	rowid_holds_release(&s.holds[0]);
	run_sql(s.run, NUMBERS "INSERT OR IGNORE INTO t(v) SELECT i / 100 FROM n");
	UNIT_EQ(largest(s.run), 10 + 96);
	close_site(&s);
}

static void check_skip(bool is_first_open)
{
	struct site s;

	open_site(&s);
	UNIT_EQ(reserve(&s, 0), 11);
	if (!is_first_open)
		rowid_holds_release(&s.holds[0]);
	run_beside_transaction(&s, LONG_INSERT);
	UNIT_EQ(sql_query_int(s.run->db, NULL, "SELECT 1 FROM t WHERE id = %d", (int)s.reserved_meanwhile), 0);
	UNIT_EQ(largest(s.run), 9511 + is_first_open);
	UNIT_EQ(reserve(&s, 0), largest(s.run) + 1);
	UNIT_EQ(adopt(&s, s.run), ADOPTION_OK);
	check_counter(&s, 11 + is_first_open, 9511 + is_first_open);
	close_site(&s);
}

UNIT_TEST(a_run_skips_exactly_the_rowids_that_are_reserved_meanwhile)
{
	check_skip(false);
	check_skip(true);
}

UNIT_TEST(the_first_reservation_of_a_table_costs_the_run_a_second_attempt)
{
	struct site s;

	open_site(&s);
	run_beside_transaction(&s, LONG_INSERT);
	UNIT_EQ(adopt(&s, s.run), ADOPTION_RESERVED_ROWID);
	restart_run(&s);
	run_sql(s.run, LONG_INSERT);
	UNIT_EQ(adopt(&s, s.run), ADOPTION_OK);
	check_counter(&s, s.reserved_meanwhile + 1, s.reserved_meanwhile + 9500);
	close_site(&s);
}

UNIT_TEST(a_run_is_refused_if_its_trigger_takes_a_reserved_rowid)
{
	struct site s;

	open_site(&s);
	run_beside_transaction(&s, NUMBERS "INSERT INTO source(v) SELECT i FROM n");
	UNIT_EQ(adopt(&s, s.run), ADOPTION_RESERVED_ROWID);
	close_site(&s);
}

UNIT_TEST(a_run_leaves_the_gap_after_a_failover)
{
	struct site s;

	open_site(&s);
	rowid_counters_begin_gap(s.counters, 2, 1, UINT64_MAX / 2);
	run_write(s.run, LONG_INSERT, true);
	UNIT_EQ(adopt(&s, s.run), ADOPTION_OK);
	check_counter(&s, ROWID_GAP + 11, ROWID_GAP + 9510);
	close_site(&s);
}

UNIT_TEST(a_replay_keeps_its_rowids)
{
	struct random_tape tape = {.is_replayed = true};
	struct site s;

	open_site(&s);
	reserve(&s, 0);
	tape.first_rowid = reserve(&s, 1);
	s.run->random = &tape;
	run_sql(s.run, "INSERT INTO t(v) VALUES (NULL)");
	UNIT_EQ(adopt(&s, s.run), ADOPTION_OK);
	check_counter(&s, 12, 12);
	close_site(&s);
}

UNIT_TEST(a_pooled_connection_publishes_the_rows_of_its_last_transaction)
{
	struct query_error error;
	struct pooled_conn *p;
	struct site s;

	open_site(&s);
	p = conn_pool_take(s.pool, 1, 0, &error);
	run_sql(p->conn, "INSERT INTO t(id) VALUES (500)");
	conn_pool_release(s.pool, p);
	p = conn_pool_take(s.pool, 2, 0, &error);
	run_sql(p->conn, "INSERT INTO source(v) VALUES (1), (2)");
	SQL(s.f.w, "INSERT INTO sqlite_sequence VALUES ('newer than the snapshot', 1)");
	fixture_commit(&s.f);
	UNIT_EQ(adopt(&s, p->conn), ADOPTION_OK);
	conn_pool_release(s.pool, p);
	check_counter(&s, 11, 12);
	UNIT_EQ(sql_query_int(s.writer->db, NULL, "SELECT seq FROM sqlite_sequence WHERE name = 'source'"), 2);
	CU_ASSERT_FALSE(s.writer->indexes.has_run_ddl);
	close_site(&s);
}

UNIT_TEST(a_table_that_the_run_creates_again_counts_from_the_start)
{
	struct site s;

	open_site(&s);
	run_sql(s.run,
		LONG_INSERT "; DROP TABLE t; CREATE TABLE t(id INTEGER PRIMARY KEY); INSERT INTO t VALUES (NULL)");
	UNIT_EQ(adopt(&s, s.run), ADOPTION_OK);
	check_counter(&s, 1, 1);
	CU_ASSERT(s.writer->indexes.has_run_ddl);
	close_site(&s);
}
