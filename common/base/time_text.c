/* time_text.c - see time_text.h. */
#include "common/base/time_text.h"

#include <ctype.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/clock.h"
#include "common/base/integer.h"

#define SECONDS_MAX     253402300799u /* the end of the year 9999 */
#define DURATION_MAX_US (36500 * UINT64_C(86400000000))

/* Exactly so many digits. */
static bool take_digits(const char **at, unsigned digits, unsigned min, unsigned max, unsigned *out)
{
	unsigned v = 0;

	for (; digits > 0; digits--, (*at)++) {
		if (!isdigit((unsigned char)**at))
			return false;
		v = v * 10 + (unsigned)(**at - '0');
	}
	*out = v;
	return v >= min && v <= max;
}

static bool take_char(const char **at, const char *any)
{
	if (**at == '\0' || strchr(any, **at) == NULL)
		return false;
	(*at)++;
	return true;
}

/* ".25" is 250000; nothing is 0. */
static bool take_fraction(const char **at, uint64_t *us)
{
	unsigned scale = 100000;

	*us = 0;
	if (!take_char(at, "."))
		return true;
	if (!isdigit((unsigned char)**at))
		return false;
	for (; isdigit((unsigned char)**at); (*at)++, scale /= 10)
		*us += (uint64_t)(**at - '0') * scale;
	return true;
}

/* "Z" or "+01:00": seconds east of Greenwich. Without a zone the time is in UTC, as in SQLite. */
static bool take_zone(const char **at, int64_t *east_s)
{
	int64_t sign = **at == '-' ? -1 : 1;
	unsigned hours, minutes;

	*east_s = 0;
	if (**at == '\0' || take_char(at, "Zz"))
		return true;
	if (!take_char(at, "+-") || !take_digits(at, 2, 0, 23, &hours) || !take_char(at, ":") ||
	    !take_digits(at, 2, 0, 59, &minutes))
		return false;
	*east_s = sign * (int64_t)(hours * 3600 + minutes * 60);
	return true;
}

static bool parse_date(const char *at, uint64_t *time_us)
{
	unsigned year, month, day, hour = 0, minute = 0, second = 0;
	struct tm tm = {0}, back;
	int64_t seconds, east_s;
	uint64_t us = 0;
	time_t t;

	if (!take_digits(&at, 4, 1970, 9999, &year) || !take_char(&at, "-") || !take_digits(&at, 2, 1, 12, &month) ||
	    !take_char(&at, "-") || !take_digits(&at, 2, 1, 31, &day))
		return false;
	if (*at != '\0' && (!take_char(&at, "Tt ") || !take_digits(&at, 2, 0, 23, &hour) || !take_char(&at, ":") ||
			    !take_digits(&at, 2, 0, 59, &minute)))
		return false;
	if ((take_char(&at, ":") && (!take_digits(&at, 2, 0, 60, &second) || !take_fraction(&at, &us))) ||
	    !take_zone(&at, &east_s) || *at != '\0')
		return false;
	tm.tm_year = (int)year - 1900;
	tm.tm_mon = (int)month - 1;
	tm.tm_mday = (int)day;
	t = timegm(&tm);
	if (gmtime_r(&t, &back) == NULL || back.tm_mday != (int)day) /* February 30 */
		return false;
	seconds = (int64_t)t + (int64_t)(hour * 3600 + minute * 60 + second) - east_s;
	if (seconds < 0)
		return false;
	*time_us = (uint64_t)seconds * 1000000 + us;
	return true;
}

static bool parse_seconds(const char *at, uint64_t *time_us)
{
	uint64_t seconds, us;

	at = integer_take(at, 0, SECONDS_MAX, &seconds);
	if (at == NULL || !take_fraction(&at, &us) || *at != '\0')
		return false;
	*time_us = seconds * 1000000 + us;
	return true;
}

bool time_text_parse(const char *text, uint64_t *time_us)
{
	return parse_date(text, time_us) || parse_seconds(text, time_us);
}

/* Takes "5m" or "1.5 hours", and the spaces after it. Returns microseconds, or 0. */
static uint64_t take_duration(const char **at)
{
	static const struct {
		const char *names;
		uint64_t ms;
	} units[] = {{" ms ", 1},
		     {" s sec secs second seconds ", 1000},
		     {" m min mins minute minutes ", 60000},
		     {" h hr hrs hour hours ", 3600000},
		     {" d day days ", 86400000},
		     {" w week weeks ", 604800000}};
	uint64_t count, millionths;
	const char *p = integer_take(*at, 0, UINT32_MAX, &count);
	char name[12];
	size_t len;

	if (p == NULL || !take_fraction(&p, &millionths))
		return 0;
	p += strspn(p, " ");
	len = strcspn(p, " 0123456789");
	snprintf(name, sizeof(name), " %.*s ", (int)len, p);
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
		if (strstr(units[i].names, name) != NULL && count * units[i].ms <= DURATION_MAX_US / 1000) {
			*at = p + len + strspn(p + len, " ");
			return count * units[i].ms * 1000 + millionths * units[i].ms / 1000;
		}
	}
	return 0;
}

bool time_text_parse_near(const char *text, uint64_t now_us, enum time_direction direction, uint64_t *time_us)
{
	const bool is_past = direction == TIME_PAST;
	const char *at = text + (*text == (is_past ? '-' : '+'));
	uint64_t us = 0;

	for (const char *before = NULL; at != before && us <= DURATION_MAX_US; us += take_duration(&at))
		before = at;
	if (us == 0)
		return time_text_parse(text, time_us);
	*time_us = is_past ? now_us - us : now_us + us;
	return us <= (is_past ? now_us : DURATION_MAX_US) && (*at == '\0' || (is_past && strcmp(at, "ago") == 0));
}

static const char *put_time(uint64_t time_us, int digits, unsigned fraction, char out[TIME_TEXT_MAX])
{
	char date[sizeof("2026-11-23T08:00:00") + 2]; /* a year may have six digits */

	clock_format(date, sizeof(date), time_us, "%Y-%m-%dT%H:%M:%S");
	snprintf(out, TIME_TEXT_MAX, "%s.%0*uZ", date, digits, fraction);
	return out;
}

void time_text_put(uint64_t time_us, char out[TIME_TEXT_MAX])
{
	if (time_us == 0)
		snprintf(out, TIME_TEXT_MAX, "unknown");
	else
		put_time(time_us, 6, (unsigned)(time_us % 1000000), out);
}

struct time_text time_text(uint64_t time_us)
{
	struct time_text time;

	time_text_put(time_us, time.text);
	return time;
}

const char *time_text_for_log(uint64_t time_us, char out[TIME_TEXT_MAX])
{
	return put_time(time_us, 3, (unsigned)(time_us / 1000 % 1000), out);
}

bool time_text_parse_seconds(const char *text, unsigned long *ms)
{
	char *end;
	double seconds = strtod(text, &end);

	if (end == text || *end != '\0' || !(seconds >= 0 && seconds <= TIME_TEXT_SECONDS_MAX))
		return false;
	*ms = (unsigned long)(seconds * 1000);
	return true;
}
