/* test_commit_mark.c - the mark never claims more than was committed. */
#include <fcntl.h>

#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "common/wal/commit_mark.h"
#include "tests/unit/unit.h"

static uint64_t marked_lsn(const char *dir)
{
	struct wal_pos pos;

	UNIT_EQ(commit_mark_read(dir, &pos, NULL), DB_OK);
	return pos.lsn;
}

static void mark_8_and_9(char dir[UNIT_PATH_MAX])
{
	struct commit_mark *m;

	unit_tmpdir(dir);
	UNIT_EQ(marked_lsn(dir), 0);
	UNIT_EQ(commit_mark_open(&m, dir, (struct wal_pos){0}, NULL), DB_OK);
	commit_mark_raise(m, (struct wal_pos){1, 8});
	commit_mark_raise(m, (struct wal_pos){1, 9});
	commit_mark_close(m);
}

UNIT_TEST(only_a_later_term_lowers_the_lsn)
{
	char dir[UNIT_PATH_MAX];
	struct commit_mark *m;

	mark_8_and_9(dir);
	UNIT_EQ(commit_mark_open(&m, dir, (struct wal_pos){1, 3}, NULL), DB_OK);
	commit_mark_raise(m, (struct wal_pos){1, 4});
	UNIT_EQ(commit_mark_is_ahead(m), true);
	UNIT_EQ(marked_lsn(dir), 9);
	commit_mark_raise(m, (struct wal_pos){2, 5});
	UNIT_EQ(commit_mark_is_ahead(m), false);
	UNIT_EQ(marked_lsn(dir), 5);
	commit_mark_close(m);
}

UNIT_TEST(any_damaged_byte_leaves_the_other_slot)
{
	const struct textfile_options unsynced = {.unsynced = true};
	char dir[UNIT_PATH_MAX];
	struct dirs_path path;
	struct buf file = {0};

	mark_8_and_9(dir);
	path = dirs_path("%s/committed", dir);
	UNIT_EQ(textfile_read(&file, AT_FDCWD, path.text, 100, NULL), DB_OK);
	for (size_t i = 0; i < file.len; i++) {
		file.data[i] ^= 0x40;
		UNIT_EQ(textfile_write(path.text, &file, &unsynced, NULL), DB_OK);
		UNIT_EQ(marked_lsn(dir), i < file.len / 2 ? 8 : 9);
		file.data[i] ^= 0x40;
	}
	buf_fini(&file);
}

UNIT_TEST(a_longer_log_of_an_older_term_lacks_a_marked_commit)
{
	const struct wal_pos commit = {6, 95}, longer = {5, 100};

	UNIT_EQ(known_commits_lacked_lsn((struct known_commits){.marked = commit}, longer), 95);
	UNIT_EQ(known_commits_lacked_lsn((struct known_commits){.marked = commit}, commit), 0);
	UNIT_EQ(known_commits_lacked_lsn((struct known_commits){.marked = commit}, (struct wal_pos){7, 90}), 0);
	UNIT_EQ(known_commits_lacked_lsn((struct known_commits){.reported = commit}, longer), 0);
	UNIT_EQ(known_commits_lacked_lsn((struct known_commits){.reported = commit}, (struct wal_pos){5, 94}), 95);
}
