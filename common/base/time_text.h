/*
 * time_text.h - points in time as people write them on a command line, and as we print them. Pure.
 */
#ifndef GRIZZLY_COMMON_BASE_TIME_TEXT_H
#define GRIZZLY_COMMON_BASE_TIME_TEXT_H

#include <stdbool.h>
#include <stdint.h>

#define TIME_TEXT_MAX         40
#define TIME_TEXT_SECONDS_MAX 86400

#define UNIX_EPOCH_JULIAN_MS 210866760000000LL /* 1970-01-01 as SQLite counts time */

enum time_direction { TIME_PAST, TIME_FUTURE };

/* RFC 3339 ("2026-11-23T09:00:00.25+01:00"), SQLite's shorter forms in UTC ("2026-11-23 08:00", "2026-11-23"), or
 * seconds since 1970 ("1795420800.5"). Up to six digits of a fraction count, further ones are cut. */
bool time_text_parse(const char *text, uint64_t *time_us);
/* For times that users type: the same, or a duration in that direction, as in "90d", "-1h30m" or "5 minutes ago". */
bool time_text_parse_near(const char *text, uint64_t now_us, enum time_direction direction, uint64_t *time_us);
/* A number of seconds from 0 to TIME_TEXT_SECONDS_MAX, such as "0.5". */
bool time_text_parse_seconds(const char *text, unsigned long *ms);
/* "2026-11-23T08:00:00.123456Z"; "unknown" for 0. */
void time_text_put(uint64_t time_us, char out[TIME_TEXT_MAX]);
/* The same by value. */
struct time_text {
	char text[TIME_TEXT_MAX];
};
struct time_text time_text(uint64_t time_us);
/* "2026-11-23T08:00:00.123Z": the time of a line in any of our logs. Returns out. */
const char *time_text_for_log(uint64_t time_us, char out[TIME_TEXT_MAX]);

#endif
