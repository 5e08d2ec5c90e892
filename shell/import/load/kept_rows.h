/*
 * kept_rows.h - finds out whether a table still has the rows of a file.
 *
 * Both go into a temporary SQLite file, which applies the columns' affinities and sorts on disk. So the table is read
 * once, needs no index, and may have other rows too.
 */
#ifndef GRIZZLY_SHELL_IMPORT_LOAD_KEPT_ROWS_H
#define GRIZZLY_SHELL_IMPORT_LOAD_KEPT_ROWS_H

#include <sqlite3.h>

#include "common/sql/affinity.h"
#include "shell/transfer/remote.h"

/* All zero at first. Add the columns, then the file's rows. */
struct kept_rows {
	struct buf definitions, compared; /* lists for SQL */
	size_t column_count;
	sqlite3 *db;
	sqlite3_stmt *insert;
	int rc; /* the first error */
};

void kept_rows_add_column(struct kept_rows *k, enum sql_affinity affinity, bool is_compared);
void kept_rows_add(struct kept_rows *k, const struct query_value *values);
/* The same for values as batch_add_row() takes them. */
void kept_rows_add_json(struct kept_rows *k, const struct buf *values);
/* Fails if the table lacks one of the rows, with `remedy` in the message. columns: as a list for SELECT. Frees *k in
 * any case. */
enum db_err kept_rows_check(struct kept_rows *k, struct client *c, const char *table, const char *columns,
			    const char *remedy, struct errmsg *em);

#endif
