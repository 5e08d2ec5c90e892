/*
 * moment.h - dates, times and durations as Django stores them in SQLite. Pure.
 *
 * Times count microseconds since 1970 or since midnight, and have no zone.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_MOMENT_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_MOMENT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/zone/tzdata.h"

#define MOMENT_SECOND_US INT64_C(1000000)
#define MOMENT_MINUTE_US (60 * MOMENT_SECOND_US)
#define MOMENT_HOUR_US   (60 * MOMENT_MINUTE_US)
#define MOMENT_DAY_US    (24 * MOMENT_HOUR_US)
#define MOMENT_TEXT_MAX  64

#define MOMENT_OUT_OF_RANGE "the date is outside the years 1 to 9999"

enum moment_form {
	MOMENT_INVALID,
	MOMENT_DATE,     /* 2026-03-29 */
	MOMENT_TIME,     /* 02:30:00, or 02:30:00.250000 */
	MOMENT_DATETIME, /* both, with a space between them */
	MOMENT_DURATION, /* only printed: -2 days, 2:30:00 */
};

/* An offset after a date and time, such as +02:00, is ignored. So are the digits of a fraction after the sixth. */
enum moment_form moment_parse(const char *text, int64_t *time_us);

/* Whether it is in the years 1 to 9999. Only such a date can be printed. */
bool moment_is_in_range(int64_t time_us);

void moment_format(char out[MOMENT_TEXT_MAX], int64_t time_us, enum moment_form form);

/* Splits "UTC+05:30", "-03" or "Europe/Paris" into a name, which may be empty, and an offset. False: the name is too
 * long. */
bool moment_split_zone(const char *text, char name[TZDATA_NAME_MAX], int64_t *offset_us);

#endif
