/* date_simplify.c - see date_simplify.h. */
#include "shell/import/types/date_simplify.h"

#include <ctype.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define DIGITS   "0123456789"
#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* No replacement is longer than the text that it replaces. */
struct replacement {
	const char *from, *to;
	bool needs_digit; /* before it */
};

static const char *skip_weekday(const char *p)
{
	static const char *const names[] = {"monday", "tuesday",  "wednesday", "thursday",
					    "friday", "saturday", "sunday"};
	size_t len = strcspn(p, " ,.");

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && len >= 3; i++)
		if (strncasecmp(p, names[i], len) == 0)
			return p + len + strspn(p + len, " ,.");
	return p;
}

static const struct replacement *replacement_at(const char *p, bool follows_digit)
{
	static const struct replacement all[] = {
	    {"st", "", true},      {"nd", "", true},       {"rd", "", true},       {"th", "", true},
	    {". ", " ", true},     {"年", "/", true},      {"月", "/", true},      {"日", "", true},
	    {"년", "/", true},     {"월", "/", true},      {"일", "", true},       {" at ", " ", false},
	    {" of ", " ", false},  {"\u00a0", " ", false}, {"\u202f", " ", false}, {"a.m.", "am", false},
	    {"p.m.", "pm", false}, {"GMT+", "+", false},   {"GMT-", "-", false},   {"UTC+", "+", false},
	    {"UTC-", "-", false},  {"GMT", "UTC", false},  {"A.M.", "am", false},  {"P.M.", "pm", false},
	};

	for (const struct replacement *r = all; r < all + sizeof(all) / sizeof(all[0]); r++)
		if (*p == r->from[0] && (follows_digit || !r->needs_digit) && strncmp(p, r->from, strlen(r->from)) == 0)
			return r;
	return NULL;
}

static void replace_ornaments(char *out, const char *p)
{
	size_t digits = 0; /* just before p */

	while (*p != '\0' && !(digits > 0 && strcmp(p, ".") == 0)) {
		const struct replacement *r = replacement_at(p, digits > 0);

		if (r != NULL)
			out = stpcpy(out, r->to);
		else
			*out++ = *p == ':' && digits == 4 ? ' ' : *p; /* web servers log 29/Dec/2026:17:00:00 */
		digits = isdigit((uint8_t)*p) ? digits + 1 : 0;
		p += r != NULL ? strlen(r->from) : 1;
	}
	*out = '\0';
}

/* After an offset, the zone's name adds nothing: "+0100 CET", "+0100 (Central European Time)". */
static void cut_zone_name(char *text)
{
	char *sign = strpbrk(text + strcspn(text, ":"), "+-");
	const char *name;

	if (sign == NULL || strspn(sign + 1, DIGITS) != 4 || sign[5] != ' ')
		return;
	name = sign + strlen("+0100 ");
	if (name[strspn(name, CAPITALS)] == '\0' || (name[0] == '(' && name[strlen(name) - 1] == ')'))
		sign[5] = '\0';
}

/* asctime(), date and git write the year after the time, with a zone on either side: "Dec 29 17:00:00 UTC 2026". */
static void move_year_forward(char *text)
{
	char month[4], day[3], time[20], first[8], second[8] = "", surplus;
	int count = sscanf(text, "%3[A-Za-z] %2[0-9] %19[0-9:.] %7s %7s %c", month, day, time, first, second, &surplus);
	bool is_year_first;

	if (count < 4 || count > 5 || strchr(time, ':') == NULL)
		return;
	is_year_first = isdigit((uint8_t)first[0]);
	snprintf(text, DATE_SIMPLE_SIZE, "%s %s %s %s %s", month, day, is_year_first ? first : second, time,
		 is_year_first ? second : first);
}

bool date_simplify(char out[DATE_SIMPLE_SIZE], const char *text, size_t len)
{
	char copy[DATE_SIMPLE_SIZE] = {0};

	if (len >= sizeof(copy) || memchr(text, '\0', len) != NULL)
		return false;
	memcpy(copy, text, len);
	replace_ornaments(out, skip_weekday(copy));
	cut_zone_name(out);
	move_year_forward(out);
	return true;
}
