/* writing_function.c - an extension for test_resent_writes.py whose function writes in the middle of a SELECT. */
#include <sqlite3ext.h>
#include <stddef.h>

SQLITE_EXTENSION_INIT1

static void run_sql(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const char *sql = (const char *)sqlite3_value_text(argv[0]);

	(void)argc;
	sqlite3_result_int(context, sqlite3_exec(sqlite3_context_db_handle(context), sql, NULL, NULL, NULL));
}

int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
	(void)error;
	SQLITE_EXTENSION_INIT2(api);
	return sqlite3_create_function(db, "run_sql", 1, SQLITE_UTF8, NULL, run_sql, NULL, NULL);
}
