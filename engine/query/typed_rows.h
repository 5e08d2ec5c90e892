/*
 * typed_rows.h - answers of reads in the typed form that nodes speak among each other: quick to write and to read.
 *
 * The counterpart of the JSON of answer.h and result_shape.h for run.c; rows_reader.h reads it. The format is described
 * in docs/internals/typed-rows.md and here:
 *
 *	answer  = "GzRows" 0x00 version, result*, end
 *	result  = 'C' count name*count type*count, row*, 'c' row_count
 *	row     = 'R' value*count
 *	end     = 'E' result_count lsn  |  'X' code message statement+1      (an error may stand before any row or mark)
 *	name, type, code, message = length, bytes
 *
 * Values and numbers are those of typed_value.h; a reader refuses any but their shortest form. An answer without its
 * end was cut.
 *
 * Pure. Memory: out->failed.
 */
#ifndef GRIZZLY_ENGINE_QUERY_TYPED_ROWS_H
#define GRIZZLY_ENGINE_QUERY_TYPED_ROWS_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/api/answer.h"
#include "common/api/typed_value.h"

#define TYPED_ROWS_TYPE      "application/vnd.grizzly.rows+v1"
#define TYPED_ROWS_MAGIC     "GzRows\0\1" /* bump the last byte, and the type's name, when the format changes */
#define TYPED_ROWS_MAGIC_LEN 8

enum typed_rows_mark {
	TYPED_ROWS_COLUMNS = 'C',
	TYPED_ROWS_ROW = 'R',
	TYPED_ROWS_RESULT_END = 'c',
	TYPED_ROWS_END = 'E',
	TYPED_ROWS_ERROR = 'X',
};

/* Whether an Accept header (NULL: none came) names TYPED_ROWS_TYPE without refusing it (";q=0"). */
bool typed_rows_accepted(const char *accept);

void typed_rows_put_magic(struct buf *out);
/* The columns of stmt's result; declared types in lower case. With `qualifies`, a column of a table is named
 * "table.name". False: memory is short. */
bool typed_rows_put_columns(struct buf *out, sqlite3_stmt *stmt, bool qualifies);
/* The current row of stmt, whose result has that many columns. Returns what result_next_value() does. */
int typed_rows_put_row(struct buf *out, sqlite3_stmt *stmt, size_t columns);
void typed_rows_put_values(struct buf *out, const struct query_value *values, size_t columns);
void typed_rows_put_result_end(struct buf *out, uint64_t rows);
void typed_rows_put_end(struct buf *out, uint64_t results, uint64_t lsn);
void typed_rows_put_error(struct buf *out, const struct query_error *error);

/* Reads the beginning of a result, and returns the number of its columns. Malformed input sets in->bad. */
size_t typed_rows_skip_columns(struct rd *in);

/* Installs the SQL function that returns its arguments as typed values in one blob. An SQLite result code. */
#define TYPED_ROWS_PACK_FUNCTION "grizzly_pack"
int typed_rows_install(sqlite3 *db);

#endif
