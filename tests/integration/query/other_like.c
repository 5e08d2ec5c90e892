/* other_like.c - an extension whose LIKE without ESCAPE also takes é for É. */
#include <sqlite3ext.h>
#include <string.h>

SQLITE_EXTENSION_INIT1

static void like(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const char *pattern = (const char *)sqlite3_value_text(argv[0]);
	const char *text = (const char *)sqlite3_value_text(argv[1]);

	(void)argc;
	if (pattern != NULL && text != NULL)
		sqlite3_result_int(context, sqlite3_strlike(pattern, text, 0) == 0 ||
						(strcmp(pattern, "é") == 0 && strcmp(text, "É") == 0));
}

int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
	(void)error;
	SQLITE_EXTENSION_INIT2(api);
	return sqlite3_create_function(db, "like", 2, SQLITE_UTF8 | SQLITE_DETERMINISTIC, NULL, like, NULL, NULL);
}
