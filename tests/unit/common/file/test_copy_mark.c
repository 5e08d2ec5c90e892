/* test_copy_mark.c - which differences between the mark and its file show a copy. */
#include "common/file/copy_mark.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/file/dirs.h"
#include "tests/unit/unit.h"

/* Checks a mark without a birth time, whose inode number is off by this much. */
static enum db_err check_without_birth_time(unsigned offset)
{
	char dir[UNIT_PATH_MAX], text[64];
	struct dirs_path path;
	struct stat st;

	unit_tmpdir(dir);
	path = dirs_path("%s/" COPY_MARK_PATH, dir);
	unit_write_file(path.text, "", 0);
	UNIT_EQ(copy_mark_check(dir, NULL), DB_DIVERGED);
	UNIT_EQ(stat(path.text, &st), 0);
	snprintf(text, sizeof(text), "%llu 0.000000000\n", (unsigned long long)st.st_ino + offset);
	unit_write_file(path.text, text, strlen(text));
	return copy_mark_check(dir, NULL);
}

UNIT_TEST(a_kernel_that_begins_to_report_birth_times_makes_no_copy)
{
	UNIT_EQ(check_without_birth_time(0), DB_OK);
	UNIT_EQ(check_without_birth_time(1), DB_DIVERGED);
}
