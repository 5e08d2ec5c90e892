/* other_nocase.c - an extension for test_online_indexes.py. Its NOCASE ignores the first byte of a text. */
#include <sqlite3ext.h>
#include <string.h>

SQLITE_EXTENSION_INIT1

static int compare(void *arg, int a_len, const void *a, int b_len, const void *b)
{
	const int len = a_len < b_len ? a_len : b_len;
	const int order = len > 1 ? memcmp((const char *)a + 1, (const char *)b + 1, (size_t)len - 1) : 0;

	(void)arg;
	return order != 0 ? order : a_len - b_len;
}

int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
	(void)error;
	SQLITE_EXTENSION_INIT2(api);
	return sqlite3_create_collation(db, "NOCASE", SQLITE_UTF8, NULL, compare);
}
