/* volatile_functions.c - an extension for test_volatile_functions.py whose functions give a new result in each call. */
#include <sqlite3ext.h>
#include <stdatomic.h>
#include <stddef.h>

SQLITE_EXTENSION_INIT1

static atomic_int calls;

static void ticket(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc;
	sqlite3_result_text(context, sqlite3_mprintf("[%d,%d]", sqlite3_value_int(argv[0]), ++calls), -1, sqlite3_free);
	sqlite3_result_subtype(context, 'J');
}

/* The ticket for the first value of a SELECT. */
static void ticket_of(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const char *sql = (const char *)sqlite3_value_text(argv[0]);
	sqlite3_stmt *stmt = NULL;

	if (sqlite3_prepare_v2(sqlite3_context_db_handle(context), sql, -1, &stmt, NULL) == SQLITE_OK &&
	    sqlite3_step(stmt) == SQLITE_ROW)
		ticket(context, argc, &(sqlite3_value *){sqlite3_column_value(stmt, 0)});
	else
		sqlite3_result_error(context, "no value", -1);
	sqlite3_finalize(stmt);
}

static void zeros(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc, (void)argv;
	sqlite3_result_null(context);
	sqlite3_result_zeroblob(context, ++calls);
}

int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
	const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS;

	(void)error;
	SQLITE_EXTENSION_INIT2(api);
	return sqlite3_create_function(db, "Ticket", 1, flags, NULL, ticket, NULL, NULL) ||
	       sqlite3_create_function_v2(db, "ticket_of", 1, flags, NULL, ticket_of, NULL, NULL, NULL) ||
	       sqlite3_create_function(db, "zeros", 0, flags, NULL, zeros, NULL, NULL);
}
