/* local_schema.c - see local_schema.h. */
#include "shell/transfer/local_schema.h"

#include <stdio.h>

bool local_schema_run(sqlite3 *db, const char *sql)
{
	sqlite3_stmt *stmt = NULL;
	bool ok = sqlite3_prepare_v2(db, sql, -1, &stmt, NULL) == SQLITE_OK && sqlite3_step(stmt) == SQLITE_DONE;

	sqlite3_finalize(stmt);
	return ok;
}

bool local_schema_lacks_function(sqlite3 *db, char name[LOCAL_SCHEMA_NAME_SIZE])
{
	int len = 0;

	return sscanf(sqlite3_errmsg(db), "no such function: %63s%n", name, &len) == 1 &&
	       sqlite3_errmsg(db)[len] == '\0';
}

static void refuse(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc;
	(void)argv;
	sqlite3_result_error(context, "the function is missing", -1);
}

bool local_schema_set_stub(sqlite3 *db, const char *name, bool is_defined)
{
	return sqlite3_create_function(db, name, -1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, NULL,
				       is_defined ? refuse : NULL, NULL, NULL) == SQLITE_OK;
}
