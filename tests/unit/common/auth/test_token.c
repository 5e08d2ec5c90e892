/*
 * test_token.c - token files: made once, private, and refused when they hold anything else than one token.
 */
#include "common/auth/token.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/unit.h"

static void a_token_is_created_once_and_kept_private(void)
{
	char path[UNIT_PATH_MAX + 32], other[UNIT_PATH_MAX + 32];
	struct errmsg em = {0};
	char first[TOKEN_SIZE], again[TOKEN_SIZE], different[TOKEN_SIZE];
	struct stat st;

	unit_path(path, "token");
	unit_path(other, "token");
	UNIT_OK(token_create(path, NULL, &em), &em);
	CU_ASSERT_TRUE(stat(path, &st) == 0 && (st.st_mode & 0777) == 0600);
	UNIT_OK(token_load(first, path, &em), &em);
	CU_ASSERT_TRUE(strlen(first) <= 48 && token_has_random_form(first, strlen(first)));
	UNIT_OK(token_create(path, "another-token-altogether", &em), &em); /* there is one: it stays */
	UNIT_OK(token_load(again, path, &em), &em);
	CU_ASSERT_STRING_EQUAL(first, again);
	UNIT_OK(token_create(other, NULL, &em), &em);
	UNIT_OK(token_load(different, other, &em), &em);
	CU_ASSERT_STRING_NOT_EQUAL(first, different);
}

static void a_preset_token_is_checked_and_written(void)
{
	char path[UNIT_PATH_MAX + 32];
	struct errmsg em = {0};
	char token[TOKEN_SIZE];

	unit_path(path, "token");
	CU_ASSERT_EQUAL(token_create(path, "short", &em), DB_INVALID);
	CU_ASSERT_EQUAL(token_create(path, "has a space in the middle", &em), DB_INVALID);
	CU_ASSERT_NOT_EQUAL(access(path, F_OK), 0);
	UNIT_OK(token_create(path, "sixteen-letters!", &em), &em);
	UNIT_OK(token_load(token, path, &em), &em);
	CU_ASSERT_STRING_EQUAL(token, "sixteen-letters!");
}

static void token_files_are_one_good_line(void)
{
	static const struct {
		const char *bytes;
		size_t len;
		enum db_err err;
	} cases[] = {
	    {"0123456789abcdef", 16, DB_OK},
	    {"0123456789abcdef\n", 17, DB_OK},
	    {"\xef\xbb\xbf"
	     "0123456789abcdef\r\n",
	     21, DB_OK},
	    {"\xff\xfe"
	     "0\0001\0002\0003\0004\0005\0006\0007\0008\0009\0a\0b\0c\0d\0e\0f\0\n\0",
	     36, DB_OK},
	    {"0123456789abcde\n", 16, DB_INVALID},
	    {"0123456789abcdef\nmore\n", 22, DB_INVALID},
	    {"0123456789 abcdef", 17, DB_INVALID},
	    {"0123456789\0abcdefgh", 19, DB_INVALID},
	    {"0123456789\xc3\xa4"
	     "bcdefg",
	     18, DB_INVALID},
	    {"", 0, DB_INVALID},
	};
	char path[UNIT_PATH_MAX + 32];
	struct errmsg em = {0};
	char longest[510];
	char token[TOKEN_SIZE];
	size_t i;

	unit_path(path, "token");
	CU_ASSERT_EQUAL(token_load(token, path, &em), DB_NOTFOUND);
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		unit_write_file(path, cases[i].bytes, cases[i].len);
		CU_ASSERT_EQUAL(token_load(token, path, &em), cases[i].err);
		CU_ASSERT_STRING_EQUAL(token, cases[i].err == DB_OK ? "0123456789abcdef" : "");
	}
	memset(longest, 't', sizeof(longest));
	unit_write_file(path, longest, 256);
	UNIT_OK(token_load(token, path, &em), &em);
	CU_ASSERT_EQUAL(strlen(token), 256);
	unit_write_file(path, longest, 257);
	CU_ASSERT_EQUAL(token_load(token, path, &em), DB_INVALID);
	CU_ASSERT_PTR_NULL(strstr(em.text, "ttt")); /* a token never shows in a message */
	longest[0] = (char)0xff;                    /* in UTF-16 they fit, in UTF-8 no more */
	longest[1] = (char)0xfe;
	unit_write_file(path, longest, sizeof(longest));
	CU_ASSERT_EQUAL(token_load(token, path, &em), DB_INVALID);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"a token is created once and kept private", a_token_is_created_once_and_kept_private},
	    {"a preset token is checked and written", a_preset_token_is_checked_and_written},
	    {"token files are one good line", token_files_are_one_good_line},
	    {NULL, NULL},
	};

	return unit_run("token", tests);
}
