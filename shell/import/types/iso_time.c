/* iso_time.c - see iso_time.h. */
#include "shell/import/types/iso_time.h"

#include <string.h>

#define ZONE_NAME_MAX 5

struct cursor {
	const char *p, *end;
};

static inline bool take_any(struct cursor *c, const char *characters)
{
	for (; c->p < c->end && *characters != '\0'; characters++) {
		if (*c->p == *characters) {
			c->p++;
			return true;
		}
	}
	return false;
}

/* Returns how many characters it has taken. */
static inline size_t take_range(struct cursor *c, char first, char last)
{
	const char *start = c->p;

	while (c->p < c->end && *c->p >= first && *c->p <= last)
		c->p++;
	return (size_t)(c->p - start);
}

static inline size_t take_digits(struct cursor *c)
{
	return take_range(c, '0', '9');
}

static inline bool take_two_digits(struct cursor *c, int min, int max)
{
	const int value = take_digits(c) == 2 ? (c->p[-2] - '0') * 10 + c->p[-1] - '0' : -1;

	return value >= min && value <= max;
}

static bool take_hour_and_minute(struct cursor *c, int hour_max)
{
	return take_two_digits(c, 0, hour_max) && take_any(c, ":") && take_two_digits(c, 0, 59);
}

bool iso_is_time(const char *text, size_t len)
{
	struct cursor c = {text, text + len};

	if (!take_hour_and_minute(&c, 24))
		return false;
	if (take_any(&c, ":") && (!take_two_digits(&c, 0, 59) || (take_any(&c, ".") && take_digits(&c) == 0)))
		return false;
	take_any(&c, " ");
	if (!take_any(&c, "Zz") && take_any(&c, "+-") && !take_hour_and_minute(&c, 14))
		return false;
	return c.p == c.end;
}

bool iso_is_date(const char *text, size_t len)
{
	struct cursor c = {text, text + len};

	if (take_digits(&c) != 4 || !take_any(&c, "-") || !take_two_digits(&c, 1, 12) || !take_any(&c, "-") ||
	    !take_two_digits(&c, 1, 31))
		return false;
	return c.p == c.end || (take_any(&c, " T") && iso_is_time(c.p, (size_t)(c.end - c.p)));
}

/* Newer locales put a no-break space before AM and PM. */
static void skip_blanks(struct cursor *c)
{
	while (take_any(c, " \u00a0\u202f"))
		continue;
}

static bool take_am_or_pm(struct cursor *c)
{
	struct cursor ahead = *c;

	skip_blanks(&ahead);
	if (!take_any(&ahead, "AaPp"))
		return false;
	take_any(&ahead, ".");
	if (!take_any(&ahead, "Mm"))
		return false;
	take_any(&ahead, ".");
	*c = ahead;
	return true;
}

bool iso_resembles_time(const char *text, size_t len)
{
	struct cursor c = {text, text + len};
	size_t digits;
	bool has_colon;

	take_any(&c, " T");
	digits = take_digits(&c);
	if (digits == 0 || digits > 3)
		return false;
	has_colon = take_any(&c, ":");
	if ((has_colon || take_any(&c, ".")) && !take_two_digits(&c, 0, 59))
		return false;
	if (take_any(&c, ":") && take_digits(&c) != 2)
		return false;
	if (take_any(&c, ".,:"))
		take_digits(&c);
	if (!take_am_or_pm(&c) && !has_colon)
		return false;
	skip_blanks(&c);
	if (take_range(&c, 'A', 'Z') > ZONE_NAME_MAX)
		return false;
	if (take_any(&c, "+-") && take_digits(&c) > 0 && take_any(&c, ":"))
		take_digits(&c);
	return c.p == c.end;
}

static bool take_month_or_day(struct cursor *c)
{
	const size_t digits = take_any(c, "-:/") ? take_digits(c) : 0;

	return digits == 1 || (digits == 2 && c->p[-2] <= '3');
}

bool iso_resembles_date(const char *text, size_t len)
{
	struct cursor c = {text, text + len};
	size_t digits;

	skip_blanks(&c);
	digits = take_digits(&c);
	if (digits == strlen("20240131"))
		return take_any(&c, "T ") && (iso_resembles_time(c.p, (size_t)(c.end - c.p)) || take_digits(&c) >= 4);
	if (digits != 4 || !take_month_or_day(&c) || !take_month_or_day(&c))
		return false;
	if (take_any(&c, "-")) /* 2024-01-31-001 is more likely a serial number. */
		return take_digits(&c) == 2 && take_any(&c, ".:-");
	while (take_any(&c, " ,Tt_+:Z"))
		continue;
	return c.p == c.end || take_digits(&c) > 0;
}
