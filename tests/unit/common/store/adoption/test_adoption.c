/* test_adoption.c - the rules of an adoption on a real store, one at a time. */
#include <errno.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/store/holds.h"
#include "common/store/read_set.h"
#include "tests/unit/common/store/adoption/adoption_fixture.h"

static uint32_t root_of(struct fixture *f, const char *name)
{
	return (uint32_t)VALUE(f->w, "SELECT rootpage FROM sqlite_schema WHERE name = '%s'", name);
}

/* The other SQL commits, and a checkpoint runs, between the trial and its adoption. */
static enum adoption_outcome race(struct fixture *f, const char *trial_sql, const char *other_sql)
{
	sqlite3 *trial = begin_trial(f, trial_sql);
	enum adoption_outcome outcome;
	struct adoption *a;

	CU_ASSERT_EQUAL_FATAL(adoption_prepare(&a, trial, &(struct adoption_options){0}, NULL), ADOPTION_OK);
	UNIT_EQ(sqlite3_close(trial), SQLITE_OK);
	SQL(f->w, "%s", other_sql);
	fixture_commit(f);
	fixture_checkpoint(f);
	outcome = adoption_apply(a, NULL);
	adoption_free(a);
	SQL(f->w, "BEGIN IMMEDIATE; COMMIT");
	return outcome;
}

/* ---- conflicts */

UNIT_TEST(only_a_change_of_a_used_page_conflicts)
{
	struct fixture f;

	set_up(&f);
	UNIT_EQ(race(&f, GROW_A, "UPDATE a SET v = 6"), ADOPTION_PAGE_CHANGED);
	UNIT_EQ(race(&f, "INSERT INTO a SELECT v FROM b", "UPDATE b SET v = 6"), ADOPTION_PAGE_CHANGED);
	UNIT_EQ(race(&f, "DELETE FROM a WHERE v = 7", "UPDATE a SET v = 7"), ADOPTION_PAGE_CHANGED);
	UNIT_EQ(race(&f, GROW_A, "UPDATE a SET v = 8; UPDATE a SET v = 7"), ADOPTION_OK);
	UNIT_EQ(race(&f, GROW_A, "SAVEPOINT s; DELETE FROM a;" GROW_A "; ROLLBACK TO s; RELEASE s"), ADOPTION_OK);
	UNIT_EQ(race(&f, GROW_A, GROW_B), ADOPTION_OK);
	tear_down(&f, 4);
}

UNIT_TEST(a_page_that_was_freed_unread_conflicts)
{
	struct fixture f;

	set_up(&f);
	SQL(f.w, "UPDATE a SET v = hex(zeroblob(5000)) || 'x'");
	UNIT_EQ(race(&f, "DELETE FROM a", "UPDATE a SET v = hex(zeroblob(5000)) || 'y'"), ADOPTION_PAGE_CHANGED);
	tear_down(&f, 1);
}

UNIT_TEST(a_change_of_the_schema_or_the_header_conflicts)
{
	struct fixture f;

	set_up(&f);
	for (int i = 0; i < 20; i++) /* Page 1 becomes an interior page. */
		SQL(f.w, "CREATE TABLE t%d(c%0900d DEFAULT 1)", i, 0);
	UNIT_EQ(race(&f, GROW_A, "CREATE INDEX i ON a(v)"), ADOPTION_SCHEMA_CHANGED);
	UNIT_EQ(race(&f, GROW_A, "PRAGMA user_version = 3"), ADOPTION_SCHEMA_CHANGED);
	UNIT_EQ(race(&f, GROW_A, "VACUUM"), ADOPTION_SCHEMA_CHANGED);
	UNIT_EQ(
	    race(&f, GROW_A, "PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, '1)', '2)')"),
	    ADOPTION_PAGE_CHANGED);
	tear_down(&f, 1);
}

UNIT_TEST(a_loaded_database_conflicts_even_with_the_same_schema)
{
	sqlite3_backup *load;
	sqlite3 *trial, *source;
	struct fixture f;

	set_up(&f);
	SQL(f.w, GROW_A);
	trial = begin_trial(&f, "DELETE FROM a");
	UNIT_EQ(sqlite3_open(":memory:", &source), SQLITE_OK);
	SQL(source, "CREATE TABLE a(v); CREATE TABLE b(v); INSERT INTO a VALUES (5)");
	load = sqlite3_backup_init(f.w, "main", source, "main");
	UNIT_EQ(sqlite3_backup_step(load, -1), SQLITE_DONE);
	UNIT_EQ(sqlite3_backup_finish(load), SQLITE_OK);
	UNIT_EQ(adopt(&f, trial), ADOPTION_SCHEMA_CHANGED);
	sqlite3_close(source);
	tear_down(&f, 1);
}

UNIT_TEST(each_transaction_has_its_own_reads_whatever_the_cache_had)
{
	struct fixture f;
	sqlite3 *trial;

	set_up(&f);
	trial = begin_trial(&f, "SELECT * FROM a, b; ROLLBACK; BEGIN;" GROW_A);
	CU_ASSERT(adoption_has_read(trial, root_of(&f, "a")));
	CU_ASSERT(!adoption_has_read(trial, root_of(&f, "b")));
	SQL(trial, "SELECT * FROM b");
	SQL(f.w, GROW_B);
	UNIT_EQ(adopt(&f, trial), ADOPTION_PAGE_CHANGED);
	tear_down(&f, 1);
}

UNIT_TEST(a_read_that_was_proved_by_checksums_counts)
{
	struct read_set set = {0};
	struct fixture f;
	sqlite3 *trial;
	bool is_same;

	set_up(&f);
	trial = begin_trial(&f, "SELECT * FROM a");
	UNIT_EQ(read_set_begin_statement(&set, trial, 1), SQLITE_OK);
	SQL(trial, "SELECT * FROM b");
	read_set_end_statement(trial);
	SQL(trial, "ROLLBACK; BEGIN;" GROW_A);
	UNIT_EQ(read_set_check_statement(&set, trial, 1, &is_same), SQLITE_OK);
	CU_ASSERT(is_same);
	SQL(f.w, GROW_B);
	UNIT_EQ(adopt(&f, trial), ADOPTION_PAGE_CHANGED);
	read_set_fini(&set);
	tear_down(&f, 1);
}

static sqlite3 *begin_at(struct fixture *f, const struct store_hold *hold, const char *sql)
{
	sqlite3 *trial = open_trial(f);

	store_read_at(trial, hold);
	SQL(trial, "BEGIN; %s", sql);
	return trial;
}

UNIT_TEST(a_held_snapshot_is_validated_only_while_it_is_held)
{
	struct store_hold hold = {0};
	struct store_holds *holds;
	struct fixture f;
	sqlite3 *late;

	set_up(&f);
	holds = store_holds_create(f.s);
	store_hold(holds, &hold);
	SQL(f.w, GROW_B);
	UNIT_EQ(adopt(&f, begin_at(&f, &hold, GROW_B)), ADOPTION_PAGE_CHANGED);
	UNIT_EQ(adopt(&f, begin_at(&f, &hold, GROW_A)), ADOPTION_OK);
	late = begin_at(&f, &hold, GROW_A);
	store_release(holds, &hold);
	UNIT_EQ(adopt(&f, late), ADOPTION_FAILED);
	store_holds_free(holds);
	tear_down(&f, 2);
}

/* ---- the trial's commit */

UNIT_TEST(a_transaction_without_changes_adds_no_record)
{
	struct fixture f;
	uint64_t lsn;

	set_up(&f);
	lsn = store_tip_lsn(f.s);
	UNIT_EQ(adopt(&f, begin_trial(&f, "SELECT * FROM a")), ADOPTION_OK);
	UNIT_EQ(adopt(&f, begin_trial(&f, "SAVEPOINT s;" GROW_A "; ROLLBACK TO s")), ADOPTION_OK);
	UNIT_EQ(store_tip_lsn(f.s), lsn);
	tear_down(&f, 1);
}

UNIT_TEST(a_reader_with_cached_pages_sees_the_adoption)
{
	struct fixture f;
	sqlite3 *trial;

	set_up(&f);
	trial = begin_trial(&f, "PRAGMA user_version = 7");
	SQL(f.w, "UPDATE b SET v = 6"); /* The tip now has the change counter that the trial will commit. */
	fixture_commit(&f);
	UNIT_EQ(VALUE(f.r, "PRAGMA user_version"), 0);
	UNIT_EQ(adopt(&f, trial), ADOPTION_OK);
	fixture_commit(&f);
	UNIT_EQ(VALUE(f.r, "PRAGMA user_version"), 7);
	tear_down(&f, 1);
}

UNIT_TEST(new_virtual_tables_write_at_the_commit)
{
	struct fixture f;

	set_up(&f);
	UNIT_EQ(race(&f, "CREATE VIRTUAL TABLE t USING fts5(v); INSERT INTO t VALUES ('bear')", GROW_B), ADOPTION_OK);
	UNIT_EQ(VALUE(f.w, "SELECT count(*) FROM t('bear')"), 1);
	tear_down(&f, 1);
}

UNIT_TEST(a_trial_that_cannot_commit_as_a_whole_is_refused)
{
	sqlite3_stmt *running;
	struct adoption *a;
	struct fixture f;
	sqlite3 *trial;

	set_up(&f);
	SQL(f.w, "CREATE TABLE c(id INTEGER PRIMARY KEY, parent REFERENCES c DEFERRABLE INITIALLY DEFERRED)");
	trial = open_trial(&f);
	SQL(trial, "PRAGMA foreign_keys = ON; BEGIN; INSERT INTO c VALUES (1, 2)");
	UNIT_EQ(adopt(&f, trial), ADOPTION_FAILED);
	UNIT_EQ(adopt(&f, begin_trial(&f, GROW_A "; ROLLBACK")), ADOPTION_FAILED);
	UNIT_EQ(adopt(&f, begin_trial(&f, GROW_A "; COMMIT; BEGIN;" GROW_A)), ADOPTION_FAILED);

	trial = begin_trial(&f, GROW_A);
	UNIT_EQ(sqlite3_prepare_v2(trial, "SELECT * FROM b", -1, &running, NULL), SQLITE_OK);
	UNIT_EQ(sqlite3_step(running), SQLITE_ROW);
	UNIT_EQ(adoption_prepare(&a, trial, &(struct adoption_options){0}, NULL), ADOPTION_FAILED);
	sqlite3_finalize(running);
	UNIT_EQ(sqlite3_close(trial), SQLITE_OK);
	tear_down(&f, 1);
}

UNIT_TEST(a_trial_with_untracked_reads_is_refused)
{
	struct fixture f;
	sqlite3 *trial;

	set_up(&f);
	for (int tracks_late = 0; tracks_late <= 1; tracks_late++) {
		UNIT_EQ(store_open_trial(f.s, &trial, NULL), DB_OK);
		SQL(trial, "BEGIN;" GROW_A);
		if (tracks_late)
			adoption_track_reads(trial);
		UNIT_EQ(adopt(&f, trial), ADOPTION_FAILED);
	}
	tear_down(&f, 1);
}

UNIT_TEST(an_empty_database_and_auto_vacuum_are_refused)
{
	struct fixture f;

	fixture_new(&f);
	UNIT_EQ(stage(begin_trial(&f, "CREATE TABLE a(v)")), ADOPTION_FILE_FORMAT);
	SQL(f.w, "PRAGMA auto_vacuum = INCREMENTAL; CREATE TABLE a(v)");
	UNIT_EQ(adopt(&f, begin_trial(&f, GROW_A)), ADOPTION_FILE_FORMAT);
	tear_down(&f, 0);
}

UNIT_TEST(an_exempt_table_may_grow_and_shrink_but_not_lend_its_pages)
{
	struct adoption_options options = {0};
	struct fixture f;
	sqlite3 *trial;

	set_up(&f);
	options.exempt_root = root_of(&f, "b");
	trial = begin_trial(&f, GROW_B ";" GROW_A);
	SQL(f.w, GROW_B);
	UNIT_EQ(adopt_with(&f, trial, options), ADOPTION_OK);
	UNIT_EQ(adopt_with(&f, begin_trial(&f, "DELETE FROM b;" GROW_A), options), ADOPTION_SHARED_TABLE);
	UNIT_EQ(adopt_with(&f, begin_trial(&f, "DROP TABLE b"), options), ADOPTION_SHARED_TABLE);
	UNIT_EQ(adopt_with(&f, begin_trial(&f, "DELETE FROM a;" GROW_B), options), ADOPTION_OK);
	UNIT_EQ(adopt_with(&f, begin_trial(&f, GROW_A "; DELETE FROM b"), options), ADOPTION_OK);
	UNIT_EQ(VALUE(f.w, "SELECT count(*) FROM b"), 2);
	tear_down(&f, 1);
}

/* ---- dropped pages */

UNIT_TEST(the_cache_forgets_dropped_pages_that_had_the_same_counter)
{
	struct fixture f;

	set_up(&f);
	UNIT_EQ(stage(begin_trial(&f, "UPDATE a SET v = 6")), ADOPTION_OK);
	UNIT_EQ(VALUE(f.w, "SELECT v FROM a"), 6);
	adoption_cancel(f.s);
	UNIT_EQ(adopt(&f, begin_trial(&f, "UPDATE b SET v = 7")), ADOPTION_OK);
	adoption_cancel(f.s);
	UNIT_EQ(VALUE(f.w, "SELECT a.v * 10 + b.v FROM a, b"), 57);
	tear_down(&f, 1);
}

/* The writer parses a schema that is then dropped. In the next one, the same tables have each other's roots. */
static void check_dropped_schema(bool is_next_adopted)
{
	static const char next[] = "CREATE TABLE y(v); CREATE TABLE x(v)";
	struct fixture f;
	sqlite3 *helper;

	set_up(&f);
	UNIT_EQ(store_open_helper(f.s, &helper, NULL), DB_OK);
	for (int drops = 0; drops < 1 + is_next_adopted; drops++) {
		UNIT_EQ(stage(begin_trial(&f, "CREATE TABLE x(v); CREATE TABLE y(v)")), ADOPTION_OK);
		SQL(f.w, "BEGIN IMMEDIATE; SELECT * FROM x; ROLLBACK");
	}
	SQL(helper, "UPDATE b SET v = 6");
	if (is_next_adopted)
		UNIT_EQ(stage(begin_trial(&f, next)), ADOPTION_OK);
	else
		SQL(helper, "BEGIN; %s; COMMIT", next);
	SQL(f.w, "BEGIN IMMEDIATE; INSERT INTO x VALUES (1); COMMIT");
	fixture_commit(&f);
	UNIT_EQ(VALUE(f.r, "SELECT count(*) FROM x"), 1);
	UNIT_EQ(VALUE(helper, "PRAGMA schema_version"), VALUE(f.r, "PRAGMA schema_version"));
	UNIT_EQ(sqlite3_close(helper), SQLITE_OK);
	tear_down(&f, 1);
}

UNIT_TEST(the_cookie_of_a_dropped_schema_is_not_used_again)
{
	check_dropped_schema(true);
	check_dropped_schema(false);
}

UNIT_TEST(a_writer_that_has_kept_its_cache_cannot_write)
{
	sqlite3_stmt *running;
	struct fixture f;

	set_up(&f);
	UNIT_EQ(sqlite3_prepare_v2(f.w, "SELECT * FROM a", -1, &running, NULL), SQLITE_OK);
	UNIT_EQ(sqlite3_step(running), SQLITE_ROW);
	UNIT_EQ(stage(begin_trial(&f, GROW_A)), ADOPTION_OK);
	UNIT_EQ(fixture_try(f.w, GROW_B), SQLITE_BUSY);
	sqlite3_finalize(running);
	SQL(f.w, "BEGIN IMMEDIATE;" GROW_B);
	adoption_cancel(f.s);
	UNIT_EQ(fixture_try(f.w, "COMMIT"), SQLITE_IOERR);
	tear_down(&f, 1);
}

/* ---- limits and faults */

static int fail_if_full(void *is_full, enum wal_op op, const char *name, size_t *len)
{
	(void)name;
	(void)len;
	return *(bool *)is_full && op == WAL_OP_CREATE ? ENOSPC : 0;
}

UNIT_TEST(a_full_disk_drops_the_pages)
{
	static const char large[] = "CREATE TABLE c(v); INSERT INTO a VALUES (randomblob(1000000))";
	bool is_full = false;
	const struct wal_faults faults = {fail_if_full, &is_full};
	struct fixture f;

	set_up(&f);
	fixture_close(&f);
	f.options.faults = &faults;
	fixture_open(&f);
	UNIT_EQ(stage(begin_trial(&f, large)), ADOPTION_OK);
	is_full = true;
	UNIT_EQ(fixture_try(f.w, "BEGIN IMMEDIATE; COMMIT"), SQLITE_FULL);
	is_full = false;
	CU_ASSERT(sqlite3_get_autocommit(f.w));
	UNIT_EQ(race(&f, large, GROW_B), ADOPTION_OK);
	tear_down(&f, 2);
}

UNIT_TEST(the_limit_of_a_transaction_holds)
{
	struct fixture f;
	sqlite3 *trial;

	set_up(&f);
	SQL(f.w, GROW_B ";" GROW_B ";" GROW_B);
	fixture_close(&f);
	f.options.transaction_bytes_max = 9 * WAL_PAGE_SIZE; /* exactly enough for GROW_A */
	fixture_open(&f);
	UNIT_EQ(adopt(&f, begin_trial(&f, GROW_A ";" GROW_A)), ADOPTION_FAILED);
	UNIT_EQ(adopt(&f, begin_trial(&f, GROW_A)), ADOPTION_OK);
	trial = begin_trial(&f, GROW_A);
	SQL(f.w, "DELETE FROM b"); /* The adoption must now write a trunk as well. */
	UNIT_EQ(adopt(&f, trial), ADOPTION_FAILED);
	tear_down(&f, 2);
}

static void flip_byte(struct fixture *f, uint32_t pgno)
{
	const off_t at = (off_t)pgno * WAL_PAGE_SIZE - 1;
	uint8_t byte = 0;

	UNIT_EQ(pread(f->s->base.fd, &byte, 1, at), 1);
	byte ^= 1;
	UNIT_EQ(pwrite(f->s->base.fd, &byte, 1, at), 1);
}

UNIT_TEST(a_damaged_page_is_refused_and_a_repaired_one_is_not)
{
	sqlite3 *first, *second;
	struct fixture f;
	uint32_t root;

	set_up(&f);
	fixture_checkpoint(&f);
	root = root_of(&f, "a");
	first = begin_trial(&f, GROW_A);
	second = begin_trial(&f, GROW_A);
	flip_byte(&f, root);
	UNIT_EQ(adopt(&f, first), ADOPTION_FAILED);
	flip_byte(&f, root);
	UNIT_EQ(adopt(&f, second), ADOPTION_OK);

	first = begin_trial(&f, GROW_A);
	atomic_fetch_add(&f.s->doubts, 1); /* as when the checksums turn out to be wrong */
	UNIT_EQ(adopt(&f, first), ADOPTION_FAILED);
	tear_down(&f, 2);
}

UNIT_TEST(pages_in_a_scratch_file_are_adopted)
{
	struct fixture f;

	set_up(&f);
	UNIT_EQ(race(&f, GROW_A "; INSERT INTO a VALUES (zeroblob(18 << 20)); DELETE FROM a WHERE rowid = 2", GROW_B),
		ADOPTION_OK);
	tear_down(&f, 2);
}

/* ---- the record */

static struct wal_record last_record(struct fixture *f)
{
	struct wal_record record = {0};

	UNIT_EQ(wal_read(store_wal(f->s), store_tip_lsn(f->s), &record, NULL), DB_OK);
	return record;
}

UNIT_TEST(a_large_update_is_stored_as_deltas)
{
	static const char update[] = "UPDATE c SET n = n + 1";
	struct fixture f;

	set_up(&f);
	SQL(f.w, "CREATE TABLE c AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1500) "
		 "SELECT 10 AS n, randomblob(3000) FROM n");
	UNIT_EQ(adopt(&f, begin_trial(&f, update)), ADOPTION_OK);
	CU_ASSERT(last_record(&f).has_deltas);
	UNIT_EQ(stage(begin_trial(&f, update)), ADOPTION_OK);
	SQL(f.w, "UPDATE c SET n = n + 7 WHERE rowid = 900"); /* This outdates one of the deltas. */
	UNIT_LT(last_record(&f).payload_len, 20 * WAL_PAGE_SIZE);
	UNIT_EQ(VALUE(f.w, "SELECT sum(n) FROM c"), 1500 * 12 + 7);
	tear_down(&f, 1);
}

/* ---- the lock-byte page */

static void adopt_and_check(struct fixture *f, sqlite3 *trial)
{
	UNIT_EQ(adopt(f, trial), ADOPTION_OK);
	CU_ASSERT(fixture_is_intact(f->w));
}

static void adoptions_cross_the_lock_byte_page(void)
{
	sqlite3 *below, *across;
	struct fixture f;

	set_up(&f);
	SQL(f.w, "CREATE TABLE c(v)");
	for (uint32_t gap; (gap = LOCK_BYTE_PGNO - f.s->applied.db_size_pages) > 10;) {
		SQL(f.w, "INSERT INTO b VALUES (zeroblob(%u))", MIN(gap - 9, 3000) * 4000);
		fixture_commit(&f);
		fixture_checkpoint(&f);
	}
	below = begin_trial(&f, GROW_A);
	across = begin_trial(&f, "INSERT INTO c VALUES (randomblob(90000)); CREATE INDEX i ON c(v)");
	UNIT_LT(VALUE(below, "PRAGMA page_count"), LOCK_BYTE_PGNO);
	SQL(f.w, GROW_B);
	UNIT_LT(f.s->applied.db_size_pages, LOCK_BYTE_PGNO);
	adopt_and_check(&f, below);
	UNIT_LT(LOCK_BYTE_PGNO, f.s->applied.db_size_pages);
	adopt_and_check(&f, across);
	adopt_and_check(&f, begin_trial(&f, "DELETE FROM a; DELETE FROM b"));
	UNIT_EQ(race(&f, GROW_A, GROW_B), ADOPTION_OK);
	tear_down(&f, 1);
}

int main(void)
{
	/* This test writes a file of over 1 GiB. test_relocation.c has a cheap one for the same page. */
	if (unit_env_number("UNIT_LARGE_FILE", 0))
		unit_register("adoptions_cross_the_lock_byte_page", adoptions_cross_the_lock_byte_page);
	return store_init_sqlite(NULL) == DB_OK ? unit_run("adoption", NULL) : 1;
}
