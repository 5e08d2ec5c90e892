/*
 * test_archive.c - archived log: names, headers, files, what damage to them does, and a database moved forward by them.
 */
#include "common/archive/archive.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "common/archive/bucket_replay.h"
#include "common/archive/target.h"
#include "common/store/checksum.h"
#include "common/store/record_clock.h"
#include "common/store/snapshot_copy.h"
#include "node/backup/archive_end.h"
#include "tests/unit/common/archive/memory_bucket.h"
#include "tests/unit/common/store/store_fixture.h"

static const uint8_t cluster_id[16] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16};

/* ---- headers and names */

static void test_header_has_its_layout_and_shows_any_damage(void)
{
	const struct archive_header h = {.first_lsn = 0x0102,
					 .last_lsn = 0x0304,
					 .prev_checksum = 0x0506,
					 .last_checksum = 0x0708,
					 .bytes = 0x090a,
					 .last_term = 0x0b0c};
	struct archive_header back;
	uint8_t bytes[ARCHIVE_HEADER_SIZE];
	struct errmsg em = {0};
	size_t i;

	archive_header_encode(&h, bytes);
	CU_ASSERT_EQUAL(memcmp(bytes, "GzA1\x01\0\0\0", 8), 0);
	CU_ASSERT(bytes[24] == 2 && bytes[25] == 1 && bytes[32] == 4 && bytes[40] == 6 && bytes[48] == 8 &&
		  bytes[56] == 10 && bytes[64] == 12);
	UNIT_OK(archive_header_decode(&back, bytes, &em), &em);
	CU_ASSERT(back.first_lsn == h.first_lsn && back.last_lsn == h.last_lsn && back.bytes == h.bytes &&
		  back.prev_checksum == h.prev_checksum && back.last_checksum == h.last_checksum &&
		  back.last_term == h.last_term);
	for (i = 0; i < sizeof(bytes); i++) {
		bytes[i] ^= 0x40;
		CU_ASSERT_NOT_EQUAL(archive_header_decode(&back, bytes, &em), DB_OK);
		bytes[i] ^= 0x40;
	}
}

static void test_only_archive_files_have_names_that_are_understood(void)
{
	static const char *const strange[] = {"",
					      ".gza",
					      "00000000000000000001-00000000000000000002.gza.superseded",
					      "00000000000000000001-00000000000000000002.wal",
					      "0000000000000000001-000000000000000000002.gza",
					      "00000000000000000002-00000000000000000001.gza",
					      "00000000000000000000-00000000000000000001.gza",
					      "99999999999999999999-99999999999999999999.gza",
					      "0000000000000000000x-00000000000000000002.gza",
					      "node1.partial"};
	char name[ARCHIVE_NAME_MAX];
	uint64_t first = 0, last = 0;
	size_t i;

	archive_name(7, UINT64_MAX, name);
	CU_ASSERT_STRING_EQUAL(name, "00000000000000000007-18446744073709551615.gza");
	CU_ASSERT(archive_name_parse(name, &first, &last) && first == 7 && last == UINT64_MAX);
	for (i = 0; i < sizeof(strange) / sizeof(strange[0]); i++)
		CU_ASSERT_FALSE(archive_name_parse(strange[i], &first, &last));
}

static void touch(const char *dir, const char *name)
{
	char path[UNIT_PATH_MAX + 80];
	int fd;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = open(path, O_WRONLY | O_CREAT, 0600);
	CU_ASSERT_FATAL(fd >= 0);
	close(fd);
}

static void test_list_finds_what_reaches_furthest_and_what_comes_next(void)
{
	static const uint64_t ranges[][2] = {{50, 60}, {1, 10}, {11, 20}, {15, 30}, {15, 16}};
	char dir[UNIT_PATH_MAX], name[ARCHIVE_NAME_MAX];
	struct archive_list list;
	struct errmsg em = {0};
	size_t i;

	unit_tmpdir(dir);
	for (i = 0; i < sizeof(ranges) / sizeof(ranges[0]); i++) {
		archive_name(ranges[i][0], ranges[i][1], name);
		touch(dir, name);
	}
	touch(dir, "node1.partial");
	UNIT_OK(archive_list_read(&list, dir, &em), &em);
	CU_ASSERT_EQUAL(list.count, 5);
	CU_ASSERT_EQUAL(archive_list_find(&list, 1)->last_lsn, 10);
	CU_ASSERT_EQUAL(archive_list_find(&list, 15)->last_lsn, 30);
	CU_ASSERT_PTR_NULL(archive_list_find(&list, 31));
	CU_ASSERT_PTR_NULL(archive_list_find(&list, 61));
	CU_ASSERT_EQUAL(archive_list_after(&list, 31)->first_lsn, 50);
	CU_ASSERT_PTR_NULL(archive_list_after(&list, 50));
	archive_list_fini(&list);
	CU_ASSERT_EQUAL(archive_list_read(&list, "/nonexistent/archive", &em), DB_NOTFOUND);
}

/* ---- a store with a history, and its archive */

#define STEPS  24u
#define YEAR_S 31536000

static time_t wall_offset_s; /* of this program's clock */

/* In place of libc's. */
int clock_gettime(clockid_t id, struct timespec *ts)
{
	int rc = (int)syscall(SYS_clock_gettime, id, ts);

	if (id == CLOCK_REALTIME)
		ts->tv_sec += wall_offset_s;
	return rc;
}

struct history {
	struct fixture f;
	char archive[UNIT_PATH_MAX];
	char copy[UNIT_PATH_MAX + 16];
	struct snapshot_header at[STEPS + 2]; /* by LSN: the database then */
	uint64_t last_lsn;
	struct archive_target target; /* only after target_open() */
	struct cluster_config config;
};

static struct snapshot_header look(struct history *h)
{
	struct snapshot_source *source = NULL;
	struct snapshot_header header;
	struct errmsg em = {0};

	UNIT_OK(snapshot_source_open(&source, h->f.s, &em), &em);
	header = *snapshot_source_header(source);
	snapshot_source_close(source);
	return header;
}

/* Writes the snapshot of now to h->copy. */
static void take_copy(struct history *h)
{
	struct snapshot_source *source = NULL;
	struct errmsg em = {0};
	uint32_t pgno;
	int fd = open(h->copy, O_WRONLY | O_CREAT | O_TRUNC, 0600);

	CU_ASSERT_FATAL(fd >= 0);
	UNIT_OK(snapshot_source_open(&source, h->f.s, &em), &em);
	for (pgno = 1; pgno <= snapshot_source_header(source)->db_size_pages; pgno++)
		CU_ASSERT_EQUAL(write(fd, snapshot_source_page(source, pgno), WAL_PAGE_SIZE), WAL_PAGE_SIZE);
	snapshot_source_close(source);
	close(fd);
}

static void step(struct history *h, unsigned i)
{
	if (i % 6 == 5)
		SQL(h->f.w, "delete from t where id %% 3 = %u; vacuum", i % 3); /* two records, the second shrinks it */
	else
		SQL(h->f.w, "insert into t(v) values (randomblob(%u))", 500 + i * 1500);
	fixture_commit(&h->f);
	h->last_lsn = store_tip_lsn(h->f.s);
}

/* The copy is taken at LSN 3; then come LSN 4 to last_lsn. The clock is offset_s off from the 8th step to the 12th. */
static void history_make_off(struct history *h, time_t offset_s)
{
	unsigned i;

	memset(h, 0, sizeof(*h));
	fixture_new(&h->f);
	unit_tmpdir(h->archive);
	snprintf(h->copy, sizeof(h->copy), "%s/copy.db", h->f.dir);
	SQL(h->f.w, "create table t(id integer primary key, v)");
	SQL(h->f.w, "insert into t(v) values (1)");
	SQL(h->f.w, "insert into t(v) values (2)");
	fixture_commit(&h->f);
	h->at[3] = look(h);
	take_copy(h);
	for (i = 0; h->last_lsn < STEPS; i++) {
		wall_offset_s = i >= 7 && i < 12 ? offset_s : 0;
		step(h, i);
		CU_ASSERT_FATAL(h->last_lsn <= STEPS + 1);
		h->at[h->last_lsn] = look(h);
	}
}

static void history_make(struct history *h)
{
	history_make_off(h, 0);
}

static void history_free(struct history *h)
{
	archive_target_close(&h->target);
	fixture_close(&h->f);
}

static void target_open(struct history *h, bool in_bucket)
{
	struct errmsg em = {0};

	config_init(&h->config);
	memcpy(h->config.cluster_id, cluster_id, sizeof(cluster_id));
	if (in_bucket)
		strcpy(h->config.archive.url, "s3://memory");
	else
		snprintf(h->config.archive.dir, sizeof(h->config.archive.dir), "%.200s", h->archive);
	h->target = (struct archive_target){.config = &h->config, .node_id = "node1"};
	UNIT_OK(archive_target_open(&h->target, true, &em), &em);
}

/* Archives the records of `from` in the target of h, in files of at most `each` records. */
static void target_put(struct history *h, struct history *from, uint64_t term, uint64_t first, uint64_t last,
		       uint64_t each)
{
	struct errmsg em = {0};

	for (; first <= last; first += each) {
		struct archive_entry entry = {
		    .first_lsn = first, .last_lsn = last - first < each ? last : first + each - 1, .term = term};

		UNIT_OK(archive_target_put(&h->target, store_wal(from->f.s), &entry, &em), &em);
	}
}

static struct archive_entry must_write(struct history *h, uint64_t first, uint64_t last, uint64_t bytes_max)
{
	struct archive_entry entry = {0};
	struct wal_cursor *cursor = NULL;
	struct errmsg em = {0};

	UNIT_OK(wal_cursor_create(&cursor, store_wal(h->f.s), first, &em), &em);
	UNIT_OK(archive_write(h->archive, "node1", cluster_id, cursor, last, bytes_max, &entry, &em), &em);
	wal_cursor_free(cursor);
	return entry;
}

static struct replay_state begin(struct history *h)
{
	struct replay_state s = {.fd = open(h->copy, O_RDWR),
				 .pos = h->at[3].pos,
				 .record_checksum = h->at[3].record_checksum,
				 .db_checksum = h->at[3].db_checksum,
				 .db_size_pages = h->at[3].db_size_pages,
				 .time_us = h->at[3].time_us};

	CU_ASSERT_FATAL(s.fd >= 0);
	return s;
}

static void copy_file(const char *from, const char *to)
{
	static uint8_t bytes[1 << 20];
	int in = open(from, O_RDONLY), out = open(to, O_WRONLY | O_CREAT | O_TRUNC, 0600);
	ssize_t n;

	CU_ASSERT_FATAL(in >= 0 && out >= 0);
	while ((n = read(in, bytes, sizeof(bytes))) > 0)
		CU_ASSERT_EQUAL(write(out, bytes, (size_t)n), n);
	close(in);
	close(out);
}

/* A replay on a fresh copy; what it came to. */
static enum db_err replay_to(struct history *h, enum replay_until until, uint64_t lsn, uint64_t time_us,
			     struct replay_state *out, struct errmsg *em)
{
	const struct replay_goal goal = {.until = until, .lsn = lsn, .time_us = time_us};
	static const struct object_keys no_keys;
	const struct bucket_log log = {h->target.bucket, &no_keys, cluster_id, h->archive};
	char saved[UNIT_PATH_MAX + 32];
	enum db_err err;

	snprintf(saved, sizeof(saved), "%s.saved", h->copy);
	copy_file(h->copy, saved);
	*out = begin(h);
	if (h->target.bucket != NULL)
		err = bucket_replay(out, &log, &goal, em);
	else
		err = archive_replay(out, h->target.path != NULL ? h->target.path : h->archive, cluster_id, &goal, em);
	close(out->fd);
	return err;
}

static void restore_copy(struct history *h)
{
	char saved[UNIT_PATH_MAX + 32];

	snprintf(saved, sizeof(saved), "%s.saved", h->copy);
	CU_ASSERT_EQUAL(rename(saved, h->copy), 0);
}

/* The file is the database as of that LSN: its size and the checksum over its pages. */
static void check_file(struct history *h, uint64_t lsn)
{
	uint8_t page[WAL_PAGE_SIZE];
	uint64_t checksum = 0;
	struct stat st;
	uint32_t pgno;
	int fd = open(h->copy, O_RDONLY);

	CU_ASSERT_FATAL(fd >= 0 && fstat(fd, &st) == 0);
	CU_ASSERT_EQUAL((uint64_t)st.st_size, (uint64_t)h->at[lsn].db_size_pages * WAL_PAGE_SIZE);
	for (pgno = 1; pread(fd, page, sizeof(page), (off_t)(pgno - 1) * WAL_PAGE_SIZE) == WAL_PAGE_SIZE; pgno++)
		checksum ^= checksum_page(pgno, page);
	CU_ASSERT_EQUAL(checksum, h->at[lsn].db_checksum);
	close(fd);
}

static void test_every_lsn_is_reached_exactly(void)
{
	struct history h;
	struct replay_state s;
	struct errmsg em = {0};
	uint64_t lsn, next = 4;
	unsigned files = 0;

	history_make(&h);
	for (; next <= h.last_lsn; files++)
		next = must_write(&h, next, h.last_lsn, 40000).last_lsn + 1;
	CU_ASSERT(files > 3);
	for (lsn = 3; lsn <= h.last_lsn; lsn++) {
		if (h.at[lsn].pos.lsn == 0) /* the first of the two records of a step */
			continue;
		UNIT_OK(replay_to(&h, REPLAY_TO_LSN, lsn, 0, &s, &em), &em);
		CU_ASSERT_EQUAL(s.pos.lsn, lsn);
		CU_ASSERT_EQUAL(s.record_checksum, h.at[lsn].record_checksum);
		check_file(&h, lsn);
		restore_copy(&h);
	}
	UNIT_OK(replay_to(&h, REPLAY_TO_END, 0, 0, &s, &em), &em);
	check_file(&h, h.last_lsn);
	restore_copy(&h);
	CU_ASSERT_EQUAL(replay_to(&h, REPLAY_TO_LSN, h.last_lsn + 1, 0, &s, &em), DB_GAP);
	restore_copy(&h);
	CU_ASSERT_EQUAL(replay_to(&h, REPLAY_TO_LSN, 2, 0, &s, &em), DB_INVALID);
	restore_copy(&h);
	history_free(&h);
}

static void test_time_stops_before_the_first_later_record(void)
{
	struct history h;
	struct replay_state s;
	struct errmsg em = {0};
	uint64_t middle;

	history_make(&h);
	must_write(&h, 4, h.last_lsn, UINT64_MAX);
	for (middle = 10; h.at[middle].pos.lsn == 0 || h.at[middle + 1].pos.lsn == 0; middle++)
		;
	if (h.at[middle].time_us < h.at[middle + 1].time_us) {
		UNIT_OK(replay_to(&h, REPLAY_TO_TIME, 0, h.at[middle + 1].time_us - 1, &s, &em), &em);
		CU_ASSERT_EQUAL(s.pos.lsn, middle);
		check_file(&h, middle);
		restore_copy(&h);
	}
	CU_ASSERT_EQUAL(replay_to(&h, REPLAY_TO_TIME, 0, h.at[h.last_lsn].time_us, &s, &em), DB_GAP);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "may be missing"));
	restore_copy(&h);
	CU_ASSERT_EQUAL(replay_to(&h, REPLAY_TO_TIME, 0, h.at[3].time_us - 1, &s, &em), DB_INVALID);
	restore_copy(&h);
	h.at[3].time_us = 0;
	CU_ASSERT_EQUAL(replay_to(&h, REPLAY_TO_TIME, 0, UINT64_MAX, &s, &em), DB_INVALID);
	restore_copy(&h);
	history_free(&h);
}

/* A record before, and one behind the time in which the clock was wrong are found by their times, in one file or in
 * many. */
static void check_times(time_t offset_s, uint64_t each, bool in_bucket)
{
	static const uint64_t wanted[] = {6, STEPS - 3};
	struct history h;
	struct replay_state s;
	struct errmsg em = {0};
	uint64_t lsn;
	size_t i;

	history_make_off(&h, offset_s);
	target_open(&h, in_bucket);
	target_put(&h, &h, 1, 4, h.last_lsn, each);
	for (i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++) {
		for (lsn = wanted[i]; h.at[lsn].pos.lsn == 0 || h.at[lsn + 1].pos.lsn == 0; lsn++)
			;
		CU_ASSERT_FATAL(h.at[lsn].time_us < h.at[lsn + 1].time_us);
		UNIT_OK(replay_to(&h, REPLAY_TO_TIME, 0, h.at[lsn].time_us, &s, &em), &em);
		CU_ASSERT_EQUAL(s.pos.lsn, lsn);
		check_file(&h, lsn);
		restore_copy(&h);
	}
	history_free(&h);
}

static void test_a_time_is_found_though_the_clock_was_wrong_for_a_while(void)
{
	for (int in_bucket = 0; in_bucket < 2; in_bucket++) {
		check_times(YEAR_S, STEPS, in_bucket);
		check_times(YEAR_S, 2, in_bucket);
		check_times(-YEAR_S, STEPS, in_bucket);
		check_times(-YEAR_S, 2, in_bucket);
	}
}

static void test_record_times_go_back_only_when_the_clock_had_run_ahead(void)
{
	const uint64_t s = 1000000, day = 86400 * s;
	struct record_clock c = {0};

	record_clock_note(&c, 0, 100 * day, 1 * s);
	record_clock_note(&c, 100 * day, 101 * day, 1 * s + day); /* nobody wrote for a day */
	CU_ASSERT_EQUAL(record_clock_next(&c, 101 * day, 100 * day + s, 2 * s + day), 101 * day); /* it fell behind */
	CU_ASSERT_EQUAL(record_clock_next(&c, 101 * day, 101 * day + s, 3 * s + day), 101 * day + s);
	record_clock_note(&c, 101 * day, 466 * day, 4 * s + day); /* a leap */
	record_clock_note(&c, 466 * day, 466 * day + 5 * s, 9 * s + day);
	CU_ASSERT_EQUAL(record_clock_next(&c, 466 * day + 5 * s, 100 * day, 10 * s + day), 466 * day + 5 * s);
	CU_ASSERT_EQUAL(record_clock_next(&c, 466 * day + 5 * s, 101 * day + 9 * s, 10 * s + day), 101 * day + 9 * s);
	record_clock_note(&c, 466 * day + 5 * s, 101 * day + 9 * s, 10 * s + day);
	/* Behind, and for how long: in the end the clock is believed. */
	CU_ASSERT_EQUAL(record_clock_next(&c, 101 * day + 9 * s, 50 * day, 11 * s + day), 101 * day + 9 * s);
	CU_ASSERT_EQUAL(record_clock_next(&c, 101 * day + 9 * s, 50 * day + 599 * s, 610 * s + day), 101 * day + 9 * s);
	CU_ASSERT_EQUAL(record_clock_next(&c, 101 * day + 9 * s, 50 * day + 600 * s, 611 * s + day),
			50 * day + 600 * s);
}

static void test_overlapping_files_are_one_history(void)
{
	struct history h;
	struct replay_state s;
	struct errmsg em = {0};

	history_make(&h);
	must_write(&h, 2, 9, UINT64_MAX); /* begins before the copy */
	must_write(&h, 5, 12, UINT64_MAX);
	must_write(&h, 7, 8, UINT64_MAX);
	must_write(&h, 11, h.last_lsn, UINT64_MAX);
	UNIT_OK(replay_to(&h, REPLAY_TO_LSN, h.last_lsn, 0, &s, &em), &em);
	check_file(&h, h.last_lsn);
	restore_copy(&h);
	history_free(&h);
}

static void test_holes_and_other_histories_are_errors(void)
{
	struct history h;
	struct replay_state s;
	struct errmsg em = {0};
	struct archive_entry entry;

	history_make(&h);
	must_write(&h, 4, 8, UINT64_MAX);
	entry = must_write(&h, 9, 14, UINT64_MAX);
	must_write(&h, 15, h.last_lsn, UINT64_MAX);
	UNIT_OK(archive_supersede(h.archive, &entry, &em), &em);
	CU_ASSERT_EQUAL(replay_to(&h, REPLAY_TO_END, 0, 0, &s, &em), DB_GAP);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "lacks the records 9 to 14"));
	restore_copy(&h);
	h.at[3].record_checksum ^= 1;
	CU_ASSERT_EQUAL(replay_to(&h, REPLAY_TO_END, 0, 0, &s, &em), DB_INVALID);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "does not belong to this database"));
	restore_copy(&h);
	h.at[3].record_checksum ^= 1;
	h.at[3].db_checksum ^= 1; /* the right history, another database */
	CU_ASSERT_EQUAL(replay_to(&h, REPLAY_TO_END, 0, 0, &s, &em), DB_CORRUPT);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "record 4"));
	restore_copy(&h);
	history_free(&h);
}

/* Every bit matters: no damage to a file lets it pass. */
static void test_no_damaged_byte_is_replayed(void)
{
	struct history h;
	struct replay_state s;
	struct archive_entry entry;
	struct errmsg em = {0};
	char path[UNIT_PATH_MAX + ARCHIVE_NAME_MAX], name[ARCHIVE_NAME_MAX];
	struct stat st;
	uint8_t byte;
	off_t at;
	int fd;

	history_make(&h);
	entry = must_write(&h, 4, 7, UINT64_MAX);
	archive_name(entry.first_lsn, entry.last_lsn, name);
	snprintf(path, sizeof(path), "%s/%s", h.archive, name);
	fd = open(path, O_RDWR);
	CU_ASSERT_FATAL(fd >= 0 && fstat(fd, &st) == 0);
	for (at = 0; at < st.st_size; at += at < 300 ? 1 : 997) {
		CU_ASSERT_EQUAL(pread(fd, &byte, 1, at), 1);
		byte ^= 4;
		CU_ASSERT_EQUAL(pwrite(fd, &byte, 1, at), 1);
		em.text[0] = '\0';
		CU_ASSERT_NOT_EQUAL(replay_to(&h, REPLAY_TO_END, 0, 0, &s, &em), DB_OK);
		CU_ASSERT_PTR_NOT_NULL(strstr(em.text, name));
		restore_copy(&h);
		byte ^= 4;
		CU_ASSERT_EQUAL(pwrite(fd, &byte, 1, at), 1);
	}
	for (at = 0; at < st.st_size; at += 1009) {
		CU_ASSERT_EQUAL(ftruncate(fd, st.st_size - 1 - at), 0);
		CU_ASSERT_EQUAL(replay_to(&h, REPLAY_TO_END, 0, 0, &s, &em), DB_CORRUPT);
		restore_copy(&h);
	}
	close(fd);
	history_free(&h);
}

static void test_writing_leaves_the_log_free_and_no_half_file(void)
{
	struct history h;
	struct archive_entry entry;
	struct wal_cursor *cursor = NULL;
	struct errmsg em = {0};
	struct archive_list list;

	history_make(&h);
	UNIT_OK(wal_cursor_create(&cursor, store_wal(h.f.s), h.last_lsn + 1, &em), &em);
	CU_ASSERT_EQUAL(wal_cursor_held_lsn(cursor), UINT64_MAX);
	CU_ASSERT_EQUAL(archive_write(h.archive, "node1", cluster_id, cursor, h.last_lsn + 1, UINT64_MAX, &entry, &em),
			DB_NOTFOUND);
	wal_cursor_free(cursor);
	UNIT_OK(wal_cursor_create(&cursor, store_wal(h.f.s), 4, &em), &em);
	CU_ASSERT_EQUAL(archive_write("/nonexistent", "node1", cluster_id, cursor, 9, UINT64_MAX, &entry, &em),
			DB_NOTFOUND);
	wal_cursor_free(cursor);
	UNIT_OK(archive_list_read(&list, h.archive, &em), &em);
	CU_ASSERT_EQUAL(list.count, 0);
	archive_list_fini(&list);
	history_free(&h);
}

/* ---- targets */

/* Replays onto a fresh copy. If the result is an error, its message must contain part. */
static void expect_replay(struct history *h, struct replay_goal goal, enum db_err result, uint64_t lsn,
			  const char *part)
{
	struct replay_state s;
	struct errmsg em = {0};

	UNIT_EQ(replay_to(h, goal.until, goal.lsn, goal.time_us, &s, &em), result);
	UNIT_CONTAINS(em.text, part);
	UNIT_EQ(s.pos.lsn, lsn);
	if (result == DB_OK)
		check_file(h, lsn);
	restore_copy(h);
}

#define TO_END     ((struct replay_goal){.until = REPLAY_TO_END})
#define TO_LSN(n)  ((struct replay_goal){.until = REPLAY_TO_LSN, .lsn = (n)})
#define TO_TIME(t) ((struct replay_goal){.until = REPLAY_TO_TIME, .time_us = (t)})

#define CONFLICT UINT64_MAX

static uint64_t search(struct archive_search s)
{
	struct archive_end end;
	struct errmsg em = {0};

	if (archive_end_find(&s, &end, &em) == DB_OK)
		return end.lsn;
	UNIT_CONTAINS(em.text, "another history");
	return CONFLICT;
}

/* As after an "async" failover. */
static uint64_t find_end(struct history *h, struct history *master, uint64_t term, uint64_t expected_lsn)
{
	return search((struct archive_search){&h->target, master->f.s, term, expected_lsn, {term, 0}, 0});
}

static void insert(struct history *h, unsigned count)
{
	while (count-- > 0) {
		step(h, 0);
		h->at[h->last_lsn] = look(h);
	}
}

/* Two histories that share the records up to LSN 8. h goes on to LSN 14 in new_term, and other to LSN 20 in term 1. */
static void histories_make(struct history *h, struct history *other, uint64_t new_term, bool in_bucket)
{
	char command[3 * UNIT_PATH_MAX];

	memset(h, 0, sizeof(*h));
	fixture_new(&h->f);
	store_set_term(h->f.s, 1);
	unit_tmpdir(h->archive);
	snprintf(h->copy, sizeof(h->copy), "%s/copy.db", h->archive);
	SQL(h->f.w, "create table t(id integer primary key, v)");
	insert(h, 2);
	take_copy(h);
	insert(h, 5);
	fixture_close(&h->f);
	*other = *h;
	unit_tmpdir(other->f.dir);
	snprintf(command, sizeof(command), "cp -R '%s/.' '%s'", h->f.dir, other->f.dir);
	CU_ASSERT_FATAL(system(command) == 0);
	fixture_open(&h->f);
	fixture_open(&other->f);
	store_set_term(h->f.s, new_term);
	insert(h, 6);
	insert(other, 12);
	target_open(h, in_bucket);
}

UNIT_TEST(both_targets_list_find_their_end_and_replay_alike)
{
	for (int in_bucket = 0; in_bucket < 2; in_bucket++) {
		struct history h, old;
		struct archive_list list;
		struct errmsg em = {0};

		histories_make(&h, &old, 2, in_bucket);
		UNIT_EQ(find_end(&h, &old, 1, 20), 0);
		target_put(&h, &old, 1, 1, 18, 3);
		UNIT_OK(archive_target_list(&h.target, 12, &list, &em), &em);
		CU_ASSERT_FATAL(list.count == 2 && list.entries[0].first_lsn == 13);
		UNIT_OK(archive_target_get(&h.target, &list.entries[0], &em), &em);
		CU_ASSERT(list.entries[0].term == 1 && list.entries[0].checksum == old.at[15].record_checksum);
		archive_list_fini(&list);
		UNIT_EQ(search((struct archive_search){&h.target, h.f.s, 9, 14, {1, 17}, 0}), CONFLICT);
		UNIT_EQ(find_end(&h, &old, 1, 100000), 18);

		UNIT_EQ(find_end(&h, &h, 2, 14), 6); /* a failover has discarded the records after LSN 8 */
		target_put(&h, &h, 2, 7, 14, 5);
		UNIT_EQ(search((struct archive_search){&h.target, h.f.s, 3, 14, {0, 0}, 0}), 14);
		for (uint64_t lsn = 3; lsn <= 14; lsn++)
			expect_replay(&h, TO_LSN(lsn), DB_OK, lsn, "");
		expect_replay(&h, TO_END, DB_OK, 14, "");
		expect_replay(&h, TO_LSN(15), DB_GAP, 14, "ends at LSN 14");
		expect_replay(&h, TO_LSN(2), DB_INVALID, 3, "later than LSN 2");
		expect_replay(&h, TO_TIME(h.at[3].time_us), DB_OK, 3, "");
		expect_replay(&h, TO_TIME(h.at[3].time_us - 1), DB_INVALID, 3, "later time");
		expect_replay(&h, TO_TIME(h.at[14].time_us), DB_GAP, 14, "may be missing");
		history_free(&h);
		history_free(&old);
	}
}

UNIT_TEST(a_higher_term_overrides_the_late_objects_of_a_deposed_master)
{
	struct history h, old;

	histories_make(&h, &old, 2, true);
	target_put(&h, &old, 1, 1, 6, 6);
	target_put(&h, &h, 2, 7, 14, 4);
	target_put(&h, &old, 1, 2, 17, 16);
	target_put(&h, &old, 1, 19, 20, 2);
	expect_replay(&h, TO_END, DB_OK, 14, "");
	UNIT_EQ(find_end(&h, &old, 1, 20), CONFLICT);
	/* If the old history wins a later election, it must override the objects of term 2. */
	UNIT_EQ(find_end(&h, &old, 3, 1), 6);
	target_put(&h, &old, 3, 7, 8, 2);
	target_put(&h, &old, 3, 9, 20, 12);
	memcpy(h.at, old.at, sizeof(h.at));
	expect_replay(&h, TO_END, DB_OK, 20, "");
	history_free(&h);
	history_free(&old);
}

UNIT_TEST(an_object_of_a_lower_term_counts_only_if_it_continues_the_checksums)
{
	struct history h, old;

	histories_make(&h, &old, 1, true);
	target_put(&h, &h, 5, 1, 10, 10);
	target_put(&h, &h, 4, 9, 12, 4);
	target_put(&h, &old, 3, 11, 20, 5);
	expect_replay(&h, TO_END, DB_OK, 12, "");
	target_put(&h, &old, 6, 13, 14, 2);
	expect_replay(&h, TO_END, DB_DIVERGED, 12, "does not continue LSN 12");
	history_free(&h);
	history_free(&old);
}

UNIT_TEST(two_histories_in_one_term_stop_the_archiver_and_the_replay)
{
	struct history h, copy;

	histories_make(&h, &copy, 1, true);
	target_put(&h, &h, 1, 1, 8, 4);
	target_put(&h, &copy, 1, 9, 11, 3);
	target_put(&h, &h, 1, 9, 14, 6);
	UNIT_EQ(find_end(&h, &h, 1, 14), CONFLICT);
	expect_replay(&h, TO_LSN(8), DB_OK, 8, "");
	expect_replay(&h, TO_TIME(h.at[7].time_us), DB_OK, 7, "");
	expect_replay(&h, TO_LSN(9), DB_DIVERGED, 8, memory_bucket.objects[2].name);
	expect_replay(&h, TO_END, DB_DIVERGED, 8, "forks after LSN 8");
	history_free(&h);
	history_free(&copy);
}

UNIT_TEST(a_bad_or_missing_object_is_named_if_the_goal_needs_it)
{
	struct memory_object *second = &memory_bucket.objects[1], *third = &memory_bucket.objects[2];
	struct history h, other;
	struct buf kept;

	histories_make(&h, &other, 1, true);
	target_put(&h, &h, 1, 1, 14, 5);
	second->bytes.data[second->bytes.len - 6] ^= 4;
	expect_replay(&h, TO_END, DB_CORRUPT, 5, second->name);
	expect_replay(&h, TO_LSN(5), DB_OK, 5, "");
	expect_replay(&h, TO_TIME(h.at[4].time_us), DB_OK, 4, "");
	second->bytes.data[second->bytes.len - 6] ^= 4;
	second->bytes.len--;
	expect_replay(&h, TO_END, DB_CORRUPT, 5, "truncated");
	kept = second->bytes;
	second->bytes = third->bytes;
	third->bytes = kept;
	third->bytes.len++;
	expect_replay(&h, TO_END, DB_CORRUPT, 5, second->name);
	strcpy(second->name, "something else");
	expect_replay(&h, TO_END, DB_GAP, 5, "log/00000000000000000010-00000000000000000006-*");
	expect_replay(&h, TO_LSN(7), DB_GAP, 5, "lacks the records 6 to 10");
	expect_replay(&h, TO_TIME(h.at[7].time_us), DB_GAP, 5, "hole");
	history_free(&h);
	history_free(&other);
}

UNIT_TEST(many_objects_replay_from_the_empty_database_and_few_are_listed_to_find_the_end)
{
	static const struct object_keys no_keys;
	struct history h;
	struct errmsg em = {0};
	struct replay_state s = {0};

	history_make(&h);
	while (h.last_lsn < 200)
		step(&h, 0);
	target_open(&h, true);
	target_put(&h, &h, 1, 1, 200, 1);
	memory_bucket.listed = 0;
	UNIT_EQ(find_end(&h, &h, 2, 199), 200);
	UNIT_LT(memory_bucket.listed, 20);
	s.fd = open(h.copy, O_RDWR | O_TRUNC);
	UNIT_OK(bucket_replay(&s, &(struct bucket_log){&memory_bucket, &no_keys, cluster_id, h.archive}, &TO_END, &em),
		&em);
	CU_ASSERT(s.pos.lsn == 200 && s.db_checksum == look(&h).db_checksum);
	close(s.fd);
	history_free(&h);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"header has its layout and shows any damage", test_header_has_its_layout_and_shows_any_damage},
	    {"only archive files have names that are understood",
	     test_only_archive_files_have_names_that_are_understood},
	    {"list finds what reaches furthest and what comes next",
	     test_list_finds_what_reaches_furthest_and_what_comes_next},
	    {"every LSN is reached exactly", test_every_lsn_is_reached_exactly},
	    {"time stops before the first later record", test_time_stops_before_the_first_later_record},
	    {"a time is found though the clock was wrong for a while",
	     test_a_time_is_found_though_the_clock_was_wrong_for_a_while},
	    {"record times go back only when the clock had run ahead",
	     test_record_times_go_back_only_when_the_clock_had_run_ahead},
	    {"overlapping files are one history", test_overlapping_files_are_one_history},
	    {"holes and other histories are errors", test_holes_and_other_histories_are_errors},
	    {"no damaged byte is replayed", test_no_damaged_byte_is_replayed},
	    {"writing leaves the log free and no half file", test_writing_leaves_the_log_free_and_no_half_file},
	    {NULL, NULL},
	};
	struct errmsg em = {0};

	if (store_init_sqlite(&em) != DB_OK)
		return 1;
	return unit_run("archive", tests);
}
