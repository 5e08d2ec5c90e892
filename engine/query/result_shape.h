/*
 * result_shape.h - the JSON of a statement's result: its columns, rendered once, and its rows.
 *
 * Rows come from a prepared statement (each of which keeps a shape) or from another node (engine/rows),
 * and look the same. A shape is made anew when SQLite has prepared its statement again, for `SELECT *` may then have
 * other columns.
 */
#ifndef GRIZZLY_ENGINE_QUERY_RESULT_SHAPE_H
#define GRIZZLY_ENGINE_QUERY_RESULT_SHAPE_H

#include <sqlite3.h>
#include <stdbool.h>

#include "common/base/buf.h"
#include "common/api/typed_value.h"
#include "engine/query/counters.h"
#include "engine/query/exec.h"

#define RESULT_ROW_BYTES_MAX (QUERY_VALUE_BYTES_MAX + (64 << 10)) /* short texts fit beside the largest value */
#define RESULT_ROW_TOO_LARGE (SQLITE_ABORT | 0x7000) /* a result code beside SQLite's, which conn_error() knows */

/* All zero before its first use. */
struct result_shape {
	bool made;
	int reprepares; /* of a statement: SQLite's count when it was made */
	bool is_qualified;
	size_t columns;
	bool integer_texts; /* as the request has it; set before rows are put */
	struct buf head;    /* "columns":[…],"types":[…],"rows":[ */
	struct buf keys;    /* "name": for each column of an object */
	size_t *key_ends;   /* of each column in keys; NULL: objects were not asked for yet */
};

struct result_columns {
	size_t count;
	const char *(*name)(const void *from, size_t i); /* NULL: no memory */
	const char *(*type)(const void *from, size_t i); /* as declared; NULL: it has none */
	const void *from;
};

/* Makes what rows of that format need, unless it is there. In objects a repeated name becomes "name:1", "name:2", …
 * skipping what another column is called. False: no memory. */
bool result_shape_make(struct result_shape *shape, enum query_format format, const struct result_columns *columns);
/* The same for a statement; after its first step, which may have prepared it anew. qualifies: a column that comes
 * from a table is called "table.name". */
bool result_shape_update(struct result_shape *shape, enum query_format format, bool qualifies, sqlite3_stmt *stmt);
/* With `qualified`, which then holds the text, a column of a table is named "table.name". NULL: memory is short. */
const char *result_column_name(sqlite3_stmt *stmt, int column, struct buf *qualified);
void result_shape_fini(struct result_shape *shape);

/* Appends the row-th row of the result, from 0: behind a comma, or as a line. */
void result_put_values(struct buf *out, const struct result_shape *shape, enum query_format format, uint64_t row,
		       const struct query_value *values);
/* Ends the array of rows. */
void result_put_row_count(struct buf *out, uint64_t rows);
/* Appends "rows_affected" and "last_insert_id", without a comma before them. For a stream, it adds "total_changes" if
 * triggers have changed more rows, and "inserts_zero" if a last_insert_id of 0 is a rowid. */
void result_put_counters(struct buf *out, const struct result_counters *counters, bool integer_texts, bool for_stream);

/* The same for each column in turn; *row_bytes starts at 0. SQLITE_OK, SQLITE_NOMEM or RESULT_ROW_TOO_LARGE. */
static inline int result_next_value(struct query_value *v, sqlite3_stmt *stmt, int i, size_t *row_bytes)
{
	if (!query_value_from_sqlite(v, sqlite3_column_value(stmt, i)))
		return SQLITE_NOMEM;
	if ((v->type == QUERY_TEXT || v->type == QUERY_BLOB) && (*row_bytes += v->data.len) > RESULT_ROW_BYTES_MAX)
		return RESULT_ROW_TOO_LARGE;
	return SQLITE_OK;
}

#endif
