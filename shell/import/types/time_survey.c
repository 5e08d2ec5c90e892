/* time_survey.c - see time_survey.h. */
#include "shell/import/types/time_survey.h"

#include <inttypes.h>
#include <string.h>

#include "shell/import/types/dates.h"
#include "shell/import/types/iso_time.h"

#define OTHERS_LEAD 64 /* with so many more other values than times, the search ends */
#define UNREADABLE  "SQL cannot sort or read times in this form; to convert them, "

void time_survey_add(struct time_survey *s, const char *text, size_t len, uint64_t line)
{
	char iso[DATE_SIZE];
	bool converts, is_past_day;

	if (s->others >= s->times + OTHERS_LEAD)
		return;
	if (iso_is_time(text, len)) {
		s->times++;
		return;
	}
	converts = date_convert(iso, text, len, (struct date_format){DATE_TIME, 0});
	is_past_day = converts && strcmp(iso, "25") > 0;
	if (is_past_day)
		tally_add(&s->past_day, line, text, len);
	else if (!converts || !iso_is_time(iso, strlen(iso)))
		tally_add(&s->obstacles, line, text, len);
	if (!converts && !iso_resembles_time(text, len)) {
		s->others++;
		return;
	}
	s->times++;
	if (!is_past_day)
		tally_add(&s->unreadable, line, text, len);
}

void time_survey_note(const struct time_survey *s, const struct notes *notes, const char *column, const char *quote)
{
	struct notes uncounted = {.to = notes->to}; /* The values are stored unchanged. */

	if (s->times <= s->others)
		return;
	if (s->obstacles.count == 0)
		notes_add(&uncounted, column, &s->unreadable, UNREADABLE "use --date %s%.100s=time%s (advice only)",
			  quote, column, quote);
	else
		notes_add(&uncounted, column, &s->unreadable,
			  UNREADABLE "rewrite line %" PRIu64 " (\"%s\")%s like 17:05:00 (advice only)",
			  s->obstacles.line, s->obstacles.example, s->obstacles.count > 1 ? " and others" : "");
	notes_add(&uncounted, column, &s->past_day,
		  "SQL's time functions return NULL for an hour above 24 (advice only)");
}
