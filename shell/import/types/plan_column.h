/* plan_column.h - plan_types.c, plan_numbers.c and plan_dates.c share these while they decide about a column. */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_PLAN_COLUMN_H
#define GRIZZLY_SHELL_IMPORT_TYPES_PLAN_COLUMN_H

#include "shell/import/types/plan.h"

/* A later import converts for these too, as it does not for TEXT. They have the affinity of TEXT; with that of DATE,
 * day < '2026' would compare with a number. */
#define DATE_TYPE "DATE_TEXT"
#define TIME_TYPE "TIME_TEXT"

/* The file's way of writing numbers, dates and NULL, as far as its unambiguous columns show it. */
struct habits {
	bool point, comma; /* as the decimal mark */
	bool groups;       /* such a column also separates thousands */
	bool day_first, month_first;
	bool backslash_nulls; /* \N stands among numbers */
};

/* The planner decides about one column from these facts. */
struct evidence {
	struct plan *plan;
	struct planned_column *column;
	const struct column_survey *seen;
	struct habits file;
	const struct reading *reading; /* by the column's mark */
	bool is_mark_in_doubt;
};

/* plan_types.c */
void column_note(const struct evidence *e, const struct tally *seen, const char *text);
/* A doubt that `option` (--type or --date) with this value settles. */
void column_doubt(const struct evidence *e, const struct tally *seen, const char *option, const char *value,
		  const char *text);
/* A doubt that --type settles by keeping the values as they are. */
void column_doubt_spelling(const struct evidence *e, const struct tally *seen, const char *text);

/* plan_numbers.c */
void plan_choose_mark(struct evidence *e);
/* Whether a new column, or one that takes every type, is one of numbers. */
bool plan_finds_numbers(const struct evidence *e);
/* For a column whose kind is known. */
void plan_check_numbers(const struct evidence *e);
/* The same with --exact, which converts nothing, and so can only lose digits. */
void plan_check_exact_numbers(const struct evidence *e);

/* plan_dates.c: chooses how to convert the column's dates or times. Returns the type for a new column, or NULL if it
 * has none to convert. */
const char *plan_dates(const struct evidence *e);

#endif
