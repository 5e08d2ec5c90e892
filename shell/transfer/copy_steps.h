/*
 * copy_steps.h - the steps that copy a database, as the result of one query on the original.
 *
 * The import of a SQLite file runs the query on that file, a dump runs it on the cluster. Indexes come before the rows,
 * so that no single write is long; triggers come after them, so that they do not fire. A virtual table is copied as the
 * tables that hold its data (common/query/dumped_tables.h).
 */
#ifndef GRIZZLY_SHELL_TRANSFER_COPY_STEPS_H
#define GRIZZLY_SHELL_TRANSFER_COPY_STEPS_H

#include <stdbool.h>
#include <stddef.h>

#define BOOKMARK_TABLE "grizzly_import" /* shell/import/load/bookmark.h; it is not copied */

/* The columns of the result; all are text. */
enum copy_step_column {
	STEP_NAME,    /* of the table, index or view that the step creates or fills; else "" */
	STEP_SQL,     /* a statement for the copy; or, if there are STEP_COLUMNS, a SELECT for the original */
	STEP_COLUMNS, /* into which the SELECT's rows go, as a list for INSERT; else "" */
	STEP_COLUMN_COUNT,
};

/* tables: their names, or LIKE patterns with a %; none: the whole database. Rowids are copied if keep_rowids is set, or
 * if a virtual table may refer to them. For sqlite3_free(); NULL when memory is short. */
char *copy_steps_query(char *const *tables, size_t count, bool keep_rowids);

#endif
