/* builtins.c - see builtins.h. */
#include "engine/query/functions/builtins.h"

#include <stddef.h>

#include "common/sql/cursor.h"

static sqlite3_stmt *prepare(struct builtins *b, const char *name, int argc)
{
	sqlite3_stmt *stmt = NULL;
	sqlite3_str *text;

	if (b->db == NULL &&
	    sqlite3_open_v2(":memory:", &b->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL) != SQLITE_OK) {
		sqlite3_close(b->db);
		b->db = NULL;
		return NULL;
	}
	text = sqlite3_str_new(NULL);
	sqlite3_str_appendf(text, "SELECT %s(?", name);
	while (--argc > 0)
		sqlite3_str_appendall(text, ",?");
	sqlite3_str_appendall(text, ")");
	sql_prepare(b->db, &stmt, sqlite3_str_finish(text)); /* fails for memory only */
	return stmt;
}

static sqlite3_stmt *find_statement(struct builtins *b, sqlite3_context *context, const char *name, int argc)
{
	sqlite3_stmt *stmt;

	for (unsigned i = 0; i < BUILTINS_KEPT; i++) {
		stmt = b->kept[i].stmt;
		if (b->kept[i].name == name && sqlite3_bind_parameter_count(stmt) == argc) {
			sqlite3_reset(stmt); /* returns an old step's error */
			return stmt;
		}
	}
	stmt = prepare(b, name, argc);
	if (stmt == NULL) {
		sqlite3_result_error_nomem(context);
		return NULL;
	}
	sqlite3_finalize(b->kept[b->next].stmt);
	b->kept[b->next].name = name;
	b->kept[b->next].stmt = stmt;
	b->next = (b->next + 1) % BUILTINS_KEPT;
	return stmt;
}

bool builtins_run(sqlite3_stmt *stmt, sqlite3_context *context, int rc)
{
	if (rc == SQLITE_OK)
		rc = sqlite3_step(stmt);
	if (rc == SQLITE_NOMEM) {
		sqlite3_result_error_nomem(context);
	} else if (rc != SQLITE_ROW) {
		sqlite3_result_error(context, sqlite3_errmsg(sqlite3_db_handle(stmt)), -1);
		sqlite3_result_error_code(context, rc);
	}
	return rc == SQLITE_ROW;
}

sqlite3_stmt *builtins_call(sqlite3_context *context, const char *name, int argc, sqlite3_value **argv)
{
	sqlite3_stmt *stmt = find_statement(sqlite3_user_data(context), context, name, argc);
	int rc = SQLITE_OK;

	if (stmt == NULL)
		return NULL;
	sqlite3_limit(sqlite3_db_handle(stmt), SQLITE_LIMIT_LENGTH,
		      sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1));
	for (int i = 0; i < argc && rc == SQLITE_OK; i++)
		rc = sqlite3_bind_value(stmt, i + 1, argv[i]);
	return builtins_run(stmt, context, rc) ? stmt : NULL;
}

void builtins_end(sqlite3_stmt *stmt)
{
	sqlite3_reset(stmt);
	sqlite3_clear_bindings(stmt);
}

void builtins_free(void *data)
{
	struct builtins *b = data;

	for (unsigned i = 0; i < BUILTINS_KEPT; i++)
		sqlite3_finalize(b->kept[i].stmt); /* returns an old step's error */
	sqlite3_close(b->db);
	sqlite3_free(b);
}
