/* same_names.c - an extension for test_django_functions.py whose functions have the names of two of Grizzly's. */
#include <sqlite3ext.h>
#include <stddef.h>

SQLITE_EXTENSION_INIT1

static void say_whose(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc, (void)argv;
	sqlite3_result_text(context, "extension", -1, SQLITE_STATIC);
}

int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
	const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC;
	int rc;

	(void)error;
	SQLITE_EXTENSION_INIT2(api);
	rc = sqlite3_create_function(db, "MD5", 1, flags, NULL, say_whose, NULL, NULL);
	return rc == SQLITE_OK ? sqlite3_create_function(db, "lpad", -1, flags, NULL, say_whose, NULL, NULL) : rc;
}
