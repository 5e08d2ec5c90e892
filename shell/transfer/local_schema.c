/* local_schema.c - see local_schema.h. */
#include "shell/transfer/local_schema.h"

#include <stdio.h>

#include "common/sql/cursor.h"

bool local_schema_run(sqlite3 *db, const char *sql)
{
	struct sql_cursor q = sql_open(db, "%s", sql);

	return sql_run(&q) == SQLITE_OK;
}

bool local_schema_lacks_function(sqlite3 *db, char name[LOCAL_SCHEMA_NAME_SIZE])
{
	int len = 0;

	return sscanf(sqlite3_errmsg(db), "no such function: %63s%n", name, &len) == 1 &&
	       sqlite3_errmsg(db)[len] == '\0';
}

static void refuse(sqlite3_context *context, int, sqlite3_value **)
{
	sqlite3_result_error(context, "the function is missing", -1);
}

bool local_schema_set_stub(sqlite3 *db, const char *name, bool is_defined)
{
	return sqlite3_create_function(db, name, -1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, NULL,
				       is_defined ? refuse : NULL, NULL, NULL) == SQLITE_OK;
}
