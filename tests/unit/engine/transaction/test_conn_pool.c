/* test_conn_pool.c - which transactions the pool resumes, and which it evicts. */
#include "engine/transaction/conn_pool.h"

#include "common/base/clock.h"
#include "tests/unit/common/store/store_fixture.h"

static struct conn_pool *open_pool(struct fixture *f, size_t kept_max)
{
	fixture_new(f);
	SQL(f->w, "CREATE TABLE t(v)");
	fixture_commit(f);
	return conn_pool_create(f->s, &(struct query_conn_options){.node_id = "node1"}, kept_max);
}

/* Inserts a row. Returns how many rows the connection had before. */
static int64_t insert(struct conn_pool *pool, uint64_t owner, uint64_t position)
{
	struct query_error error;
	struct pooled_conn *p = conn_pool_take(pool, owner, position, &error);
	int64_t count = -1;

	CU_ASSERT_PTR_NOT_NULL_FATAL(p);
	CU_ASSERT_EQUAL(conn_ask(p->conn, "SELECT count(*) FROM t", NULL, &count, &error), QUERY_OK);
	CU_ASSERT_EQUAL(p->is_resumed, count > 0);
	CU_ASSERT_EQUAL(conn_run(p->conn, "INSERT INTO t VALUES (1)"), SQLITE_OK);
	conn_pool_keep(pool, p, position + 1);
	return count;
}

UNIT_TEST(only_the_owner_resumes_and_only_at_its_position)
{
	struct fixture f;
	struct conn_pool *pool = open_pool(&f, 2);

	insert(pool, 1, 0);
	CU_ASSERT_EQUAL(insert(pool, 2, 1), 0);
	CU_ASSERT_EQUAL(insert(pool, 1, 1), 1);
	CU_ASSERT_EQUAL(insert(pool, 1, 1), 0);
	conn_pool_drop(pool, 1);
	CU_ASSERT_EQUAL(insert(pool, 1, 2), 0);
	CU_ASSERT_EQUAL(conn_pool_get_counters(pool).replays, 3);
	conn_pool_free(pool);
	fixture_close(&f);
}

UNIT_TEST(a_full_pool_does_not_thrash_and_prefers_long_transactions)
{
	struct fixture f;
	struct conn_pool *pool = open_pool(&f, 2);

	for (uint64_t i = 0; i < 300; i++)
		insert(pool, i % 3, i / 3);
	CU_ASSERT(conn_pool_get_counters(pool).replays < 200); /* LRU has 297 */
	insert(pool, 3, 1000);
	CU_ASSERT_EQUAL(insert(pool, 3, 1001), 1);
	CU_ASSERT_EQUAL(conn_pool_get_counters(pool).kept, 2);
	conn_pool_free(pool);
	fixture_close(&f);
}

UNIT_TEST(idle_and_old_transactions_are_evicted)
{
	struct fixture f;
	struct conn_pool *pool = open_pool(&f, 2);

	insert(pool, 1, 0);
	conn_pool_sweep(pool, store_visible_lsn(f.s), 0);
	CU_ASSERT_EQUAL(conn_pool_get_counters(pool).kept, 1);
	CU_ASSERT_EQUAL(insert(pool, 1, 1), 1);
	conn_pool_sweep(pool, store_visible_lsn(f.s) + 1, 0);
	CU_ASSERT_EQUAL(insert(pool, 1, 2), 0);
	conn_pool_sweep(pool, 0, clock_mono_ms() + CONN_POOL_IDLE_MS);
	CU_ASSERT_EQUAL(insert(pool, 1, 3), 0);
	conn_pool_free(pool);
	fixture_close(&f);
}

int main(void)
{
	return store_init_sqlite(NULL) == DB_OK ? unit_run("conn_pool", NULL) : 1;
}

UNIT_TEST(large_transactions_spill_and_are_kept_within_the_memory_limit)
{
	struct fixture f;
	struct conn_pool *pool = open_pool(&f, 3);
	struct query_error error;

	for (uint64_t owner = 1; owner <= 3; owner++) {
		struct pooled_conn *p = conn_pool_take(pool, owner, 0, &error);

		SQL(p->conn->db, "INSERT INTO t VALUES (zeroblob(14e6)), (zeroblob(14e6))");
		conn_pool_keep(pool, p, 1);
		CU_ASSERT(owner == 3 || insert(pool, owner, 1) == 2);
	}
	CU_ASSERT_EQUAL(conn_pool_get_counters(pool).kept, 2);
	conn_pool_free(pool);
	fixture_close(&f);
}
