/*
 * zone_rule.h - a POSIX TZ string, such as "CET-1CEST,M3.5.0,M10.5.0/3". Pure.
 *
 * A TZif file ends with one, which applies after its last transition. RFC 8536 lets the time of a change range from
 * -167 to 167 hours. Offsets are seconds east of Greenwich here, although the text counts westwards.
 */
#ifndef GRIZZLY_COMMON_ZONE_ZONE_RULE_H
#define GRIZZLY_COMMON_ZONE_ZONE_RULE_H

#include <stdbool.h>
#include <stdint.h>

/* How a time is counted. A local time that a change skips or repeats has the offset from before that change. */
enum zone_clock { ZONE_UTC, ZONE_LOCAL };

struct zone_change {
	enum {
		ZONE_WEEKDAY_OF_MONTH, /* Mm.w.d; week 5 is the last, and day 0 is Sunday */
		ZONE_DAY_OF_365,       /* Jn, from 1; February 29 is not counted */
		ZONE_DAY_OF_YEAR,      /* n, from 0 */
	} form;
	int month, week, day;
	int32_t time_s; /* since local midnight */
};

struct zone_rule {
	int32_t standard_s, daylight_s;
	bool has_daylight;
	struct zone_change start, end; /* of daylight saving time */
};

bool zone_rule_parse(struct zone_rule *rule, const char *text);

/* time_s counts from 1970, and is within a million years of it. */
int32_t zone_rule_offset(const struct zone_rule *rule, int64_t time_s, enum zone_clock clock);

/* Returns the seconds from the UTC time of an offset change to the first time after it on the given clock. */
int32_t zone_clock_shift(enum zone_clock clock, int32_t before_s, int32_t after_s);

#endif
