/* zone_rule.c - see zone_rule.h. */
#include "common/zone/zone_rule.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/integer.h"
#include "common/zone/calendar.h"

#define LETTERS          "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
#define HOUR_S           3600
#define OFFSET_HOURS_MAX 24
#define CHANGE_HOURS_MAX 167
#define DAYS_TO_MARCH    59

static bool take_mark(const char **p, char mark)
{
	if (**p != mark)
		return false;
	++*p;
	return true;
}

static bool take_number(const char **p, unsigned min, unsigned max, int *out)
{
	uint64_t number;
	const char *rest = integer_take(*p, min, max, &number);

	if (rest == NULL)
		return false;
	*p = rest;
	*out = (int)number;
	return true;
}

static bool take_abbreviation(const char **p)
{
	const bool is_quoted = take_mark(p, '<');
	const size_t len = strspn(*p, is_quoted ? LETTERS "0123456789+-" : LETTERS);

	*p += len;
	return len > 0 && (!is_quoted || take_mark(p, '>'));
}

/* [+|-]hh[:mm[:ss]] */
static bool take_time(const char **p, unsigned hours_max, int32_t *time_s)
{
	const bool is_negative = !take_mark(p, '+') && take_mark(p, '-');
	int hours, minutes = 0, seconds = 0;

	if (!take_number(p, 0, hours_max, &hours) || (take_mark(p, ':') && !take_number(p, 0, 59, &minutes)) ||
	    (take_mark(p, ':') && !take_number(p, 0, 59, &seconds)))
		return false;
	*time_s = (is_negative ? -1 : 1) * (hours * HOUR_S + minutes * 60 + seconds);
	return true;
}

static bool take_offset(const char **p, int32_t *offset_s)
{
	if (!take_time(p, OFFSET_HOURS_MAX, offset_s))
		return false;
	*offset_s = -*offset_s;
	return true;
}

static bool take_day(const char **p, struct zone_change *change)
{
	if (take_mark(p, 'M')) {
		change->form = ZONE_WEEKDAY_OF_MONTH;
		return take_number(p, 1, 12, &change->month) && take_mark(p, '.') &&
		       take_number(p, 1, 5, &change->week) && take_mark(p, '.') && take_number(p, 0, 6, &change->day);
	}
	change->form = take_mark(p, 'J') ? ZONE_DAY_OF_365 : ZONE_DAY_OF_YEAR;
	return take_number(p, change->form == ZONE_DAY_OF_365 ? 1 : 0, 365, &change->day);
}

static bool take_change(const char **p, struct zone_change *change)
{
	change->time_s = 2 * HOUR_S;
	return take_mark(p, ',') && take_day(p, change) &&
	       (!take_mark(p, '/') || take_time(p, CHANGE_HOURS_MAX, &change->time_s));
}

bool zone_rule_parse(struct zone_rule *rule, const char *text)
{
	const char *p = text;

	*rule = (struct zone_rule){0};
	if (!take_abbreviation(&p) || !take_offset(&p, &rule->standard_s))
		return false;
	if (*p == '\0')
		return true;
	rule->has_daylight = true;
	rule->daylight_s = rule->standard_s + HOUR_S;
	return take_abbreviation(&p) && (*p == ',' || take_offset(&p, &rule->daylight_s)) &&
	       take_change(&p, &rule->start) && take_change(&p, &rule->end) && *p == '\0';
}

static int64_t day_of_change(const struct zone_change *change, int year)
{
	int64_t first;
	int day;

	if (change->form == ZONE_DAY_OF_365 && change->day > DAYS_TO_MARCH)
		return calendar_days_of((struct calendar_date){year, 3, 1}) + change->day - DAYS_TO_MARCH - 1;
	if (change->form != ZONE_WEEKDAY_OF_MONTH)
		return calendar_days_of((struct calendar_date){year, 1, 1}) + change->day -
		       (change->form == ZONE_DAY_OF_365);
	first = calendar_days_of((struct calendar_date){year, change->month, 1});
	day = (int)calendar_mod(change->day - calendar_weekday(first), 7) + 7 * (change->week - 1);
	return first + (day < calendar_month_days(year, change->month) ? day : day - 7);
}

int32_t zone_clock_shift(enum zone_clock clock, int32_t before_s, int32_t after_s)
{
	return clock == ZONE_LOCAL ? MAX(before_s, after_s) : 0;
}

/* The latest change decides. It may belong to a neighbouring year, because a change can be a week away from its day.
 * Of two changes at the same time the later year's counts, which is how a rule says "all year". */
int32_t zone_rule_offset(const struct zone_rule *rule, int64_t time_s, enum zone_clock clock)
{
	const struct zone_change *const changes[] = {&rule->start, &rule->end};
	const int32_t offsets_s[] = {rule->standard_s, rule->daylight_s};
	int32_t offset_s = rule->standard_s;
	int64_t latest_s = INT64_MIN;
	int this_year;

	if (!rule->has_daylight)
		return offset_s;
	this_year = calendar_date_of(calendar_div(time_s, CALENDAR_DAY_S)).year;
	for (int year = this_year - 1; year <= this_year + 1; year++) {
		for (int i = 0; i < 2; i++) {
			const int32_t before_s = offsets_s[i], after_s = offsets_s[1 - i];
			const int64_t at_s = day_of_change(changes[i], year) * CALENDAR_DAY_S + changes[i]->time_s -
					     before_s + zone_clock_shift(clock, before_s, after_s);

			if (at_s <= time_s && at_s >= latest_s) {
				latest_s = at_s;
				offset_s = after_s;
			}
		}
	}
	return offset_s;
}
