/* grizzly_rows.c - see grizzly_rows.h. */
#include "engine/rows/grizzly_rows.h"

#include <stdlib.h>

#include "common/api/typed_value.h"
#include "common/base/buf.h"
#include "common/base/container.h"
#include "common/sql/vtab.h"
#include "engine/rows/rows_reader.h"

struct rows_table {
	sqlite3_vtab base;
	int columns; /* before the hidden ones */
};

struct rows_cursor {
	sqlite3_vtab_cursor base;
	struct rows_reader *reader;
	sqlite3_int64 row;
	sqlite3_int64 result, wanted; /* which of the answer's results is read, from 0 */
	bool eof;
};

static struct rows_cursor *cursor_of(sqlite3_vtab_cursor *base)
{
	return CONTAINER_OF(base, struct rows_cursor, base);
}

static int rows_connect(sqlite3 *db, void *aux, int, const char *const *, sqlite3_vtab **out, char **)
{
	const int columns = *(const int *)aux;
	struct buf create = {0};
	int rc = sqlite3_vtab_config(db, SQLITE_VTAB_DIRECTONLY), i;

	buf_puts(&create, "CREATE TABLE x(");
	for (i = 0; i < columns; i++)
		buf_printf(&create, "c%d,", i);
	buf_puts(&create, "typed_rows HIDDEN, result HIDDEN)");
	buf_put_u8(&create, '\0');
	if (rc == SQLITE_OK)
		rc = create.failed ? SQLITE_NOMEM
				   : vtab_connect(db, (const char *)create.data, sizeof(struct rows_table), out);
	if (rc == SQLITE_OK)
		((struct rows_table *)*out)->columns = columns;
	buf_fini(&create);
	return rc;
}

/* The arguments are hidden columns: the rows, without which there is nothing, and the result, 0 unless it is given. */
static int rows_best_index(sqlite3_vtab *base, sqlite3_index_info *info)
{
	const int columns = CONTAINER_OF(base, struct rows_table, base)->columns;
	int found[2] = {-1, -1}, i;

	for (i = 0; i < info->nConstraint; i++)
		if (info->aConstraint[i].iColumn >= columns && info->aConstraint[i].usable &&
		    info->aConstraint[i].op == SQLITE_INDEX_CONSTRAINT_EQ)
			found[info->aConstraint[i].iColumn - columns] = i;
	if (found[0] < 0)
		return SQLITE_CONSTRAINT;
	for (i = 0; i < 2 && found[i] >= 0; i++) {
		info->aConstraintUsage[found[i]].argvIndex = i + 1;
		info->aConstraintUsage[found[i]].omit = 1;
	}
	info->estimatedCost = 1000;
	return SQLITE_OK;
}

static int rows_open(sqlite3_vtab *, sqlite3_vtab_cursor **out)
{
	return vtab_open(sizeof(struct rows_cursor), out);
}

static int rows_close(sqlite3_vtab_cursor *base)
{
	struct rows_cursor *c = cursor_of(base);

	rows_reader_free(c->reader);
	free(c);
	return SQLITE_OK;
}

static int rows_next(sqlite3_vtab_cursor *base)
{
	struct rows_cursor *c = cursor_of(base);
	struct query_error error = {.statement = -1};
	enum rows_event event;

	do {
		event = rows_reader_next(c->reader, &error);
		c->result += event == ROWS_RESULT;
	} while (event == ROWS_RESULT ? c->result <= c->wanted : event == ROWS_ROW && c->result < c->wanted);
	c->row++;
	c->eof = event == ROWS_RESULT || event == ROWS_DONE;
	if (c->eof || event == ROWS_ROW)
		return SQLITE_OK;
	sqlite3_free(base->pVtab->zErrMsg);
	base->pVtab->zErrMsg = sqlite3_mprintf("grizzly_rows: %s", error.message);
	return SQLITE_ERROR;
}

static int rows_filter(sqlite3_vtab_cursor *base, int, const char *, int argc, sqlite3_value **argv)
{
	struct rows_cursor *c = cursor_of(base);
	const void *bytes = sqlite3_value_blob(argv[0]);

	rows_reader_free(c->reader);
	*c = (struct rows_cursor){.base = *base, .result = -1, .wanted = argc > 1 ? sqlite3_value_int64(argv[1]) : 0};
	if ((c->reader = rows_reader_open(bytes, (size_t)sqlite3_value_bytes(argv[0]))) == NULL)
		return SQLITE_NOMEM;
	rows_reader_finish(c->reader);
	return rows_next(base);
}

static int rows_eof(sqlite3_vtab_cursor *base)
{
	return cursor_of(base)->eof;
}

static int rows_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
	struct rows_cursor *c = cursor_of(base);

	if (column < 0 || (size_t)column >= rows_reader_column_count(c->reader))
		sqlite3_result_null(context);
	else
		query_value_to_result(context, &rows_reader_values(c->reader)[column], false);
	return SQLITE_OK;
}

static int rows_rowid(sqlite3_vtab_cursor *base, sqlite3_int64 *rowid)
{
	*rowid = cursor_of(base)->row;
	return SQLITE_OK;
}

static const sqlite3_module rows_module = {
    .iVersion = 1,
    .xConnect = rows_connect,
    .xBestIndex = rows_best_index,
    .xDisconnect = vtab_disconnect,
    .xOpen = rows_open,
    .xClose = rows_close,
    .xFilter = rows_filter,
    .xNext = rows_next,
    .xEof = rows_eof,
    .xColumn = rows_column,
    .xRowid = rows_rowid,
};

int grizzly_rows_register(sqlite3 *db)
{
	static const int usual = GRIZZLY_ROWS_COLUMNS_MAX, wide = GRIZZLY_WIDE_ROWS_COLUMNS_MAX;
	int rc = sqlite3_create_module(db, "grizzly_rows", &rows_module, (void *)(uintptr_t)&usual);

	return rc == SQLITE_OK ? sqlite3_create_module(db, "grizzly_wide_rows", &rows_module, (void *)(uintptr_t)&wide)
			       : rc;
}
