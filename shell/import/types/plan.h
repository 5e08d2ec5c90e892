/*
 * plan.h - decides from a file's survey which of its columns goes into which column of the table, and as what type.
 *
 * plan.c names and matches the columns, and plan_types.c chooses their types. Pure, but for the notes that they print.
 */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_PLAN_H
#define GRIZZLY_SHELL_IMPORT_TYPES_PLAN_H

#include "shell/import/types/convert.h"
#include "shell/import/types/survey.h"

#define COLUMN_CHOICES_MAX COLUMNS_MAX

/* One --type or --date. */
struct column_choice {
	const char *name; /* not NUL-terminated */
	size_t name_len;
	const char *type; /* NULL: it is a date */
	struct date_format date;
};

struct plan_options {
	struct column_choice choices[COLUMN_CHOICES_MAX];
	size_t choice_count;
	char decimal; /* 0: find it */
	bool alter;   /* add columns that the table lacks */
};

struct table_column {
	char *name, *type;
	bool not_null, is_rowid, is_generated, needs_value;
};

/* The table as the database has it; without columns if it does not exist. */
struct table {
	struct table_column columns[COLUMNS_MAX];
	size_t column_count;
	bool may_ignore_rows; /* by a conflict clause or a trigger */
	bool is_view;         /* SQLite reports its columns without a type as BLOB */
	bool is_strict;
};

struct planned_column {
	char *name;                        /* unique; owned */
	char *key;                         /* name without case and what joins its words; owned */
	const struct table_column *target; /* NULL: a new column */
	const char *type;                  /* as declared */
	bool is_left_out;
	struct conversion conversion;
};

struct plan {
	/* Borrowed; the caller sets these, and all else to zero. */
	const struct records *records;
	const struct survey *survey;
	const struct table *table;
	const struct plan_options *options;
	struct notes *notes;

	struct planned_column columns[COLUMNS_MAX]; /* in the file's order */
	size_t column_count;
};

enum db_err plan_make(struct plan *p, struct errmsg *em);
void plan_fini(struct plan *p);
/* Appends the values of the records' current row as JSON, with commas between them. */
enum db_err plan_put_row(const struct plan *p, struct buf *out, struct errmsg *em);

/* The second half of plan_make(). */
void plan_types(struct plan *p);

#endif
