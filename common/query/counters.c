/* counters.c - see counters.h. */
#include "common/query/counters.h"

#include <stdlib.h>

#include "common/query/idempotency/receipts.h"
#include "common/sql/cursor.h"

#define MODULE RECEIPTS_PREFIX "nothing" /* so that no client may write to it */

/* ---- a table without rows that DELETE takes, in every database */

static int nothing_connect(sqlite3 *db, void *aux, int argc, const char *const *argv, sqlite3_vtab **out, char **error)
{
	int rc = sqlite3_declare_vtab(db, "CREATE TABLE x(a)");

	(void)aux;
	(void)argc;
	(void)argv;
	(void)error;
	*out = rc == SQLITE_OK ? calloc(1, sizeof(**out)) : NULL;
	return rc == SQLITE_OK && *out == NULL ? SQLITE_NOMEM : rc;
}

static int nothing_disconnect(sqlite3_vtab *table)
{
	free(table);
	return SQLITE_OK;
}

static int nothing_best_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
	(void)table;
	info->estimatedRows = 0;
	return SQLITE_OK;
}

static int nothing_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
	(void)table;
	*out = calloc(1, sizeof(**out));
	return *out != NULL ? SQLITE_OK : SQLITE_NOMEM;
}

static int nothing_close(sqlite3_vtab_cursor *cursor)
{
	free(cursor);
	return SQLITE_OK;
}

static int nothing_filter(sqlite3_vtab_cursor *cursor, int number, const char *text, int argc, sqlite3_value **argv)
{
	(void)cursor;
	(void)number;
	(void)text;
	(void)argc;
	(void)argv;
	return SQLITE_OK;
}

static int nothing_eof(sqlite3_vtab_cursor *cursor)
{
	(void)cursor;
	return 1;
}

/* The rest is there because SQLite wants it, and is never called: there are no rows. */
static int nothing_next(sqlite3_vtab_cursor *cursor)
{
	(void)cursor;
	return SQLITE_OK;
}

static int nothing_column(sqlite3_vtab_cursor *cursor, sqlite3_context *context, int column)
{
	(void)cursor;
	(void)context;
	(void)column;
	return SQLITE_OK;
}

static int nothing_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *rowid)
{
	(void)cursor;
	*rowid = 0;
	return SQLITE_OK;
}

static int nothing_update(sqlite3_vtab *table, int argc, sqlite3_value **argv, sqlite3_int64 *rowid)
{
	(void)table;
	(void)argc;
	(void)argv;
	(void)rowid;
	return SQLITE_READONLY;
}

static const sqlite3_module nothing = {
    .iVersion = 1,
    .xConnect = nothing_connect,
    .xBestIndex = nothing_best_index,
    .xDisconnect = nothing_disconnect,
    .xDestroy = nothing_disconnect,
    .xOpen = nothing_open,
    .xClose = nothing_close,
    .xFilter = nothing_filter,
    .xNext = nothing_next,
    .xEof = nothing_eof,
    .xColumn = nothing_column,
    .xRowid = nothing_rowid,
    .xUpdate = nothing_update,
};

/* ---- the functions */

static int64_t last_rowid(const struct counters *c)
{
	int64_t rowid = sqlite3_last_insert_rowid(c->db);

	return rowid != c->unset ? rowid : c->last_rowid;
}

struct counter_values counters_get(const struct counters *c)
{
	int64_t total = sqlite3_total_changes64(c->db);

	return (struct counter_values){.last_rowid = last_rowid(c),
				       .changes = total == c->set_at_total ? c->set_changes : sqlite3_changes64(c->db),
				       .total_changes = total - c->total_before,
				       .rowid_is_hidden = c->rowid_is_hidden};
}

void counters_set(struct counters *c, const struct counter_values *values)
{
	sqlite3_set_last_insert_rowid(c->db, values->last_rowid);
	c->rowid_is_hidden = values->rowid_is_hidden;
	c->set_changes = values->changes;
	c->set_at_total = sqlite3_total_changes64(c->db);
	c->total_before = c->set_at_total - values->total_changes;
}

static void changes(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc;
	(void)argv;
	sqlite3_result_int64(context, counters_get(sqlite3_user_data(context)).changes);
}

static void last_insert_rowid(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc;
	(void)argv;
	sqlite3_result_int64(context, last_rowid(sqlite3_user_data(context)));
}

static void total_changes(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc;
	(void)argv;
	sqlite3_result_int64(context, counters_get(sqlite3_user_data(context)).total_changes);
}

int counters_init(struct counters *c, sqlite3 *db)
{
	const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS;
	int rc;

	*c = (struct counters){.db = db};
	sqlite3_randomness(sizeof(c->unset), &c->unset);
	rc = sqlite3_create_function(db, "last_insert_rowid", 0, flags, c, last_insert_rowid, NULL, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_create_function(db, "total_changes", 0, flags, c, total_changes, NULL, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_create_function(db, "changes", 0, flags, c, changes, NULL, NULL);
	return rc;
}

void counters_fini(struct counters *c)
{
	sqlite3_finalize(c->change_nothing); /* returns an old step's error, already dealt with */
	c->change_nothing = NULL;
}

/* Leaves changes() at 0. */
static int change_nothing(struct counters *c)
{
	int rc = c->change_nothing == NULL ? sqlite3_create_module(c->db, MODULE, &nothing, NULL) : SQLITE_OK;
	struct sql_cursor q = sql_open_cached(c->db, &c->change_nothing, "DELETE FROM " MODULE);

	return rc == SQLITE_OK ? sql_run(&q) : rc;
}

int counters_begin_request(struct counters *c)
{
	int rc = sqlite3_changes64(c->db) != 0 ? change_nothing(c) : SQLITE_OK;

	sqlite3_set_last_insert_rowid(c->db, 0);
	c->last_rowid = 0;
	c->total_before = sqlite3_total_changes64(c->db);
	return rc;
}

void counters_begin_statement(struct counters *c)
{
	c->last_rowid = last_rowid(c);
	sqlite3_set_last_insert_rowid(c->db, c->unset);
}

int64_t counters_end_statement(struct counters *c)
{
	int64_t rowid = sqlite3_last_insert_rowid(c->db);

	c->set_at_total = -1;
	return rowid != c->unset ? rowid : 0;
}
