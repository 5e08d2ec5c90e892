/*
 * dates.c - extracts parts from dates and times, truncates and casts them: see django_functions.h.
 *
 * Most of these functions end with two time zones: the one that the result is wanted in, and the one that the value is
 * stored in. A value that is no date or time gives NULL. A date without a time is midnight in every zone.
 */
#include <string.h>

#include "common/zone/calendar.h"
#include "engine/query/functions/django/django_priv.h"
#include "engine/query/functions/django/moment.h"

/* Those up to PART_SECOND are also units to truncate to. */
enum part {
	PART_YEAR,
	PART_QUARTER,
	PART_MONTH,
	PART_WEEK,
	PART_DAY,
	PART_HOUR,
	PART_MINUTE,
	PART_SECOND,
	PART_MICROSECOND,
	PART_ISO_YEAR,
	PART_WEEK_DAY,
	PART_ISO_WEEK_DAY,
};

static const char *const part_names[] = {"year",   "quarter", "month",       "week",     "day",      "hour",
					 "minute", "second",  "microsecond", "iso_year", "week_day", "iso_week_day"};

/* ---- the arguments; where a function returns false, context has the result */

static bool read_part(sqlite3_context *context, sqlite3_value *value, enum part first, enum part last, enum part *part)
{
	const char *name = django_text(value);

	for (*part = first; *part <= last; ++*part)
		if (strcmp(name, part_names[*part]) == 0)
			return true;
	django_fail(context, "the first argument must be a supported unit, such as '%s'", part_names[first]);
	return false;
}

/* SQLite keeps the zone from row to row while argument `at` is constant, which spares the lock of tzdata.c. */
static const struct zone *find_zone(sqlite3_context *context, int at, const char *name)
{
	const struct zone *zone = sqlite3_get_auxdata(context, at);
	struct errmsg em;
	enum db_err err;

	if (zone != NULL)
		return zone;
	err = tzdata_find(name, &zone, &em);
	if (err == DB_OK)
		sqlite3_set_auxdata(context, at, (void *)zone, NULL);
	else if (err == DB_NOMEM)
		sqlite3_result_error_nomem(context);
	else
		django_fail(context, "%s", em.text);
	return err == DB_OK ? zone : NULL;
}

static int64_t offset_us_of(const struct zone *zone, int64_t time_us, enum zone_clock clock)
{
	return zone_offset(zone, calendar_div(time_us, MOMENT_SECOND_US), clock) * MOMENT_SECOND_US;
}

/* As in Django, an offset after the wanted zone's name is added first, and an offset alone is relative to the stored
 * zone. */
static bool convert(sqlite3_context *context, int argc, sqlite3_value **argv, int64_t *time_us)
{
	const int wanted_at = argc - 2, stored_at = argc - 1;
	const char *wanted = django_text(argv[wanted_at]), *stored = django_text(argv[stored_at]);
	const struct zone *from, *to;
	char name[TZDATA_NAME_MAX];
	int64_t offset_us;

	if (stored[0] == '\0' && wanted[0] != '\0') {
		django_fail(context, "the last argument must be the time zone of the value, such as 'UTC'");
		return false;
	}
	if (stored[0] == '\0')
		return true;
	if ((from = find_zone(context, stored_at, stored)) == NULL)
		return false;
	if (strcmp(wanted, stored) == 0)
		return true;
	if (!moment_split_zone(wanted, name, &offset_us)) {
		django_fail(context, "invalid time zone: the name is too long");
		return false;
	}
	if ((to = name[0] != '\0' ? find_zone(context, wanted_at, name) : from) == NULL)
		return false;
	*time_us += offset_us;
	if (to != from) {
		*time_us -= offset_us_of(from, *time_us, ZONE_LOCAL);
		*time_us += offset_us_of(to, *time_us, ZONE_UTC);
	}
	if (moment_is_in_range(*time_us))
		return true;
	django_fail(context, MOMENT_OUT_OF_RANGE);
	return false;
}

/* Reads argument `at`, and converts it if zones follow it. */
static bool read_moment(sqlite3_context *context, int argc, sqlite3_value **argv, int at, bool may_be_time,
			int64_t *time_us)
{
	const enum moment_form form = moment_parse(django_text(argv[at]), time_us);

	if (form == MOMENT_DATETIME)
		return at == argc - 1 || convert(context, argc, argv, time_us);
	return form == MOMENT_DATE || (form == MOMENT_TIME && may_be_time);
}

static void set_result(sqlite3_context *context, int64_t time_us, enum moment_form form)
{
	char text[MOMENT_TEXT_MAX];

	moment_format(text, time_us, form);
	sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
}

/* ---- the calendar */

static int64_t monday_of(int64_t days)
{
	return days - (calendar_weekday(days) + 6) % 7;
}

static int64_t first_day_of(int year, int month)
{
	return calendar_days_of((struct calendar_date){year, month, 1});
}

static int64_t part_of(int64_t time_us, enum part part)
{
	const int64_t days = calendar_div(time_us, MOMENT_DAY_US), rest_us = calendar_mod(time_us, MOMENT_DAY_US);
	const int64_t thursday = monday_of(days) + 3; /* an ISO week belongs to the year of its Thursday */

	switch (part) {
	case PART_YEAR:
		return calendar_date_of(days).year;
	case PART_QUARTER:
		return (calendar_date_of(days).month + 2) / 3;
	case PART_MONTH:
		return calendar_date_of(days).month;
	case PART_WEEK:
		return (thursday - first_day_of(calendar_date_of(thursday).year, 1)) / 7 + 1;
	case PART_DAY:
		return calendar_date_of(days).day;
	case PART_HOUR:
		return rest_us / MOMENT_HOUR_US;
	case PART_MINUTE:
		return rest_us / MOMENT_MINUTE_US % 60;
	case PART_SECOND:
		return rest_us / MOMENT_SECOND_US % 60;
	case PART_MICROSECOND:
		return rest_us % MOMENT_SECOND_US;
	case PART_ISO_YEAR:
		return calendar_date_of(thursday).year;
	case PART_WEEK_DAY:
		return calendar_weekday(days) + 1;
	case PART_ISO_WEEK_DAY:
		break;
	}
	return days - monday_of(days) + 1;
}

/* The result is in range, because 0001-01-01 is a Monday. */
static int64_t start_of(int64_t time_us, enum part unit)
{
	static const int months[] = {[PART_YEAR] = 12, [PART_QUARTER] = 3, [PART_MONTH] = 1};
	static const int64_t lengths_us[] = {[PART_DAY] = MOMENT_DAY_US,
					     [PART_HOUR] = MOMENT_HOUR_US,
					     [PART_MINUTE] = MOMENT_MINUTE_US,
					     [PART_SECOND] = MOMENT_SECOND_US};
	const int64_t days = calendar_div(time_us, MOMENT_DAY_US);
	struct calendar_date date;

	if (unit >= PART_DAY)
		return time_us - calendar_mod(time_us, lengths_us[unit]);
	if (unit == PART_WEEK)
		return monday_of(days) * MOMENT_DAY_US;
	date = calendar_date_of(days);
	return first_day_of(date.year, date.month - (date.month - 1) % months[unit]) * MOMENT_DAY_US;
}

/* ---- the functions; the variant is the form of the result */

static void extract(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	int64_t time_us;
	enum part part;

	if (read_moment(context, argc, argv, 1, false, &time_us) &&
	    read_part(context, argv[0], PART_YEAR, PART_ISO_WEEK_DAY, &part))
		sqlite3_result_int64(context, part_of(time_us, part));
}

static void extract_from_time(sqlite3_context *context, int, sqlite3_value **argv)
{
	int64_t time_us;
	enum part part;

	if (moment_parse(django_text(argv[1]), &time_us) == MOMENT_TIME &&
	    read_part(context, argv[0], PART_HOUR, PART_MICROSECOND, &part))
		sqlite3_result_int64(context, part_of(time_us, part));
}

static void truncate_to_unit(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const enum moment_form form = (enum moment_form)function_variant(context);
	const enum part first = form == MOMENT_TIME ? PART_HOUR : PART_YEAR;
	const enum part last = form == MOMENT_DATE ? PART_DAY : PART_SECOND;
	int64_t time_us;
	enum part unit;

	if (read_moment(context, argc, argv, 1, form == MOMENT_TIME, &time_us) &&
	    read_part(context, argv[0], first, last, &unit))
		set_result(context, start_of(time_us, unit), form);
}

static void cast(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	int64_t time_us;

	if (read_moment(context, argc, argv, 0, false, &time_us))
		set_result(context, time_us, (enum moment_form)function_variant(context));
}

const struct sql_function django_dates[] = {{"django_date_extract", 2, .call = extract},
					    {"django_datetime_extract", 4, extract, .zones = 2},
					    {"django_time_extract", 2, .call = extract_from_time},
					    {"django_date_trunc", 4, truncate_to_unit, MOMENT_DATE, .zones = 2},
					    {"django_datetime_trunc", 4, truncate_to_unit, MOMENT_DATETIME, .zones = 2},
					    {"django_time_trunc", 4, truncate_to_unit, MOMENT_TIME, .zones = 2},
					    {"django_datetime_cast_date", 3, cast, MOMENT_DATE, .zones = 2},
					    {"django_datetime_cast_time", 3, cast, MOMENT_TIME, .zones = 2},
					    {0}};
