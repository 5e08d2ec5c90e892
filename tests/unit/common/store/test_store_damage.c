/* test_store_damage.c - page checksums, repair and scrubbing, with three stores that ask each other directly. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "common/file/mapped.h"
#include "common/store/integrity.h"
#include "common/store/snapshot_copy.h"
#include "tests/unit/common/store/store_fixture.h"

#define NODES    3u
#define ROWS     2000
#define PATH_LEN (UNIT_PATH_MAX + 64)
#define LOG      "wal/00000000000000000001.wal"

struct node {
	struct fixture f;
	struct trio *trio;
	bool away;
	unsigned repairs, requests;
};

struct trio {
	struct node n[NODES]; /* the first one writes */
};

static bool ask(void *arg, const struct copy_request *request, uint32_t nodes, copy_take_fn take, void *take_arg)
{
	struct node *self = arg;
	char path[PATH_LEN];
	bool enough = false;
	unsigned i;

	self->requests++;
	for (i = 0; i < NODES && !enough; i++) {
		struct node *other = &self->trio->n[i];
		struct buf copy = {0};

		if (other == self || other->away || (nodes >> i & 1) == 0)
			continue;
		snprintf(path, sizeof(path), "%s/wal", other->f.dir);
		if (request->kind == COPY_RECORD)
			wal_copy_record(path, request->number, request->detail, &copy);
		else if (other->f.s != NULL)
			store_copy(other->f.s, request, &copy);
		enough = take(take_arg, i, copy.data, copy.len) == COPY_ENOUGH;
		buf_fini(&copy);
	}
	return enough;
}

static void on_repaired(void *arg, const char *what)
{
	CU_ASSERT(strstr(what, ((struct node *)arg)->f.dir) != NULL);
	((struct node *)arg)->repairs++;
}

static enum db_err follow(struct node *n, struct errmsg *em)
{
	struct store *master = n->trio->n[0].f.s;
	enum db_err err = DB_OK;
	struct wal_record r;
	size_t len;

	while (err == DB_OK && wal_read(store_wal(master), store_tip_lsn(n->f.s) + 1, &r, NULL) == DB_OK) {
		const uint8_t *bytes = wal_record_bytes(&r, &len);

		err = store_append_record(n->f.s, bytes, len, em);
		if (err == DB_OK)
			err = store_apply(n->f.s, r.lsn, em);
	}
	fixture_commit(&n->f);
	return err;
}

static void write_all(struct trio *t, const char *sql)
{
	struct errmsg em = {0};
	unsigned i;

	SQL(t->n[0].f.w, "%s", sql);
	fixture_commit(&t->n[0].f);
	for (i = 1; i < NODES; i++)
		UNIT_OK(follow(&t->n[i], &em), &em);
}

/* Rows "no. N owes 100", in main.db or only in the log. */
static void trio_new(struct trio *t, bool checkpointed)
{
	unsigned i;

	memset(t, 0, sizeof(*t));
	for (i = 0; i < NODES; i++) {
		t->n[i].trio = t;
		t->n[i].f.options = (struct store_options){.segment_size_bytes = (size_t)4 << 20,
							   .repair = {ask, on_repaired, &t->n[i]}};
		unit_tmpdir(t->n[i].f.dir);
		fixture_open(&t->n[i].f);
	}
	write_all(t, "begin; create table a(id integer primary key, t, note); with recursive n(i) as (select 1 union "
		     "all select i + 1 from n where i < 2000) insert into a select i, 'no. ' || i || ' owes 100', "
		     "hex(zeroblob(300)) from n; commit");
	for (i = 0; i < NODES && checkpointed; i++)
		fixture_checkpoint(&t->n[i].f);
}

static void trio_close(struct trio *t)
{
	unsigned i;

	for (i = 0; i < NODES; i++)
		fixture_close(&t->n[i].f);
}

static const char *path_of(const struct node *n, const char *name, char path[PATH_LEN])
{
	snprintf(path, PATH_LEN, "%s/%s", n->f.dir, name);
	return path;
}

/* Writes len bytes over the amount of a row; returns the offset. */
static off_t overwrite(const struct node *n, const char *name, int row, const void *bytes, size_t len)
{
	static char content[4 << 20];
	char path[PATH_LEN], needle[32];
	int fd = open(path_of(n, name, path), O_RDWR);
	ssize_t size = read(fd, content, sizeof(content));
	int needle_len = snprintf(needle, sizeof(needle), "no. %d owes ", row);
	const char *found = memmem(content, (size_t)size, needle, (size_t)needle_len);
	off_t at;

	CU_ASSERT_PTR_NOT_NULL_FATAL(found);
	at = found - content + needle_len;
	CU_ASSERT_EQUAL(pwrite(fd, bytes, len, at), (ssize_t)len);
	close(fd);
	return at;
}

static uint32_t flip(const struct node *n, const char *name, int row)
{
	return (uint32_t)(overwrite(n, name, row, "9", 1) / WAL_PAGE_SIZE) + 1;
}

static int64_t owes(sqlite3 *db, int row)
{
	return VALUE(db, "select substr(t, -3) from a where id = %d", row);
}

static void check_all_right(struct node *n)
{
	store_forget_checks(n->f.s);
	CU_ASSERT_EQUAL(VALUE(n->f.r, "select count(*) from a where t like '%% owes 100'"), ROWS);
}

/* Returns how many pages remain damaged. */
static uint32_t scrub(struct node *n)
{
	struct store_damage damage;
	struct errmsg em = {0};
	uint32_t done = 0, size, pgno = 0;
	uint64_t lsn = 1;
	enum db_err err;

	do
		size = store_scrub_pages(n->f.s, &done);
	while (done < size);
	while ((err = store_scrub_log(n->f.s, &lsn, &em)) != DB_NOTFOUND)
		UNIT_OK(err, &em);
	while (store_repair_next(n->f.s, &pgno))
		;
	damage = store_get_damage(n->f.s);
	return damage.pages;
}

static void reopen(struct trio *t)
{
	unsigned i;

	trio_close(t);
	for (i = 0; i < NODES; i++)
		fixture_open(&t->n[i].f);
}

static void test_readers_repair_different_pages_of_all_nodes(void)
{
	static const char *const files[] = {LOG, "main.db"};
	struct trio t;
	unsigned i, k;

	for (k = 0; k < 2; k++) {
		trio_new(&t, k == 1);
		for (i = 0; i < NODES; i++) {
			CU_ASSERT_EQUAL(owes(t.n[i].f.r, 700 + 100 * i), 100); /* a recent check must not hide it */
			flip(&t.n[i], files[k], 700 + 100 * i);
		}
		for (i = 0; i < NODES; i++) {
			CU_ASSERT_EQUAL(owes(t.n[i].f.r, 700 + 100 * i), 100);
			CU_ASSERT_EQUAL(t.n[i].repairs, 1);
			CU_ASSERT(fixture_verifies(t.n[i].f.s));
		}
		trio_close(&t);
	}
}

static void test_a_check_holds_for_one_query_only(void)
{
	struct trio t;

	trio_new(&t, true);
	CU_ASSERT_EQUAL(owes(t.n[0].f.r, 700), 100);
	flip(&t.n[0], "main.db", 700);
	CU_ASSERT_EQUAL(owes(t.n[0].f.r, 700), 100);
	CU_ASSERT_EQUAL(t.n[0].repairs, 1);
	check_all_right(&t.n[0]);
	flip(&t.n[0], "main.db", 1500); /* checked a moment ago, but not among a query's first pages */
	CU_ASSERT_EQUAL(owes(t.n[0].f.r, 1500), 100);
	CU_ASSERT_EQUAL(t.n[0].repairs, 2);
	trio_close(&t);
}

static void test_no_record_builds_on_a_damaged_page(void)
{
	struct trio t;
	unsigned i;

	trio_new(&t, true);
	flip(&t.n[0], "main.db", 700); /* the writer has this page in its cache */
	flip(&t.n[1], "main.db", 900);
	write_all(&t, "update a set note = 'x' where id in (700, 900)");
	reopen(&t);
	flip(&t.n[0], "main.db", 1500); /* and this one not */
	write_all(&t, "update a set note = 'x' where id = 1500");
	for (i = 0; i < NODES; i++) {
		check_all_right(&t.n[i]);
		CU_ASSERT_EQUAL(scrub(&t.n[i]), 0);
		CU_ASSERT(fixture_verifies(t.n[i].f.s));
	}
	trio_close(&t);
}

static void test_a_page_that_no_node_has_fails_only_its_requests(void)
{
	struct snapshot_source *source;
	struct store_damage damage;
	struct errmsg em = {0};
	struct trio t;
	uint32_t pgno;
	int told = 0;

	trio_new(&t, true);
	t.n[2].away = true;
	flip(&t.n[1], "main.db", 700);
	pgno = flip(&t.n[0], "main.db", 700);
	CU_ASSERT_EQUAL(sqlite3_exec(t.n[0].f.r, "select t from a where id = 700", NULL, NULL, NULL),
			SQLITE_IOERR_DATA);
	sqlite3_file_control(t.n[0].f.r, "main", SQLITE_FCNTL_LAST_ERRNO, &told);
	CU_ASSERT_EQUAL(told, (int)pgno);
	CU_ASSERT_EQUAL(owes(t.n[0].f.r, 1700), 100);
	UNIT_OK(snapshot_source_open(&source, t.n[0].f.s, &em), &em);
	CU_ASSERT_PTR_NULL(snapshot_source_page(source, pgno));
	snapshot_source_close(source);
	CU_ASSERT_EQUAL(scrub(&t.n[0]), 1);
	damage = store_get_damage(t.n[0].f.s);
	CU_ASSERT(strstr(damage.text, "main.db is damaged") != NULL);
	t.n[2].away = false;
	CU_ASSERT_EQUAL(scrub(&t.n[0]), 0);
	check_all_right(&t.n[0]);
	trio_close(&t);
}

/* The other nodes may have overwritten its versions long ago, and each request for one would take its whole time. */
static void test_a_checkpoint_waits_for_no_other_node(void)
{
	struct trio t;

	trio_new(&t, true);
	flip(&t.n[1], "main.db", 700);
	t.n[0].away = t.n[2].away = true;
	write_all(&t, "update a set note = 'x' || substr(note, 2) where id = 700");
	t.n[1].requests = 0;
	fixture_checkpoint(&t.n[1].f);
	CU_ASSERT_EQUAL(t.n[1].requests, 0);
	t.n[0].away = false;
	check_all_right(&t.n[1]);
	CU_ASSERT_EQUAL(scrub(&t.n[1]), 0);
	CU_ASSERT(fixture_verifies(t.n[1].f.s));
	trio_close(&t);
}

static void on_bus_error(int number)
{
	mapped_on_bus_error();
	signal(number, SIG_DFL);
}

static void test_copies_survive_pages_that_the_disk_does_not_deliver(void)
{
	static const uint8_t id[16] = {7};
	struct snapshot_source *source;
	struct snapshot_target *target;
	uint8_t hash[8], want = 0;
	struct errmsg em = {0};
	struct buf copy = {0};
	char path[PATH_LEN];
	struct trio t;

	trio_new(&t, true);
	write_all(&t, "update a set note = 'x' where id = 700");
	signal(SIGBUS, on_bus_error);
	UNIT_OK(snapshot_source_open(&source, t.n[0].f.s, &em), &em);
	path_of(&t.n[1], "copy", path);
	UNIT_OK(snapshot_target_create(&target, path, snapshot_source_header(source), id, NULL, &em), &em);
	snapshot_target_free(target); /* The next attempt looks at the pages of this one. */
	UNIT_OK(snapshot_target_create(&target, path, snapshot_source_header(source), id, NULL, &em), &em);
	CU_ASSERT_EQUAL(truncate(path_of(&t.n[1], "copy.incoming/main.db", path), 0), 0);
	store_u64le(hash, snapshot_source_hash(source, 1));
	UNIT_OK(snapshot_target_compare(target, 1, 1, hash, &want, &em), &em);
	CU_ASSERT_EQUAL(want, 1);
	snapshot_target_free(target);
	snapshot_source_close(source);

	CU_ASSERT_EQUAL(truncate(path_of(&t.n[2], LOG, path), WAL_PAGE_SIZE), 0);
	store_copy(t.n[2].f.s, &(struct copy_request){COPY_PAGE, 1, 1}, &copy);
	CU_ASSERT_EQUAL(copy.len, 0);
	signal(SIGBUS, SIG_DFL);
	trio_close(&t);
}

static void test_a_file_that_is_cut_short_is_filled_again(void)
{
	char path[PATH_LEN];
	struct trio t;

	trio_new(&t, true);
	fixture_close(&t.n[1].f);
	CU_ASSERT_EQUAL(truncate(path_of(&t.n[1], "main.db", path), 100), 0);
	fixture_open(&t.n[1].f);
	CU_ASSERT(store_needs_scrub(t.n[1].f.s));
	CU_ASSERT_EQUAL(scrub(&t.n[1]), 0);
	CU_ASSERT(t.n[1].repairs > 300 && fixture_verifies(t.n[1].f.s));
	trio_close(&t);
}

/* As after a run of a release that keeps no checksums. */
static void damage_without_checksums(unsigned pages, bool third_is_away)
{
	struct errmsg em = {0};
	char path[PATH_LEN];
	struct trio t;
	unsigned i, k;

	trio_new(&t, true);
	trio_close(&t);
	t.n[2].away = third_is_away;
	for (i = 0; i < NODES; i++) {
		CU_ASSERT_EQUAL(unlink(path_of(&t.n[i], "main.sums", path)), 0);
		for (k = 0; k < pages; k++)
			flip(&t.n[i], "main.db", 100 + 10 * (NODES * k + i));
		UNIT_OK(fixture_open_only(&t.n[i].f, &em), &em);
		CU_ASSERT(!store_is_verifiable(t.n[i].f.s));
	}
	for (i = 0; i < NODES; i++) {
		CU_ASSERT_EQUAL(store_tend_sums(t.n[i].f.s), STORE_SUMS_PROVED);
		CU_ASSERT_EQUAL(access(path_of(&t.n[i], "main.sums", path), F_OK), 0);
		fixture_connect(&t.n[i].f);
		check_all_right(&t.n[i]);
		CU_ASSERT_EQUAL(t.n[i].repairs, pages);
	}
	trio_close(&t);
}

static void test_damage_is_found_without_checksums_on_all_nodes(void)
{
	damage_without_checksums(2, false);
	damage_without_checksums(20, true);  /* by a search for the subset */
	damage_without_checksums(50, false); /* by the agreement of the other two */
}

/* The record is the last one and larger than a response, and no node's copy is intact. */
static void test_errors_in_main_sums_do_not_cancel_out(void)
{
	char path[PATH_LEN];
	uint64_t was[2], is[2];
	struct trio t;
	unsigned i;

	trio_new(&t, true);
	trio_close(&t);
	for (i = 0; i < NODES; i++) {
		int fd = open(path_of(&t.n[i], "main.sums", path), O_RDWR);

		CU_ASSERT_EQUAL(pread(fd, was, sizeof(was), 80), sizeof(was));
		is[0] = i == 0 ? was[1] : was[0] ^ (uint64_t)1 << (i == 1 ? 0 : 63);
		is[1] = is[0] ^ was[0] ^ was[1];
		CU_ASSERT_EQUAL(pwrite(fd, is, sizeof(is), 80), sizeof(is));
		close(fd);
	}
	for (i = 0; i < NODES; i++) {
		fixture_open(&t.n[i].f);
		check_all_right(&t.n[i]);
	}
	trio_close(&t);
}

static int fail_reads(void *ctx, enum wal_op op, const char *name, size_t *len)
{
	(void)ctx;
	(void)name;
	(void)len;
	return op == WAL_OP_READ ? EIO : 0;
}

static void test_a_scrub_reports_a_segment_that_cannot_be_read(void)
{
	static const struct wal_faults faults = {.before = fail_reads};
	struct errmsg em = {0};
	uint64_t lsn = 1;
	struct trio t;

	trio_new(&t, true);
	t.n[1].f.options.faults = &faults;
	reopen(&t);
	CU_ASSERT_EQUAL(store_scrub_log(t.n[1].f.s, &lsn, &em), DB_IO);
	CU_ASSERT(strstr(em.text, "01.wal") != NULL && lsn == 2);
	check_all_right(&t.n[1]);
	trio_close(&t);
}

static void test_an_old_segment_is_readable_after_its_repair(void)
{
	struct wal_record r;
	struct trio t;
	unsigned i;

	trio_new(&t, false);
	for (i = 0; i < 3; i++)
		write_all(&t, "insert into a values (null, '', randomblob(3000000))");
	CU_ASSERT_EQUAL(store_checkpoint(t.n[1].f.s, 0, NULL), DB_OK);
	flip(&t.n[1], LOG, 700);
	t.n[0].away = t.n[2].away = true;
	reopen(&t);
	CU_ASSERT_EQUAL(wal_read(store_wal(t.n[1].f.s), 1, &r, NULL), DB_CORRUPT);
	t.n[0].away = false;
	CU_ASSERT_EQUAL(scrub(&t.n[1]), 0);
	CU_ASSERT_EQUAL(wal_read(store_wal(t.n[1].f.s), 1, &r, NULL), DB_OK);
	trio_close(&t);
}

static void test_logs_of_stopped_nodes_repair_each_other(void)
{
	struct trio t;
	unsigned i;

	trio_new(&t, false);
	trio_close(&t);
	for (i = 0; i < NODES; i++)
		flip(&t.n[i], LOG, 700 + 600 * i);
	for (i = 0; i < NODES; i++) {
		fixture_open(&t.n[i].f);
		CU_ASSERT_EQUAL(t.n[i].repairs, 1);
		check_all_right(&t.n[i]);
	}
	trio_close(&t);
}

static void test_a_run_of_records_is_fetched_and_never_sent_damaged(void)
{
	static const uint8_t zeros[WAL_PAGE_SIZE];
	struct wal_record r;
	struct trio t;
	int i;

	trio_new(&t, false);
	write_all(&t, "update a set note = 'no. 7777 owes x' where id = 2000");
	for (i = 0; i < 100; i++)
		write_all(&t, "update a set note = note || 'x' where id = 1");
	overwrite(&t.n[1], LOG, 7777, zeros, sizeof(zeros));
	CU_ASSERT_EQUAL(wal_read(store_wal(t.n[1].f.s), 2, &r, NULL), DB_CORRUPT);
	CU_ASSERT(wal_take_damage(store_wal(t.n[1].f.s)));
	CU_ASSERT_EQUAL(scrub(&t.n[1]), 0);
	CU_ASSERT_EQUAL(wal_read(store_wal(t.n[1].f.s), 2, &r, NULL), DB_OK);
	overwrite(&t.n[2], LOG, 7777, zeros, sizeof(zeros));
	reopen(&t);
	CU_ASSERT_EQUAL(store_tip_lsn(t.n[2].f.s), 102);
	check_all_right(&t.n[2]);
	trio_close(&t);
}

static void test_a_record_of_another_history_repairs_nothing(void)
{
	struct errmsg em = {0};
	struct trio t;
	unsigned i;

	trio_new(&t, false);
	for (i = 0; i < NODES; i++) {
		SQL(t.n[i].f.w, "update a set note = 'no. 7777 owes %u' where id = 2000", i);
		fixture_commit(&t.n[i].f);
	}
	fixture_close(&t.n[0].f);
	flip(&t.n[0], LOG, 7777);
	t.n[0].f.options.known_lsn = 2;
	CU_ASSERT_EQUAL(fixture_open_only(&t.n[0].f, &em), DB_CORRUPT);
	t.n[0].f.options.known_lsn = 0; /* then it cannot be told from a torn write */
	fixture_open(&t.n[0].f);
	CU_ASSERT_EQUAL(store_tip_lsn(t.n[0].f.s), 1);
	trio_close(&t);
}

/* A master whose checksums are still being computed builds on a damaged page, as older releases do. */
static void test_an_intact_replica_refuses_a_damaged_masters_record(void)
{
	struct errmsg em = {0};
	struct trio t;

	trio_new(&t, true);
	reopen(&t);
	t.n[0].f.s->sums_state = STORE_SUMS_MISSING;
	flip(&t.n[0], "main.db", 700);
	SQL(t.n[0].f.w, "update a set note = 'x' where id = 700");
	CU_ASSERT_EQUAL(follow(&t.n[1], &em), DB_DIVERGED);
	CU_ASSERT(strstr(em.text, "the master's database is damaged") != NULL);
	CU_ASSERT_EQUAL(store_tip_lsn(t.n[1].f.s), 1);
	check_all_right(&t.n[1]);
	trio_close(&t);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"readers repair different pages of all nodes", test_readers_repair_different_pages_of_all_nodes},
	    {"a check holds for one query only", test_a_check_holds_for_one_query_only},
	    {"no record builds on a damaged page", test_no_record_builds_on_a_damaged_page},
	    {"a page that no node has fails only its requests", test_a_page_that_no_node_has_fails_only_its_requests},
	    {"a checkpoint waits for no other node", test_a_checkpoint_waits_for_no_other_node},
	    {"copies survive pages that the disk does not deliver",
	     test_copies_survive_pages_that_the_disk_does_not_deliver},
	    {"a file that is cut short is filled again", test_a_file_that_is_cut_short_is_filled_again},
	    {"damage is found without checksums on all nodes", test_damage_is_found_without_checksums_on_all_nodes},
	    {"errors in main.sums do not cancel out", test_errors_in_main_sums_do_not_cancel_out},
	    {"a scrub reports a segment that cannot be read", test_a_scrub_reports_a_segment_that_cannot_be_read},
	    {"an old segment is readable after its repair", test_an_old_segment_is_readable_after_its_repair},
	    {"logs of stopped nodes repair each other", test_logs_of_stopped_nodes_repair_each_other},
	    {"a run of records is fetched and never sent damaged",
	     test_a_run_of_records_is_fetched_and_never_sent_damaged},
	    {"a record of another history repairs nothing", test_a_record_of_another_history_repairs_nothing},
	    {"an intact replica refuses a damaged master's record",
	     test_an_intact_replica_refuses_a_damaged_masters_record},
	    {NULL, NULL},
	};
	struct errmsg em = {0};

	if (store_init_sqlite(&em) != DB_OK)
		return 1;
	return unit_run("store_damage", tests);
}
