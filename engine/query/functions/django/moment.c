/* moment.c - see moment.h. */
#include "engine/query/functions/django/moment.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/integer.h"
#include "common/zone/calendar.h"

#define YEAR_MAX 9999
#define DIGITS   "0123456789"

/* Each take_ function returns the rest of the text, or NULL. It accepts NULL too, so that calls can be chained. */

static const char *take_mark(const char *p, char mark)
{
	return p != NULL && *p == mark ? p + 1 : NULL;
}

static const char *take_number(const char *p, int min, int max, int *out)
{
	uint64_t number = 0;

	p = p != NULL ? integer_take(p, (uint64_t)min, (uint64_t)max, &number) : NULL;
	*out = p != NULL ? (int)number : min;
	return p;
}

static const char *take_date(const char *p, int64_t *time_us)
{
	struct calendar_date date;

	p = take_number(p, 1, YEAR_MAX, &date.year);
	p = take_number(take_mark(p, '-'), 1, 12, &date.month);
	p = take_number(take_mark(p, '-'), 1, calendar_month_days(date.year, date.month), &date.day);
	*time_us = calendar_days_of(date) * MOMENT_DAY_US;
	return p;
}

static const char *take_time(const char *p, int64_t *time_us)
{
	int64_t unit_us = MOMENT_SECOND_US;
	int hour, minute, second;

	p = take_number(p, 0, 23, &hour);
	p = take_number(take_mark(p, ':'), 0, 59, &minute);
	p = take_number(take_mark(p, ':'), 0, 59, &second);
	*time_us = hour * MOMENT_HOUR_US + minute * MOMENT_MINUTE_US + second * MOMENT_SECOND_US;
	if (p == NULL || *p != '.')
		return p;
	for (p++; *p >= '0' && *p <= '9'; p++) {
		unit_us /= 10;
		*time_us += (*p - '0') * unit_us;
	}
	return p;
}

enum moment_form moment_parse(const char *text, int64_t *time_us)
{
	const char *p = take_date(text, time_us);
	int64_t since_midnight_us;

	if (p == NULL) {
		p = take_time(text, time_us);
		return p != NULL && *p == '\0' ? MOMENT_TIME : MOMENT_INVALID;
	}
	if (*p != ' ')
		return *p == '\0' ? MOMENT_DATE : MOMENT_INVALID;
	p = take_time(p + strspn(p, " "), &since_midnight_us);
	*time_us += since_midnight_us;
	return p != NULL && (*p == '\0' || *p == '+' || *p == '-') ? MOMENT_DATETIME : MOMENT_INVALID;
}

bool moment_is_in_range(int64_t time_us)
{
	const int64_t days = calendar_div(time_us, MOMENT_DAY_US);

	return days >= calendar_days_of((struct calendar_date){1, 1, 1}) &&
	       days <= calendar_days_of((struct calendar_date){YEAR_MAX, 12, 31});
}

void moment_format(char out[MOMENT_TEXT_MAX], int64_t time_us, enum moment_form form)
{
	const int64_t days = calendar_div(time_us, MOMENT_DAY_US), rest_us = calendar_mod(time_us, MOMENT_DAY_US);
	const int seconds = (int)(rest_us / MOMENT_SECOND_US), fraction_us = (int)(rest_us % MOMENT_SECOND_US);
	char *p = out;

	assert(form == MOMENT_DURATION || moment_is_in_range(time_us));
	if (form == MOMENT_DATE || form == MOMENT_DATETIME) {
		const struct calendar_date date = calendar_date_of(days);

		p += sprintf(p, "%04d-%02d-%02d%s", date.year, date.month, date.day, form == MOMENT_DATE ? "" : " ");
	}
	if (form == MOMENT_DATE)
		return;
	if (form == MOMENT_DURATION && days != 0)
		p += sprintf(p, "%" PRId64 " day%s, ", days, days == 1 || days == -1 ? "" : "s");
	p += sprintf(p, "%0*d:%02d:%02d", form == MOMENT_DURATION ? 1 : 2, seconds / 3600, seconds / 60 % 60,
		     seconds % 60);
	if (fraction_us != 0)
		sprintf(p, ".%06d", fraction_us);
}

/* HH, HHMM, H:MM or HH:MM. A single digit is part of a name, as in Etc/GMT+5. */
static bool parse_offset(const char *text, int64_t *offset_us)
{
	const size_t digits = strspn(text, DIGITS);
	const char *p = NULL;
	int hours = 0, minutes = 0;

	if (digits == 4) {
		p = take_number(text, 0, 2359, &hours);
		minutes = hours % 100;
		hours /= 100;
	} else if (digits == 2 || (digits == 1 && text[1] == ':')) {
		p = take_number(text, 0, 23, &hours);
		if (p != NULL && *p == ':')
			p = take_number(p + 1, 0, 59, &minutes);
	}
	*offset_us = hours * MOMENT_HOUR_US + minutes * MOMENT_MINUTE_US;
	return p != NULL && *p == '\0' && minutes <= 59;
}

bool moment_split_zone(const char *text, char name[TZDATA_NAME_MAX], int64_t *offset_us)
{
	size_t len = strlen(text), start = len;

	while (start > 0 && text[start - 1] != '+' && text[start - 1] != '-')
		start--;
	if (start > 0 && parse_offset(text + start, offset_us)) {
		len = start - 1;
		*offset_us *= text[len] == '-' ? -1 : 1;
	} else {
		*offset_us = 0;
	}
	if (len >= TZDATA_NAME_MAX)
		return false;
	memcpy(name, text, len);
	name[len] = '\0';
	return true;
}
