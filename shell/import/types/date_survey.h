/*
 * date_survey.h - finds out whether a column has dates that SQL cannot read, and which --date converts them.
 *
 * The survey tries the conversion itself, so that its note does not recommend an option that then fails.
 */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_DATE_SURVEY_H
#define GRIZZLY_SHELL_IMPORT_TYPES_DATE_SURVEY_H

#include <stdbool.h>

#include "shell/import/read/notes.h"

/* All zero at first. A set of orders has a bit for each enum date_form. */
struct date_survey {
	struct tally dates;     /* that SQLite cannot read, or sort among the others */
	uint64_t iso_dates;     /* the others */
	char separator;         /* before the first time in those; 0: none has a time */
	struct tally obstacles; /* texts that none of the remaining orders converts */
	uint64_t words;         /* texts that are no dates; no longer counted when they are far more */
	int64_t plain_lead;     /* the dates that date_forms_of() recognizes, minus the texts that it does not */
	unsigned wrong_orders;  /* some date contradicts them */
	unsigned short_orders;  /* in these, some year has two digits */
};

/* len is not 0. */
void date_survey_add(struct date_survey *s, const char *text, size_t len, uint64_t line);
void date_survey_add_number(struct date_survey *s, const char *text, size_t len, uint64_t line);
/* Prints a note if most texts are such dates. quote is what the column's name needs in a shell. */
void date_survey_note(const struct date_survey *s, struct notes *notes, const char *column, const char *quote);

#endif
