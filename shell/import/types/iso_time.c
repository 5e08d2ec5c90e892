/* iso_time.c - see dates.h: recognises the dates and times that SQLite reads. Pure. */
#include "shell/import/types/dates.h"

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

/* Returns how many it has taken. */
static inline size_t take_digits(struct cursor *c)
{
	const char *start = c->p;

	while (c->p < c->end && *c->p >= '0' && *c->p <= '9')
		c->p++;
	return (size_t)(c->p - start);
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
