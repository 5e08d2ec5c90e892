/* table_function.c - see table_function.h. A plan's number has a bit for each column whose value xFilter gets. */
#include "engine/query/functions/table_function.h"

#include <stdlib.h>
#include <string.h>

#include "common/sql/cursor.h"
#include "common/sql/lexer.h"
#include "common/sql/vtab.h"

#define MARK "/* table function */ "

/* More than a lookup for each estimated row, but not so much that the planner's sums lose the other tables' costs. */
#define SCAN_COST 10000

struct installed {
	const struct table_function *f;
	void *arg;
};

struct table {
	sqlite3_vtab base;
	sqlite3 *db;
	const struct table_function *f;
	void *arg;
};

struct cursor {
	sqlite3_vtab_cursor base;
	sqlite3_stmt *rows;
	bool has_row;
};

static int table_connect(sqlite3 *db, void *aux, int, const char *const *, sqlite3_vtab **out, char **)
{
	const struct installed *installed = aux;
	char sql[512];
	int rc;

	sqlite3_snprintf(sizeof(sql), sql, "CREATE TABLE x%s", installed->f->columns);
	if ((rc = vtab_connect(db, sql, sizeof(struct table), out)) == SQLITE_OK)
		*(struct table *)*out = (struct table){.db = db, .f = installed->f, .arg = installed->arg};
	return rc;
}

static int table_best_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
	const struct table_function *f = ((struct table *)table)->f;
	unsigned given = 0, wanted = 0;

	for (int column = 0; column < TABLE_FUNCTION_COLUMNS_MAX; column++) {
		unsigned bit = (1u << column) & (f->arguments | f->keys);

		for (int i = 0; i < info->nConstraint && bit != 0 && (given & bit) == 0; i++) {
			if (info->aConstraint[i].iColumn != column ||
			    info->aConstraint[i].op != SQLITE_INDEX_CONSTRAINT_EQ)
				continue;
			if ((bit & f->keys) != 0 && !sql_name_is_any(sqlite3_vtab_collation(info, i), "BINARY NOCASE"))
				continue; /* A lookup would miss rows. */
			wanted |= bit;
			if (!info->aConstraint[i].usable)
				continue;
			given |= bit;
			info->aConstraintUsage[i].argvIndex = __builtin_popcount(given);
			info->aConstraintUsage[i].omit = (bit & f->arguments) != 0;
		}
	}
	info->idxNum = (int)given;
	info->estimatedRows = (given & f->keys) != 0 ? 2 : 100;
	info->estimatedCost = (given & f->keys) != 0 ? 50 : 100;
	if (f->keys & TABLE_FUNCTION_SCANS) {
		info->estimatedCost = SCAN_COST;
		info->idxStr = (char *)f->name;
	}
	return (wanted & ~given & f->arguments) != 0 ? SQLITE_CONSTRAINT : SQLITE_OK;
}

static int cursor_open(sqlite3_vtab *, sqlite3_vtab_cursor **out)
{
	return vtab_open(sizeof(struct cursor), out);
}

static int cursor_close(sqlite3_vtab_cursor *cursor)
{
	sqlite3_finalize(((struct cursor *)cursor)->rows); /* returns an old step's error */
	free(cursor);
	return SQLITE_OK;
}

/* message NULL: that of the connection. */
static int fail(sqlite3_vtab_cursor *cursor, int rc, char *message)
{
	struct table *t = (struct table *)cursor->pVtab;

	sqlite3_free(t->base.zErrMsg);
	t->base.zErrMsg = message != NULL ? message : sqlite3_mprintf("%s", sqlite3_errmsg(t->db));
	return rc;
}

static int cursor_next(sqlite3_vtab_cursor *cursor)
{
	struct cursor *c = (struct cursor *)cursor;
	int rc = sqlite3_step(c->rows);

	c->has_row = rc == SQLITE_ROW;
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : fail(cursor, rc, NULL);
}

/* In a loop of a join the SELECT is prepared once. */
static int prepare(struct cursor *c, sqlite3_value *const *values)
{
	const struct table *t = (struct table *)c->base.pVtab;
	sqlite3_str *select = sqlite3_str_new(NULL);
	char *message;
	int rc = SQLITE_ERROR;

	sqlite3_reset(c->rows);
	sqlite3_str_appendf(select, MARK "%s", t->f->select);
	message = t->f->complete != NULL ? t->f->complete(t->arg, t->db, values, select) : NULL;
	if (message == NULL)
		rc = sql_prepare(t->db, &c->rows, sqlite3_str_finish(select));
	else
		sqlite3_free(sqlite3_str_finish(select));
	return rc == SQLITE_OK ? rc : fail(&c->base, rc, message);
}

static int cursor_filter(sqlite3_vtab_cursor *cursor, int given, const char *, int, sqlite3_value **argv)
{
	sqlite3_value *values[TABLE_FUNCTION_COLUMNS_MAX];
	struct cursor *c = (struct cursor *)cursor;
	int rc;

	for (int i = 0; i < TABLE_FUNCTION_COLUMNS_MAX; i++)
		values[i] = (given >> i & 1) != 0 ? *argv++ : NULL;
	rc = prepare(c, values);
	for (int i = 0; rc == SQLITE_OK && i < sqlite3_bind_parameter_count(c->rows); i++)
		rc = values[i] != NULL ? sqlite3_bind_value(c->rows, i + 1, values[i])
				       : sqlite3_bind_null(c->rows, i + 1);
	return rc == SQLITE_OK ? cursor_next(cursor) : rc;
}

static int cursor_eof(sqlite3_vtab_cursor *cursor)
{
	return !((struct cursor *)cursor)->has_row;
}

static int cursor_column(sqlite3_vtab_cursor *cursor, sqlite3_context *context, int column)
{
	sqlite3_result_value(context, sqlite3_column_value(((struct cursor *)cursor)->rows, column + 1));
	return SQLITE_OK;
}

static int cursor_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *rowid)
{
	*rowid = sqlite3_column_int64(((struct cursor *)cursor)->rows, 0);
	return SQLITE_OK;
}

bool table_function_runs(sqlite3_stmt *stmt)
{
	const char *sql = sqlite3_sql(stmt); /* NULL for an open blob */

	return sql != NULL && strncmp(sql, MARK, strlen(MARK)) == 0;
}

int table_function_install(sqlite3 *db, const struct table_function *f, void *arg)
{
	static const sqlite3_module module = {.xConnect = table_connect,
					      .xBestIndex = table_best_index,
					      .xDisconnect = vtab_disconnect,
					      .xOpen = cursor_open,
					      .xClose = cursor_close,
					      .xFilter = cursor_filter,
					      .xNext = cursor_next,
					      .xEof = cursor_eof,
					      .xColumn = cursor_column,
					      .xRowid = cursor_rowid};
	struct installed *installed = malloc(sizeof(*installed));

	if (installed == NULL)
		return SQLITE_NOMEM;
	*installed = (struct installed){f, arg};
	return sqlite3_create_module_v2(db, f->name, &module, installed, free); /* frees it on failure too */
}
