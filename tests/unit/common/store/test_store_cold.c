/*
 * test_store_cold.c - what a scattered write reads of a base file that is not in memory: the pages that it changes, on
 * the master and on a replica, and not what lies around them, unless the database fits into the memory.
 *
 * The page cache is asked (mincore()) how many pages of the file it has. Where it cannot be emptied, as on tmpfs, there
 * is nothing to see.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/store/base_file.h"
#include "tests/unit/common/store/store_fixture.h"

#define ROWS   3000 /* each fills a page */
#define WRITES 10
/* pages that may be read for one that changes: inner pages of the tree, and of the file's beginning */
#define NEARBY   4
#define FEW_LEFT 100
#define WAIT_MS  10000

/* Replaces the C library's, which the store calls with RWF_NOWAIT. The kernel also delivers a cold page if the disk
 * answers before the call returns; here a cold page is always missing. */
ssize_t preadv2(int fd, const struct iovec *pieces, int count, off_t at, int flags)
{
	void *map = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, at - at % sysconf(_SC_PAGESIZE));
	unsigned char resident = 0;

	CU_ASSERT_FATAL(flags == RWF_NOWAIT && map != MAP_FAILED && mincore(map, 1, &resident) == 0);
	munmap(map, 1);
	if (resident & 1)
		return preadv(fd, pieces, count, at);
	errno = EAGAIN;
	return -1;
}

/* Pages of the base file in the page cache. */
static size_t pages_in_memory(const char *dir)
{
	char path[UNIT_PATH_MAX + 16];
	unsigned char *resident;
	size_t pages, count = 0, i;
	struct stat st = {0};
	void *map;
	int fd;

	snprintf(path, sizeof(path), "%s/main.db", dir);
	fd = open(path, O_RDONLY);
	CU_ASSERT_EQUAL_FATAL(fstat(fd, &st), 0);
	pages = (size_t)st.st_size / WAL_PAGE_SIZE;
	map = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_SHARED, fd, 0);
	resident = calloc(pages, 1);
	CU_ASSERT_FATAL(map != MAP_FAILED && resident != NULL);
	CU_ASSERT_EQUAL(mincore(map, (size_t)st.st_size, resident), 0);
	for (i = 0; i < pages; i++)
		count += resident[i] & 1;
	free(resident);
	munmap(map, (size_t)st.st_size);
	close(fd);
	return count;
}

/* The store is closed: a mapped page would stay. False: this file system keeps its pages in memory. */
static bool evict(const char *dir)
{
	char path[UNIT_PATH_MAX + 16];
	int fd;

	snprintf(path, sizeof(path), "%s/main.db", dir);
	fd = open(path, O_RDONLY);
	CU_ASSERT_EQUAL(fdatasync(fd), 0);
	CU_ASSERT_EQUAL(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
	close(fd);
	return pages_in_memory(dir) < FEW_LEFT;
}

static void fill(struct fixture *f)
{
	SQL(f->w, "create table t(a integer primary key, n, b)");
	SQL(f->w,
	    "with recursive n(i) as (select 1 union all select i+1 from n where i<%d)"
	    "insert into t(n, b) select 0, zeroblob(3500) from n",
	    ROWS);
	fixture_commit(f);
}

static void write_scattered(struct fixture *f, int first, int count)
{
	int i;

	for (i = 0; i < count; i++)
		SQL(f->w, "update t set n = 1 where a = %d", first + i * (ROWS / count));
}

/* Appends, syncs and applies what the replica lacks. */
static void follow(struct store *replica, struct store *master)
{
	struct errmsg em = {0};
	struct wal_record r;
	const uint8_t *bytes;
	uint64_t lsn, tip = store_tip_lsn(master);
	size_t len;

	for (lsn = store_tip_lsn(replica) + 1; lsn <= tip; lsn++) {
		UNIT_OK(wal_read(store_wal(master), lsn, &r, &em), &em);
		bytes = wal_record_bytes(&r, &len);
		UNIT_OK(store_append_record(replica, bytes, len, &em), &em);
	}
	UNIT_OK(store_sync(replica, NULL, &em), &em);
	UNIT_OK(store_apply(replica, tip, &em), &em);
	store_set_committed(replica, tip);
}

static void test_a_scattered_write_reads_the_pages_that_it_changes(void)
{
	struct fixture f;
	size_t before;

	fixture_new(&f);
	fill(&f);
	fixture_checkpoint(&f);
	fixture_close(&f);
	if (evict(f.dir)) {
		f.options.memory_bytes = 1;
		fixture_open(&f);
		before = pages_in_memory(f.dir);
		write_scattered(&f, 150, WRITES);
		CU_ASSERT(pages_in_memory(f.dir) <= before + WRITES * NEARBY);
		fixture_close(&f);
	}
	fixture_open(&f);
	fixture_check_all(&f, "select count(*) from t where n = 1");
	fixture_close(&f);
}

static void test_a_database_that_fits_into_memory_is_read_in_large_parts(void)
{
	struct fixture f;

	fixture_new(&f);
	fill(&f);
	fixture_checkpoint(&f);
	fixture_close(&f);
	if (evict(f.dir)) {
		fixture_open(&f);
		write_scattered(&f, 50, ROWS / 100);
		AWAIT(pages_in_memory(f.dir) > ROWS / 2); /* most are read beside what the writes needed */
		fixture_close(&f);
	}
}

static void test_few_misses_in_a_large_file_read_their_neighbours(void)
{
	const uint32_t misses = 512, stride = 128;
	char dir[UNIT_PATH_MAX], path[UNIT_PATH_MAX + 16];
	uint8_t page[WAL_PAGE_SIZE];
	struct errmsg em = {0};
	struct base_file b;
	uint32_t i;

	unit_tmpdir(dir);
	snprintf(path, sizeof(path), "%s/main.db", dir);
	UNIT_OK(base_file_open(&b, path, &em), &em);
	UNIT_OK(base_file_resize(&b, misses * stride, &em), &em);
	atomic_store(&b.around_pages, misses * stride);
	for (i = 0; i < misses; i++) /* backwards, so that the kernel does not read ahead by itself */
		CU_ASSERT_EQUAL(base_file_read(&b, (misses - i) * stride, true, page), DB_OK);
	CU_ASSERT(pages_in_memory(dir) < misses * stride / 4);
	base_file_close(&b);
}

static void test_a_statement_fails_rather_than_wait_for_the_disk(void)
{
	const uint64_t never_us = clock_mono_us() + 3600ull * 1000000;
	const char *update = "update t set n = 1 where a in (1, 1500)";
	struct fixture f;
	uint32_t first, second;

	fixture_new(&f);
	fill(&f);
	fixture_checkpoint(&f);
	fixture_close(&f);
	if (evict(f.dir)) {
		f.options.memory_bytes = 1;
		fixture_open(&f);
		SQL(f.w, "begin immediate; update t set n = 2 where a = 700; savepoint s");
		store_yield_to_disk(f.s, never_us, 0);
		CU_ASSERT_EQUAL(fixture_try(f.w, update), SQLITE_BUSY);
		SQL(f.w, "rollback to s");
		first = store_end_yielding(f.s);
		CU_ASSERT_NOT_EQUAL(first, 0);
		store_yield_to_disk(f.s, never_us, first); /* waits for that page, and fails at the next one */
		CU_ASSERT_EQUAL(fixture_try(f.w, update), SQLITE_BUSY);
		SQL(f.w, "rollback to s; release s; %s", update); /* it does not fail twice */
		second = store_end_yielding(f.s);
		CU_ASSERT(second != 0 && second != first);
		store_yield_to_disk(f.s, 1, 0); /* long ago */
		SQL(f.w, "update t set n = 1 where a = 2500");
		CU_ASSERT_EQUAL(store_end_yielding(f.s), 0);
		store_yield_to_disk(f.s, never_us, 0);
		SQL(f.w, "%s", update); /* all of it is in memory */
		CU_ASSERT_EQUAL(store_end_yielding(f.s), 0);
		SQL(f.w, "commit");
		CU_ASSERT_EQUAL(VALUE(f.w, "select sum(n) from t"), 5);
		fixture_check_all(&f, "select sum(n) from t");
		fixture_close(&f);
	}
}

static void test_a_replica_reads_the_pages_that_records_change(void)
{
	struct fixture master, replica = {0};
	struct errmsg em = {0};
	size_t before;

	fixture_new(&master);
	unit_tmpdir(replica.dir);
	UNIT_OK(fixture_open_only(&replica, &em), &em);
	fill(&master);
	follow(replica.s, master.s);
	fixture_checkpoint(&replica);
	store_close(replica.s);
	if (evict(replica.dir)) {
		replica.options.memory_bytes = 1;
		UNIT_OK(fixture_open_only(&replica, &em), &em);
		before = pages_in_memory(replica.dir);
		write_scattered(&master, 150, WRITES);
		follow(replica.s, master.s);
		CU_ASSERT(pages_in_memory(replica.dir) <= before + WRITES * NEARBY);
		CU_ASSERT(fixture_verifies(replica.s));
		store_close(replica.s);
	}
	fixture_close(&master);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"a scattered write reads the pages that it changes",
	     test_a_scattered_write_reads_the_pages_that_it_changes},
	    {"a database that fits into memory is read in large parts",
	     test_a_database_that_fits_into_memory_is_read_in_large_parts},
	    {"few misses in a large file read their neighbours", test_few_misses_in_a_large_file_read_their_neighbours},
	    {"a statement fails rather than wait for the disk", test_a_statement_fails_rather_than_wait_for_the_disk},
	    {"a replica reads the pages that records change", test_a_replica_reads_the_pages_that_records_change},
	    {NULL, NULL},
	};
	struct errmsg em = {0};

	if (store_init_sqlite(&em) != DB_OK)
		return 1;
	return unit_run("store_cold", tests);
}
