/* other_nocase.c - an extension whose NOCASE and FOLDED also ignore the case of accented letters. */
#include <sqlite3ext.h>
#include <stddef.h>

SQLITE_EXTENSION_INIT1

static int fold(unsigned char byte)
{
	return (byte >= 'A' && byte <= 'Z') || byte >= 0x80 ? byte | 0x20 : byte;
}

static int compare(void *arg, int a_len, const void *a, int b_len, const void *b)
{
	int order = 0;

	(void)arg;
	for (int i = 0; i < a_len && i < b_len && order == 0; i++)
		order = fold(((const unsigned char *)a)[i]) - fold(((const unsigned char *)b)[i]);
	return order != 0 ? order : a_len - b_len;
}

int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
	(void)error;
	SQLITE_EXTENSION_INIT2(api);
	if (sqlite3_create_collation(db, "FOLDED", SQLITE_UTF8, NULL, compare) != SQLITE_OK)
		return SQLITE_ERROR;
	return sqlite3_create_collation(db, "NOCASE", SQLITE_UTF8, NULL, compare);
}
