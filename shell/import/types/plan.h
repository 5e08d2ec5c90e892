/*
 * plan.h - decides from a file's survey which of its columns goes into which column of the table, and as what type.
 *
 * plan.c names and matches the columns, plan_types.c chooses the types. Pure, but for the notes that they print.
 * plan_spellings.c and plan_advice.c may read the rows again.
 */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_PLAN_H
#define GRIZZLY_SHELL_IMPORT_TYPES_PLAN_H

#include "shell/import/types/convert.h"
#include "shell/import/types/survey.h"

#define COLUMN_CHOICES_MAX COLUMNS_MAX
#define ADVISED_TYPE_SIZE  32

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
};

struct planned_column {
	char *name;                        /* unique; owned */
	char *key;                         /* name without case, blanks and _; owned */
	const struct table_column *target; /* NULL: a new column */
	const char *type;                  /* as declared */
	const struct reading *reading;     /* by its decimal mark */
	bool is_left_out;
	struct conversion conversion;
	struct tally kept_numbers; /* formatted ones that stay text */
	struct tally rounded_dates;
};

/* A note that recommends --type, if all values of the column survive that. */
struct type_advice {
	size_t column;
	const struct tally *seen; /* may be NULL */
	const char *fact, *purpose;
	char type[ADVISED_TYPE_SIZE];
	struct conversion conversion; /* with that type */

	/* For plan_advice.c. */
	struct tally obstacles;
	bool needs_mark;                       /* the first obstacle is a number like 1,200 */
	uint8_t first_zeros[FRACTION_LENGTHS]; /* as in struct reading */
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
	struct buf advice; /* of struct type_advice */
};

enum db_err plan_make(struct plan *p, struct errmsg *em);
void plan_fini(struct plan *p);
/* Appends the values of the records' current row as JSON, with commas between them. */
enum db_err plan_put_row(const struct plan *p, struct buf *out, struct errmsg *em);

/* For the columns that take every type, such as MONEY: counts the formatted numbers of the current row that stay text,
 * and, after the last row, notes them. The same goes for the numbers that --date rounds. */
void plan_count_kept_numbers(struct plan *p);
void plan_note_kept_numbers(const struct plan *p);

/* After plan_make(): notes the columns in which different values become one number, as 1.1 and 1.10 do. */
enum db_err plan_note_spellings(const struct plan *p, struct records *r, struct errmsg *em);
/* After plan_make(): tries the types that it would recommend, and prints their notes. */
enum db_err plan_note_advice(struct plan *p, struct records *r, struct errmsg *em);
/* Prints a note that ends with the option --type for this column and type. */
void plan_note_type(const struct plan *p, const struct planned_column *c, const struct tally *seen, const char *text,
		    const char *type);

/* The second half of plan_make(). */
enum db_err plan_types(struct plan *p, struct errmsg *em);

#endif
