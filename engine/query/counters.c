/* counters.c - see counters.h. */
#include "engine/query/counters.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/sql/cursor.h"
#include "common/sql/vtab.h"
#include "engine/query/idempotency/receipts.h"

#define MODULE RECEIPTS_PREFIX "nothing" /* so that no client may write to it */

/* Bounds the cost of counters_apply(). It is an unusual count, because it stands for all larger ones. */
#define VIRTUAL_ROWS_MAX 499

/* ---- a table in every database that stores nothing, but gives DELETE rows to count */

struct nothing_cursor {
	sqlite3_vtab_cursor base;
	int64_t rows_left;
};

static int nothing_best_index(sqlite3_vtab *, sqlite3_index_info *info)
{
	info->estimatedRows = 0;
	return SQLITE_OK;
}

static int nothing_open(sqlite3_vtab *, sqlite3_vtab_cursor **out)
{
	return vtab_open(sizeof(struct nothing_cursor), out);
}

static int nothing_close(sqlite3_vtab_cursor *cursor)
{
	free(cursor);
	return SQLITE_OK;
}

static int nothing_filter(sqlite3_vtab_cursor *cursor, int, const char *, int, sqlite3_value **)
{
	const struct counters *counters = ((struct vtab_dummy *)cursor->pVtab)->aux;

	((struct nothing_cursor *)cursor)->rows_left = counters->virtual_rows;
	return SQLITE_OK;
}

static int nothing_eof(sqlite3_vtab_cursor *cursor)
{
	return ((struct nothing_cursor *)cursor)->rows_left <= 0;
}

static int nothing_next(sqlite3_vtab_cursor *cursor)
{
	((struct nothing_cursor *)cursor)->rows_left--;
	return SQLITE_OK;
}

static int nothing_column(sqlite3_vtab_cursor *, sqlite3_context *, int)
{
	return SQLITE_OK;
}

static int nothing_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *rowid)
{
	*rowid = ((struct nothing_cursor *)cursor)->rows_left;
	return SQLITE_OK;
}

static int nothing_update(sqlite3_vtab *, int, sqlite3_value **, sqlite3_int64 *)
{
	return SQLITE_OK;
}

static const sqlite3_module nothing = {
    .iVersion = 1,
    .xConnect = vtab_connect_dummy,
    .xBestIndex = nothing_best_index,
    .xDisconnect = vtab_disconnect,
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
	int64_t total = sqlite3_total_changes64(c->db), count = sqlite3_changes64(c->db);
	bool is_set = total == c->set_at_total || (c->is_capped && count == VIRTUAL_ROWS_MAX);

	return (struct counter_values){.last_rowid = last_rowid(c),
				       .changes = is_set ? c->set_changes : count,
				       .total_changes = total - c->total_before};
}

void counters_set(struct counters *c, const struct counter_values *values)
{
	/* Restoring the values around the node's own SQL must not look like an insert of the client's statement. */
	const bool stays_unset = c->is_in_statement && values->last_rowid == c->last_rowid;

	sqlite3_set_last_insert_rowid(c->db, stays_unset ? c->unset : values->last_rowid);
	c->set_changes = values->changes;
	c->is_capped = false;
	c->set_at_total = sqlite3_total_changes64(c->db);
	c->total_before = c->set_at_total - values->total_changes;
}

void counters_restore(struct counters *c, const struct counter_values *before)
{
	if (counters_total(c) != before->total_changes)
		counters_set(c, before);
}

static void changes(sqlite3_context *context, int, sqlite3_value **)
{
	sqlite3_result_int64(context, counters_get(sqlite3_user_data(context)).changes);
}

static void last_insert_rowid(sqlite3_context *context, int, sqlite3_value **)
{
	sqlite3_result_int64(context, last_rowid(sqlite3_user_data(context)));
}

static void total_changes(sqlite3_context *context, int, sqlite3_value **)
{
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

static int change_nothing(struct counters *c, int64_t rows)
{
	int rc = c->change_nothing == NULL ? sqlite3_create_module(c->db, MODULE, &nothing, c) : SQLITE_OK;
	struct sql_cursor q = sql_open_cached(c->db, &c->change_nothing, "DELETE FROM " MODULE);

	c->virtual_rows = rows;
	if (rc == SQLITE_OK)
		rc = sql_run(&q);
	c->virtual_rows = 0;
	return rc;
}

int counters_put_changes(struct counters *c, int64_t rows)
{
	const int64_t total = sqlite3_total_changes64(c->db), rowid = sqlite3_last_insert_rowid(c->db);
	int rc = sqlite3_changes64(c->db) != rows ? change_nothing(c, rows) : SQLITE_OK;

	sqlite3_set_last_insert_rowid(c->db, rowid); /* A statement journal is a savepoint too. */
	c->total_before += sqlite3_total_changes64(c->db) - total;
	return rc;
}

static int set_sqlite_changes(struct counters *c, int64_t count)
{
	const int64_t rows = MIN(count, VIRTUAL_ROWS_MAX);
	const int rc = counters_put_changes(c, rows);

	c->set_at_total = -1;
	c->is_capped = count > rows;
	return rc;
}

int counters_apply(struct counters *c)
{
	return sqlite3_total_changes64(c->db) == c->set_at_total ? set_sqlite_changes(c, c->set_changes) : SQLITE_OK;
}

int counters_begin_request(struct counters *c)
{
	int rc = set_sqlite_changes(c, 0);

	sqlite3_set_last_insert_rowid(c->db, 0);
	c->last_rowid = 0;
	c->total_before = sqlite3_total_changes64(c->db);
	return rc;
}

void counters_begin_statement(struct counters *c)
{
	c->last_rowid = last_rowid(c);
	c->is_in_statement = true;
	sqlite3_set_last_insert_rowid(c->db, c->unset);
}

void counters_end_statement(struct counters *c, struct result_counters *result)
{
	int64_t rowid = sqlite3_last_insert_rowid(c->db);

	c->set_at_total = -1;
	c->is_capped = false;
	c->is_in_statement = false;
	sqlite3_set_last_insert_rowid(c->db, last_rowid(c));
	result->changes = sqlite3_changes64(c->db);
	result->has_inserted = rowid != c->unset;
	result->last_rowid = result->has_inserted ? rowid : 0;
}

void counters_undo_statement(struct counters *c, struct result_counters *result)
{
	struct counter_values values = counters_get(c);

	values.total_changes -= result->changes;
	values.changes = result->changes = 0;
	counters_set(c, &values);
}

void counter_values_add(struct counter_values *values, const struct result_counters *result)
{
	values->changes = result->changes;
	values->total_changes = (int64_t)((uint64_t)values->total_changes + (uint64_t)result->total_changes);
	if (result->has_inserted)
		values->last_rowid = result->last_rowid;
}

int64_t counters_total(const struct counters *c)
{
	return sqlite3_total_changes64(c->db) - c->total_before;
}
