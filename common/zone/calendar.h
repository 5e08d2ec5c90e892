/*
 * calendar.h - converts between dates and days since 1970-01-01, in the proleptic Gregorian calendar. Pure.
 *
 * gmtime_r() and timegm() take a lock of the whole process, and count leap seconds if the host's zone does.
 */
#ifndef GRIZZLY_COMMON_ZONE_CALENDAR_H
#define GRIZZLY_COMMON_ZONE_CALENDAR_H

#include <stdint.h>

#define CALENDAR_DAY_S 86400

struct calendar_date {
	int year, month, day; /* months and days count from 1 */
};

/* Division that rounds down, and its remainder, which is never negative. unit is positive. */
int64_t calendar_div(int64_t value, int64_t unit);
int64_t calendar_mod(int64_t value, int64_t unit);

int calendar_month_days(int year, int month);
int64_t calendar_days_of(struct calendar_date date);
struct calendar_date calendar_date_of(int64_t days); /* within a million years of 1970 */
int calendar_weekday(int64_t days);                  /* 0 is Sunday */

#endif
