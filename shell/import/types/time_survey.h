/* time_survey.h - finds out whether a column has times of day that SQL cannot sort or read. */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_TIME_SURVEY_H
#define GRIZZLY_SHELL_IMPORT_TYPES_TIME_SURVEY_H

#include "shell/import/read/notes.h"

/* All zero at first. */
struct time_survey {
	uint64_t times, others;  /* no longer counted when the others are far more */
	struct tally unreadable; /* the times that need a conversion */
	struct tally obstacles;  /* the values that --date does not convert */
	struct tally past_day;   /* such as 25:10:00 in a timetable */
};

void time_survey_add(struct time_survey *s, const char *text, size_t len, uint64_t line);
/* Prints advice if most values are times. quote is what the column's name needs in a shell. */
void time_survey_note(const struct time_survey *s, const struct notes *notes, const char *column, const char *quote);

#endif
