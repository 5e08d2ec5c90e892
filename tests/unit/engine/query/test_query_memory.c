/*
 * test_query_memory.c - memory that runs out: the nth allocation of SQLite or of the request's parser fails, for every
 * n.
 *
 * Whatever fails, the client is told, nothing is half done, and the connection works again afterwards.
 */
#include "tests/unit/engine/query/query_fixture.h"

#include "engine/query/conn.h"

#define ATTEMPTS_MAX 3000

/* Allocations until one fails; negative: never. Statics, for neither SQLite nor malloc() hands a context on. */
static long allocations_left = -1;
static bool ours_count; /* those of our own code */
static sqlite3_mem_methods sqlite_malloc;

static bool fails_now(void)
{
	if (allocations_left < 0)
		return false;
	return allocations_left-- == 0;
}

static void *failing_sqlite_malloc(int n)
{
	return fails_now() ? NULL : sqlite_malloc.xMalloc(n);
}

static void *failing_sqlite_realloc(void *p, int n)
{
	return fails_now() ? NULL : sqlite_malloc.xRealloc(p, n);
}

/* The linker has our code call these (--wrap). */
void *__real_malloc(size_t n);
void *__real_calloc(size_t count, size_t n);
void *__real_realloc(void *p, size_t n);
void *__wrap_malloc(size_t n);
void *__wrap_calloc(size_t count, size_t n);
void *__wrap_realloc(void *p, size_t n);

void *__wrap_malloc(size_t n)
{
	return ours_count && fails_now() ? NULL : __real_malloc(n);
}

void *__wrap_calloc(size_t count, size_t n)
{
	return ours_count && fails_now() ? NULL : __real_calloc(count, n);
}

void *__wrap_realloc(void *p, size_t n)
{
	return ours_count && fails_now() ? NULL : __real_realloc(p, n);
}

static void test_a_request_that_cannot_be_kept_is_an_error(void)
{
	static const char body[] =
	    "{\"statements\":[{\"sql\":\"SELECT ?\",\"params\":[1,\"x\",2.5,{\"$blob\":\"AAEC\"}]}],"
	    "\"token\":\"t\"}";
	const struct query_request_limits limits = {0};
	struct query_request *r;
	struct query_error error;
	enum query_code code = QUERY_INTERNAL;
	long n;

	ours_count = true;
	for (n = 0; n < ATTEMPTS_MAX && code != QUERY_OK; n++) {
		allocations_left = n;
		code = query_request_parse(&r, body, strlen(body), &limits, &error);
		CU_ASSERT(code == QUERY_OK || code == QUERY_INTERNAL);
		CU_ASSERT_EQUAL(r != NULL, code == QUERY_OK);
		query_request_free(r);
	}
	allocations_left = -1;
	ours_count = false;
	CU_ASSERT(n > 4 && code == QUERY_OK);
}

/* Reads while the nth allocation fails, of SQLite's or of our own code's too; returns whether one did. */
static bool read_with_failure(struct query_fixture *b, const struct query_request *r, long nth, bool ours)
{
	const struct query_read_limits limits = {0};
	enum query_outcome outcome;
	bool failed;

	buf_clear(&b->out);
	ours_count = ours;
	allocations_left = nth;
	outcome = query_read(b->reader, r, &limits, NULL, 0, &b->out, &b->error);
	failed = nth >= 0 && allocations_left < 0;
	allocations_left = -1;
	ours_count = false;
	CU_ASSERT(outcome == QUERY_ANSWERED || (failed && outcome == QUERY_FAILED && b->error.code == QUERY_INTERNAL));
	CU_ASSERT(outcome == QUERY_ANSWERED || b->out.len == 0);
	CU_ASSERT_EQUAL(sqlite3_txn_state(b->reader_db, NULL), SQLITE_TXN_NONE);
	return failed;
}

/* Each time with statements that were not prepared before, which must work when they are read again. */
static void fail_each_allocation(bool ours)
{
	struct query_request *r;
	struct query_fixture b;
	bool failed = true;
	char body[200];
	long n;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a TEXT, b REAL); INSERT INTO t VALUES('x', 1.5),('z', 2.5)");
	for (n = 0; n < ATTEMPTS_MAX && failed; n++) {
		snprintf(body, sizeof(body),
			 "{\"format\":\"objects\",\"sql\":\"SELECT *, a||'y' AS a FROM t ORDER BY a; SELECT %ld\"}", n);
		r = fixture_parse(body);
		failed = read_with_failure(&b, r, n, ours);
		read_with_failure(&b, r, -1, ours);
		query_request_free(r);
	}
	CU_ASSERT(!failed);
	fixture_fini(&b);
}

static void test_a_read_that_runs_out_of_memory_answers_an_error(void)
{
	fail_each_allocation(false);
	fail_each_allocation(true);
}

/* One try in a batch with a request before it; returns whether the write went well. */
static bool write_with_failure(struct query_fixture *b, const struct query_request *first,
			       const struct query_request *r, long nth)
{
	struct errmsg em = {0};
	enum query_code code;

	UNIT_OK(query_batch_begin(b->writer, &em), &em);
	buf_clear(&b->out);
	CU_ASSERT_EQUAL(query_write(b->writer, first, 0, &b->out, &b->error, &b->batch_lost), QUERY_OK);
	buf_clear(&b->out);
	allocations_left = nth;
	code = query_write(b->writer, r, 0, &b->out, &b->error, &b->batch_lost);
	allocations_left = -1;
	CU_ASSERT(code == QUERY_OK || code == QUERY_INTERNAL);
	CU_ASSERT(code == QUERY_OK || b->out.len == 0);
	if (b->batch_lost)
		query_batch_rollback(b->writer);
	else
		UNIT_OK(query_batch_commit(b->writer, &em), &em);
	return code == QUERY_OK;
}

/* Rows 1 (of the first request) and 2, 3 (of the second, both or neither). */
static void assert_whole_requests(struct query_fixture *b, bool wrote)
{
	const char *expected = b->batch_lost ? "\"rows\":[[0,0]]" : wrote ? "\"rows\":[[1,2]]" : "\"rows\":[[1,0]]";

	CU_ASSERT_EQUAL(fixture_read(b, "{\"sql\":\"SELECT count(a=1 OR NULL), count(a>1 OR NULL) FROM t\"}"),
			QUERY_ANSWERED);
	CU_ASSERT_PTR_NOT_NULL(memmem(b->out.data, b->out.len, expected, strlen(expected)));
}

static void test_a_write_that_runs_out_of_memory_leaves_whole_requests(void)
{
	struct query_request *first = fixture_parse("{\"sql\":\"INSERT INTO t VALUES(1)\"}");
	struct query_request *r =
	    fixture_parse("{\"sql\":\"INSERT INTO t VALUES(2) RETURNING a||'x'; CREATE TABLE u(a); "
			  "INSERT INTO t SELECT max(a)+1 FROM t\"}");
	struct query_fixture b;
	bool wrote = false;
	long n;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a)");
	for (n = 0; n < ATTEMPTS_MAX && !wrote; n++) {
		bool lost;

		wrote = write_with_failure(&b, first, r, n);
		lost = b.batch_lost;
		assert_whole_requests(&b, wrote);
		b.batch_lost = lost;
		fixture_write_ok(&b, "DELETE FROM t");
	}
	CU_ASSERT(wrote);
	query_request_free(first);
	query_request_free(r);
	fixture_fini(&b);
}

/* Rows of t and receipts, of the second request: both or neither. */
static void assert_receipt_with_write(struct query_fixture *b, bool wrote, bool with_table)
{
	const char *expected = wrote && !b->batch_lost ? "\"rows\":[[1,1]]" : "\"rows\":[[0,0]]";

	if (!with_table) { /* of receipts: gone with the failed request */
		CU_ASSERT_EQUAL(fixture_read(b, "{\"sql\":\"SELECT count(*) FROM _grizzly_receipts\"}"), QUERY_FAILED);
		return;
	}
	CU_ASSERT_EQUAL(fixture_read(b, "{\"sql\":\"SELECT (SELECT count(*) FROM t WHERE a=2), (SELECT count(*) FROM "
					"_grizzly_receipts WHERE request_id='x')\"}"),
			QUERY_ANSWERED);
	CU_ASSERT_PTR_NOT_NULL(memmem(b->out.data, b->out.len, expected, strlen(expected)));
}

/* Fails every allocation in turn until the write is done: with_table, where there are receipts already. */
static void fail_until_done(struct query_fixture *b, const struct query_request *first, const struct query_request *r,
			    bool with_table)
{
	bool wrote = false;
	long n;

	for (n = 0; n < ATTEMPTS_MAX && !wrote; n++) {
		bool lost;

		wrote = write_with_failure(b, first, r, n);
		lost = b->batch_lost;
		assert_receipt_with_write(b, wrote, with_table || wrote);
		b->batch_lost = lost;
		fixture_write_ok(b, "DELETE FROM t WHERE a=1");
	}
	CU_ASSERT(wrote);
	CU_ASSERT_EQUAL(b->writer->repeated_lsn, 0);
}

static void test_a_receipt_that_runs_out_of_memory_undoes_its_write(void)
{
	struct query_request *first = fixture_parse("{\"sql\":\"INSERT INTO t VALUES(1)\"}");
	struct query_request *r = fixture_parse("{\"sql\":\"INSERT INTO t VALUES(2)\",\"request_id\":\"x\"}");
	struct query_fixture b;
	bool repeated = false;
	long n;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a)");
	fail_until_done(&b, first, r, false);
	for (n = 0; n < ATTEMPTS_MAX && !repeated; n++) { /* and the repeat, which must not write either way */
		repeated = write_with_failure(&b, first, r, n);
		fixture_write_ok(&b, "DELETE FROM t WHERE a=1");
		b.batch_lost = false;
		assert_receipt_with_write(&b, true, true);
	}
	CU_ASSERT(repeated);
	query_request_free(first);
	query_request_free(r);
	fixture_fini(&b);
}

static void test_a_receipt_among_others_that_runs_out_of_memory_undoes_its_write(void)
{
	struct query_request *first = fixture_parse("{\"sql\":\"INSERT INTO t VALUES(1)\",\"request_id\":\"first\"}");
	struct query_request *other = fixture_parse("{\"sql\":\"INSERT INTO t VALUES(1)\"}");
	struct query_request *r = fixture_parse("{\"sql\":\"INSERT INTO t VALUES(2)\",\"request_id\":\"x\"}");
	struct query_fixture b;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a)");
	CU_ASSERT(write_with_failure(&b, other, first, -1));
	fail_until_done(&b, other, r, true);
	query_request_free(first);
	query_request_free(other);
	query_request_free(r);
	fixture_fini(&b);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"a request that cannot be kept is an error", test_a_request_that_cannot_be_kept_is_an_error},
	    {"a read that runs out of memory answers an error", test_a_read_that_runs_out_of_memory_answers_an_error},
	    {"a write that runs out of memory leaves whole requests",
	     test_a_write_that_runs_out_of_memory_leaves_whole_requests},
	    {"a receipt that runs out of memory undoes its write",
	     test_a_receipt_that_runs_out_of_memory_undoes_its_write},
	    {"a receipt among others that runs out of memory undoes its write",
	     test_a_receipt_among_others_that_runs_out_of_memory_undoes_its_write},
	    {NULL, NULL},
	};
	sqlite3_mem_methods failing;

	if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &sqlite_malloc) != SQLITE_OK)
		return 1;
	failing = sqlite_malloc;
	failing.xMalloc = failing_sqlite_malloc;
	failing.xRealloc = failing_sqlite_realloc;
	if (sqlite3_config(SQLITE_CONFIG_MALLOC, &failing) != SQLITE_OK)
		return 1;
	return unit_run("query memory", tests);
}
