/*
 * grizzly_rows.h - the table-valued function grizzly_rows(blob[, result]): the rows of an answer in typed rows
 * (typed_rows.h), for the writer, which gets rows of other nodes so.
 *
 * Every connection that writes has it: master/writer/writer.c, master/writer/dry_run.c. The columns are c0, c1, …; result says which
 * of the answer's results, from 0. What may fail: a blob that is no answer, and memory.
 */
#ifndef GRIZZLY_ENGINE_ROWS_GRIZZLY_ROWS_H
#define GRIZZLY_ENGINE_ROWS_GRIZZLY_ROWS_H

#include <sqlite3.h>

#define GRIZZLY_ROWS_COLUMNS_MAX 256
/* grizzly_wide_rows() has as many columns as SQLite allows, and takes milliseconds to set up. */
#define GRIZZLY_WIDE_ROWS_COLUMNS_MAX 1998

/* An SQLite result code. */
int grizzly_rows_register(sqlite3 *db);

#endif
