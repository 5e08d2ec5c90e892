/*
 * date_survey.h - finds the forms in which all dates or times of a column can be read.
 *
 * The survey tries the conversion itself, so a form that remains converts every value but the obstacles.
 */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_DATE_SURVEY_H
#define GRIZZLY_SHELL_IMPORT_TYPES_DATE_SURVEY_H

#include "shell/import/read/numeral.h"
#include "shell/import/read/records.h"
#include "shell/import/types/dates.h"

#define DATE_FIRST_YEAR 1940 /* the survey reads a year of two digits as this one or a later one */

/* The dates as one order of day, month and year reads them. */
struct date_order {
	bool is_wrong; /* some date contradicts it */
	bool has_short_years;
	bool has_later_days; /* than the first of a month */
	int year_min, year_max;
};

/* All zero at first. */
struct date_survey {
	struct tally dates;     /* that SQLite cannot read, or sort among the others */
	uint64_t iso_dates;     /* the others */
	char separator;         /* before the first time in those; 0: none has a time */
	bool has_sure_date;     /* some of dates is unlike a version or a code */
	struct tally two_days;  /* the dates on which the remaining orders disagree */
	struct tally obstacles; /* values that none of the remaining orders converts */
	uint64_t words;         /* values that are no dates; no longer counted when they are far more */
	struct date_order orders[DATE_YMD + 1];

	uint64_t iso_times;       /* of day, without a date */
	struct tally short_times; /* that only lack a zero: 9:05 */
	struct tally other_times; /* that need a conversion: 9:05 PM */
	struct tally non_times;

	unsigned number_digits; /* a bit for each count of digits before the mark; bit 0: a negative number */
};

/* For a cell that is neither empty nor a word like n/a. */
void date_survey_add(struct date_survey *s, const struct cell *cell, uint64_t line);
void date_survey_add_number(struct date_survey *s, const struct numeral *n, const struct cell *cell, uint64_t line);

#endif
