/* script_tables.h - the tables that an SQL file names, and what it does to each. Pure. */
#ifndef GRIZZLY_SHELL_IMPORT_READ_SCRIPT_TABLES_H
#define GRIZZLY_SHELL_IMPORT_READ_SCRIPT_TABLES_H

#include "common/base/buf.h"
#include "shell/import/read/statements.h"

struct script_table {
	char name[STATEMENT_TABLE_SIZE];
	bool begins_with_rows; /* the first statement for it inserts or updates */
	bool is_created, is_filled;
	bool gets_other_rows;      /* by INSERT … SELECT … FROM, as the new table of a rebuild does */
	bool is_looked_up, is_new; /* the caller's; the latter: the database lacks it, or the file has created it */
};

/* All zero at first. A lack of memory shows as list.failed. */
struct script_tables {
	struct buf list;
	size_t count;
};

/* Returns the statement's table, which is valid until the next call; NULL if it has none. */
struct script_table *script_tables_add(struct script_tables *t, const struct file_statement *st);
const struct script_table *script_tables_get(const struct script_tables *t, size_t index);

#endif
