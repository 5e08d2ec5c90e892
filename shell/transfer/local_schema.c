/* local_schema.c - see local_schema.h. */
#include "shell/transfer/local_schema.h"

#include <string.h>

#define MISSING "no such function: "

bool local_schema_run(sqlite3 *db, const char *sql)
{
	sqlite3_stmt *stmt = NULL;
	bool ok = sqlite3_prepare_v2(db, sql, -1, &stmt, NULL) == SQLITE_OK && sqlite3_step(stmt) == SQLITE_DONE;

	sqlite3_finalize(stmt);
	return ok;
}

const char *local_schema_missing_function(sqlite3 *db)
{
	const char *message = sqlite3_errmsg(db);

	return strncmp(message, MISSING, strlen(MISSING)) == 0 ? message + strlen(MISSING) : NULL;
}

static void refuse(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc;
	(void)argv;
	sqlite3_result_error(context, "a column needs a function of the server; write SQL, or take a backup", -1);
}

bool local_schema_add_stub(sqlite3 *db, const char *name)
{
	return sqlite3_create_function(db, name, -1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, NULL,
				       refuse, NULL, NULL) == SQLITE_OK;
}
