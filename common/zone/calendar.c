/* calendar.c - see calendar.h. */
#include "common/zone/calendar.h"

#include <assert.h>
#include <stdbool.h>

#define DAYS_OF_400_YEARS 146097
#define DAYS_BEFORE_1970  719162 /* since 0001-01-01 */
#define THURSDAY          4      /* 1970-01-01 */

int64_t calendar_div(int64_t value, int64_t unit)
{
	return value / unit - (value % unit < 0);
}

int64_t calendar_mod(int64_t value, int64_t unit)
{
	return value % unit + (value % unit < 0 ? unit : 0);
}

int calendar_month_days(int year, int month)
{
	static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
	const bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);

	assert(month >= 1 && month <= 12);
	return days[month - 1] + (month == 2 && is_leap);
}

static int64_t first_day_of(int year)
{
	const int64_t past = year - 1;
	const int64_t leap_days = calendar_div(past, 4) - calendar_div(past, 100) + calendar_div(past, 400);

	return 365 * past + leap_days - DAYS_BEFORE_1970;
}

int64_t calendar_days_of(struct calendar_date date)
{
	int64_t days = first_day_of(date.year) + date.day - 1;

	for (int month = 1; month < date.month; month++)
		days += calendar_month_days(date.year, month);
	return days;
}

struct calendar_date calendar_date_of(int64_t days)
{
	/* The mean length of a year gives an estimate that is off by one at most. */
	struct calendar_date date = {.year = 1971 + (int)calendar_div(days * 400, DAYS_OF_400_YEARS), .month = 1};

	while (first_day_of(date.year) > days)
		date.year--;
	date.day = 1 + (int)(days - first_day_of(date.year));
	while (date.day > calendar_month_days(date.year, date.month))
		date.day -= calendar_month_days(date.year, date.month++);
	return date;
}

int calendar_weekday(int64_t days)
{
	return (int)calendar_mod(days + THURSDAY, 7);
}
