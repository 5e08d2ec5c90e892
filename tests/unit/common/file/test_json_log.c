/* test_json_log.c - JSON logs: torn lines, rotation, and concurrent writers. */
#include "common/file/json_log.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file/textfile.h"
#include "tests/unit/unit.h"

#define SECOND_US UINT64_C(1000000)

static void append(const char *path, const char *node)
{
	struct errmsg em = {0};

	UNIT_OK(json_log_append(path, NULL, json_log_entry(node[0] * SECOND_US + 7999, node), &em), &em);
}

/* nodes has one letter for each expected entry. */
static void check_newest(const char *path, size_t count_max, uint64_t since_us, const char *nodes)
{
	struct errmsg em = {0};
	struct buf text = {0};
	struct json *entries;

	UNIT_OK(json_log_put_newest(&text, path, &(struct json_log_selection){count_max, since_us}, &em), &em);
	entries = json_parse(text.data, text.len, NULL);
	CU_ASSERT_FATAL(entries != NULL && json_count(entries) == strlen(nodes));
	for (const struct json *entry = json_first(entries); entry != NULL; entry = json_next(entry))
		UNIT_EQ(json_get_string(entry, "node")[0], *nodes++);
	json_free(entries);
	buf_fini(&text);
}

static void check_text(const char *path, const char *expected)
{
	struct errmsg em = {0};
	struct buf text = {0};

	UNIT_OK(textfile_read(&text, AT_FDCWD, path, 1000, &em), &em);
	buf_put_u8(&text, 0);
	UNIT_STR_EQ((const char *)text.data, expected);
	buf_fini(&text);
}

UNIT_TEST(a_torn_line_is_ended_and_skipped)
{
	char path[UNIT_PATH_MAX + 32];

	unit_path(path, "log");
	unit_write_file(path, "{\"time\":\"20", 11);
	append(path, "a");
	check_text(path, "{\"time\":\"20\n{\"time\":\"1970-01-01T00:01:37.007Z\",\"node\":\"a\"}\n");
	check_newest(path, 10, 0, "a");
}

UNIT_TEST(a_line_that_another_writer_is_writing_is_not_ended)
{
	char path[UNIT_PATH_MAX + 32];
	int fd;

	unit_path(path, "log");
	unit_write_file(path, "{", 1);
	fd = open(path, O_RDONLY);
	UNIT_EQ(flock(fd, LOCK_SH), 0);
	append(path, "a");
	close(fd);
	check_text(path, "{{\"time\":\"1970-01-01T00:01:37.007Z\",\"node\":\"a\"}\n");
}

UNIT_TEST(a_full_log_is_rotated_and_both_files_are_read)
{
	char path[UNIT_PATH_MAX + 32];

	unit_path(path, "log");
	check_newest(path, 10, 0, "");
	for (char node[] = "a"; node[0] <= 'g'; node[0]++) {
		if (node[0] == 'b' || node[0] == 'e') /* zeros, as after a power cut */
			UNIT_EQ(truncate(path, JSON_LOG_BYTES_MAX - 10), 0);
		append(path, node);
	}
	check_newest(path, 10, 0, "bcdefg");
	check_newest(path, 2, 0, "fg");
	check_newest(path, 10, 'd' * SECOND_US, "defg");
}

UNIT_TEST(a_kept_file_needs_no_free_descriptor_and_holds_no_lock)
{
	char path[UNIT_PATH_MAX + 32];
	struct rlimit before;
	enum db_err err;
	int fd = -1;

	unit_path(path, "log");
	UNIT_EQ(json_log_append(path, &fd, json_log_entry(SECOND_US, "a"), NULL), DB_OK);
	CU_ASSERT_EQUAL_FATAL(getrlimit(RLIMIT_NOFILE, &before), 0);
	CU_ASSERT_EQUAL_FATAL(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, before.rlim_max}), 0);
	err = json_log_append(path, &fd, json_log_entry(SECOND_US, "b"), NULL);
	CU_ASSERT_EQUAL_FATAL(setrlimit(RLIMIT_NOFILE, &before), 0);
	UNIT_EQ(err, DB_OK);
	UNIT_EQ(write(fd, "{", 1), 1); /* another writer can end this line only with the exclusive lock */
	append(path, "c");
	close(fd);
	check_newest(path, 10, 0, "abc");
}

UNIT_TEST(an_unrotated_log_keeps_growing)
{
	char path[UNIT_PATH_MAX + 32];
	struct errmsg em = {0};
	struct stat st;

	unit_path(path, "log");
	append(path, "a");
	UNIT_EQ(truncate(path, JSON_LOG_BYTES_MAX), 0);
	UNIT_OK(json_log_append_unrotated(path, ".", json_log_entry(SECOND_US, "b"), &em), &em);
	CU_ASSERT_EQUAL_FATAL(stat(path, &st), 0);
	UNIT_LT(JSON_LOG_BYTES_MAX, (size_t)st.st_size);
	check_newest(path, 10, 0, "ab");
}
