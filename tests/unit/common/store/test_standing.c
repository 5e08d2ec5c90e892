/*
 * test_standing.c - what a node remembers about its own log, and what becomes of a store that is set aside.
 */
#include "common/store/standing.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/file/dirs.h"
#include "common/file/slotfile.h"
#include "tests/unit/unit.h"

static int exchange_errno; /* 0: the file system can exchange two directories in one step */

/* In place of libc's. */
int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
	if (flags != 0 && exchange_errno != 0) {
		errno = exchange_errno;
		return -1;
	}
	return (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, flags);
}

struct place {
	char top[64];
	char dir[128];
};

static void place_make(struct place *p)
{
	snprintf(p->top, sizeof(p->top), "/tmp/grizzly-unit-XXXXXX");
	CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(p->top));
	snprintf(p->dir, sizeof(p->dir), "%s/node2", p->top);
}

static void place_remove(const struct place *p)
{
	struct errmsg em = {0};

	UNIT_OK(dirs_remove(p->top, &em), &em);
}

static void put(const struct place *p, const char *name, const char *text)
{
	char path[256];
	FILE *f;

	snprintf(path, sizeof(path), "%s%s", p->dir, name);
	f = fopen(path, "w");
	CU_ASSERT_PTR_NOT_NULL_FATAL(f);
	fputs(text, f);
	fclose(f);
}

/* The first bytes of a file; "-" when there is none. */
static const char *look(const struct place *p, const char *name)
{
	static char text[64];
	char path[256];
	FILE *f;

	snprintf(path, sizeof(path), "%s%s", p->dir, name);
	f = fopen(path, "r");
	if (f == NULL)
		return "-";
	text[fread(text, 1, sizeof(text) - 1, f)] = '\0';
	fclose(f);
	return text;
}

static enum standing read_it(const struct place *p)
{
	struct errmsg em = {0};
	enum standing standing = STANDING_NEW;

	UNIT_OK(standing_read(p->dir, &standing, &em), &em);
	return standing;
}

static void test_what_was_written_is_read(void)
{
	static const enum standing all[] = {STANDING_WHOLE, STANDING_REBUILD, STANDING_WRONG, STANDING_WHOLE};
	struct errmsg em = {0};
	struct place p;
	size_t i;

	place_make(&p);
	CU_ASSERT_EQUAL(read_it(&p), STANDING_NEW);
	for (i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		UNIT_OK(standing_write(p.dir, all[i], &em), &em);
		CU_ASSERT_EQUAL(read_it(&p), all[i]);
	}
	CU_ASSERT_STRING_EQUAL(look(&p, ".state.new"), "-");
	place_remove(&p);
}

static void test_a_file_without_sense_does_not_count_as_whole(void)
{
	static const char *const texts[] = {"", "whol", "whole", "whole\nand more", "WHOLE\n", "\n"};
	struct place p;
	size_t i;

	place_make(&p);
	for (i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		put(&p, ".state", texts[i]);
		CU_ASSERT_EQUAL(read_it(&p), STANDING_REBUILD);
	}
	place_remove(&p);
}

static void test_a_store_that_lost_its_meta_is_told_from_an_empty_place(void)
{
	struct errmsg em = {0};
	struct slotfile meta;
	struct place p;
	char path[256];
	size_t len;

	place_make(&p);
	CU_ASSERT_EQUAL(standing_look(p.dir), STANDING_STORE_NONE);
	mkdir(p.dir, 0700);
	snprintf(path, sizeof(path), "%s/wal", p.dir);
	mkdir(path, 0700);
	put(&p, "/main.db", "");
	put(&p, "/term", "promise");
	CU_ASSERT_EQUAL(standing_look(p.dir), STANDING_STORE_NONE);
	put(&p, "/wal/1.wal", "records");
	CU_ASSERT_EQUAL(standing_look(p.dir), STANDING_STORE_NO_META);
	put(&p, "/store.meta", "");
	CU_ASSERT_EQUAL(standing_look(p.dir), STANDING_STORE_NO_META);
	put(&p, "/store.meta", "GzS1"); /* cut short */
	CU_ASSERT_EQUAL(standing_look(p.dir), STANDING_STORE_NO_META);
	UNIT_OK(slotfile_open(&meta, dirs_path("%s/store.meta", p.dir).text, NULL, 0, &len, &em), &em);
	UNIT_OK(slotfile_write(&meta, "meta", 4, &em), &em);
	slotfile_close(&meta);
	CU_ASSERT_EQUAL(standing_look(p.dir), STANDING_STORE_THERE);
	place_remove(&p);
}

static void test_a_store_set_aside_is_kept_and_leaves_the_promise(void)
{
	struct errmsg em = {0};
	struct place p;

	place_make(&p);
	mkdir(p.dir, 0700);
	put(&p, "/main.db", "first");
	put(&p, "/term", "promise");
	UNIT_OK(standing_set_aside(p.dir, &em), &em);
	CU_ASSERT_STRING_EQUAL(look(&p, "/main.db"), "-");
	CU_ASSERT_STRING_EQUAL(look(&p, "/term"), "promise");
	CU_ASSERT_STRING_EQUAL(look(&p, ".damaged/main.db"), "first");
	put(&p, "/main.db", "third");
	UNIT_OK(standing_set_aside(p.dir, &em), &em);
	CU_ASSERT_STRING_EQUAL(look(&p, ".damaged/main.db"), "third");
	place_remove(&p);
}

static void test_a_promise_that_is_not_there_is_no_obstacle(void)
{
	struct errmsg em = {0};
	struct place p;

	place_make(&p);
	mkdir(p.dir, 0700);
	put(&p, "/main.db", "first");
	UNIT_OK(standing_set_aside(p.dir, &em), &em);
	CU_ASSERT_STRING_EQUAL(look(&p, "/term"), "-");
	CU_ASSERT_STRING_EQUAL(look(&p, ".damaged/main.db"), "first");
	place_remove(&p);
}

static void make_pair(const struct place *p)
{
	char path[256];

	snprintf(path, sizeof(path), "%s.incoming", p->dir);
	CU_ASSERT_FATAL(mkdir(p->dir, 0700) == 0 && mkdir(path, 0700) == 0);
	put(p, "/f", "old");
	put(p, ".incoming/f", "new");
}

static void move(const struct place *p, const char *from, const char *to)
{
	char a[256], b[256];

	snprintf(a, sizeof(a), "%s%s", p->dir, from);
	snprintf(b, sizeof(b), "%s%s", p->dir, to);
	CU_ASSERT_EQUAL(rename(a, b), 0);
}

static void test_directories_are_exchanged_where_the_file_system_cannot(void)
{
	static const int errors[] = {0, EINVAL, ENOSYS, EOPNOTSUPP};
	char incoming[256];
	struct errmsg em = {0};
	struct place p;
	size_t i;

	for (i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		place_make(&p);
		make_pair(&p);
		snprintf(incoming, sizeof(incoming), "%s.incoming", p.dir);
		exchange_errno = errors[i];
		UNIT_OK(dirs_exchange(incoming, p.dir, &em), &em);
		CU_ASSERT_STRING_EQUAL(look(&p, "/f"), "new");
		CU_ASSERT_STRING_EQUAL(look(&p, ".incoming/f"), "old");
		CU_ASSERT_STRING_EQUAL(look(&p, ".incoming.outgoing/f"), "-");
		UNIT_OK(dirs_remove(p.dir, &em), &em);
		UNIT_OK(dirs_exchange(incoming, p.dir, &em), &em); /* nothing was there */
		CU_ASSERT_STRING_EQUAL(look(&p, "/f"), "old");
		place_remove(&p);
	}
	exchange_errno = 0;
}

static void test_an_exchange_that_was_cut_short_is_ended_or_undone(void)
{
	struct errmsg em = {0};
	struct place p;

	place_make(&p);
	make_pair(&p);
	move(&p, "", ".incoming.outgoing"); /* and no further */
	UNIT_OK(standing_finish_exchange(p.dir, &em), &em);
	CU_ASSERT_STRING_EQUAL(look(&p, "/f"), "old");
	CU_ASSERT_STRING_EQUAL(look(&p, ".incoming/f"), "new");
	move(&p, "", ".damaged.outgoing");
	move(&p, ".incoming", "");
	UNIT_OK(standing_finish_exchange(p.dir, &em), &em);
	CU_ASSERT_STRING_EQUAL(look(&p, "/f"), "new");
	CU_ASSERT_STRING_EQUAL(look(&p, ".damaged/f"), "old");
	UNIT_OK(standing_finish_exchange(p.dir, &em), &em);
	CU_ASSERT_STRING_EQUAL(look(&p, "/f"), "new");
	place_remove(&p);
}

static void test_a_snapshot_that_reaches_as_far_as_the_log_did_leaves_a_store_whole(void)
{
	CU_ASSERT_EQUAL(standing_after_snapshot(STANDING_WHOLE, 10, 10), STANDING_WHOLE);
	CU_ASSERT_EQUAL(standing_after_snapshot(STANDING_WHOLE, 10, 11), STANDING_WHOLE);
	CU_ASSERT_EQUAL(standing_after_snapshot(STANDING_WHOLE, 10, 9), STANDING_REBUILD);
	CU_ASSERT_EQUAL(standing_after_snapshot(STANDING_REBUILD, 0, 9), STANDING_REBUILD);
	CU_ASSERT_EQUAL(standing_after_snapshot(STANDING_WRONG, 5, 9), STANDING_REBUILD);
	CU_ASSERT(standing_counts(STANDING_WHOLE) && standing_counts(STANDING_NEW));
	CU_ASSERT(!standing_counts(STANDING_REBUILD) && !standing_counts(STANDING_WRONG));
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"what was written is read", test_what_was_written_is_read},
	    {"a file without sense does not count as whole", test_a_file_without_sense_does_not_count_as_whole},
	    {"a store that lost its meta is told from an empty place",
	     test_a_store_that_lost_its_meta_is_told_from_an_empty_place},
	    {"a store set aside is kept and leaves the promise", test_a_store_set_aside_is_kept_and_leaves_the_promise},
	    {"a promise that is not there is no obstacle", test_a_promise_that_is_not_there_is_no_obstacle},
	    {"directories are exchanged where the file system cannot",
	     test_directories_are_exchanged_where_the_file_system_cannot},
	    {"an exchange that was cut short is ended or undone",
	     test_an_exchange_that_was_cut_short_is_ended_or_undone},
	    {"a snapshot that reaches as far as the log did leaves a store whole",
	     test_a_snapshot_that_reaches_as_far_as_the_log_did_leaves_a_store_whole},
	    {NULL, NULL},
	};

	return unit_run("standing", tests);
}
