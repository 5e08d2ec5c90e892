/* dates.c - see dates.h. */
#include "shell/import/types/dates.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/base/integer.h"
#include "shell/import/types/date_simplify.h"

#define DIGITS         "0123456789"
#define DAY_S          86400
#define SECOND_NS      1000000000
#define SERIAL_OF_1970 25569
#define SERIAL_MIN     61 /* spreadsheets disagree about the days before March 1900 */
#define DATE_TEXT_MAX  48

static const char *const form_names[] = {"", "dmy", "mdy", "ymd", "serial", "epoch", "epoch-ms", "time"};

struct date_format date_format_named(const char *name)
{
	size_t len = strcspn(name, ":");
	uint64_t year = 0;

	for (enum date_form form = DATE_DMY; form <= DATE_TIME; form++) {
		if (len != strlen(form_names[form]) || strncasecmp(name, form_names[form], len) != 0)
			continue;
		if (name[len] == '\0' || (form <= DATE_YMD && integer_parse(name + len + 1, 1000, 9900, &year)))
			return (struct date_format){form, (int)year};
	}
	return (struct date_format){DATE_NONE, 0};
}

const char *date_form_name(enum date_form form)
{
	return form_names[form];
}

/* -1: too few digits. */
static int64_t take_number(const char **p, size_t digits_min, size_t digits_max)
{
	size_t digits = strspn(*p, DIGITS);
	int64_t value = 0;

	if (digits < digits_min)
		return -1;
	for (size_t i = 0; i < digits && i < digits_max; i++)
		value = value * 10 + *(*p)++ - '0';
	return value;
}

static int take_month(const char **p)
{
	static const char *const names[] = {"january", "february", "march",     "april",   "may",      "june",
					    "july",    "august",   "september", "october", "november", "december"};
	size_t len = strcspn(*p, DIGITS " ,./-");

	for (int i = 0; i < 12 && len >= 3; i++) {
		if (strncasecmp(*p, names[i], len) == 0) {
			*p += len;
			return i + 1;
		}
	}
	return (int)take_number(p, 1, 2);
}

static int take_year(const char **p, int first_year)
{
	if (first_year == 0 || strspn(*p, DIGITS) != 2)
		return (int)take_number(p, 4, 4);
	return first_year + ((int)take_number(p, 2, 2) + 100 - first_year % 100) % 100;
}

static bool take_day(const char **p, const char *order, int first_year, struct tm *day)
{
	const char *start = *p;

	for (const char *part = order; *part != '\0'; part++) {
		if (part > order)
			*p += strspn(*p, " ,./-");
		if (*p > start && strspn(*p - 1, DIGITS) > 1) /* "May 2024" is not May 20, 24 */
			first_year = 0;
		if (*part == 'y')
			day->tm_year = take_year(p, first_year) - 1900;
		else if (*part == 'm')
			day->tm_mon = take_month(p) - 1;
		else
			day->tm_mday = (int)take_number(p, 1, 2);
	}
	return day->tm_year > -1900 && day->tm_mon >= 0 && day->tm_mon < 12 && day->tm_mday > 0 && day->tm_mday <= 31;
}

static bool is_am_or_pm(const char *p)
{
	p += strspn(p, " ");
	return strncasecmp(p, "am", 2) == 0 || strncasecmp(p, "pm", 2) == 0;
}

/* Appends the time at p: " 5:07 PM", " 5 PM", "T17:07:30,25+01:00". If out has no day, the hour may exceed 23. */
static bool append_time(char out[DATE_SIZE], const char *p)
{
	size_t len = strlen(out), gap = strspn(p, " ,Tt");
	int hour, minute = 0, second = 0, fraction_len = 0;
	const char *fraction = "";
	char offset[sizeof("+01:00")];

	p += gap;
	hour = (int)take_number(&p, 1, 2);
	if ((gap == 0 && len > 0) || hour < 0)
		return false;
	if (!is_am_or_pm(p)) {
		if (*p++ != ':')
			return false;
		minute = (int)take_number(&p, 2, 2);
	}
	if (*p == ':') {
		p++;
		second = (int)take_number(&p, 2, 2);
		if (*p == '.' || *p == ',')
			fraction = ++p;
		fraction_len = (int)strspn(fraction, DIGITS);
	}
	p += fraction_len + strspn(p + fraction_len, " ");
	if (hour <= 12 && is_am_or_pm(p)) {
		hour = hour % 12 + ((*p | 0x20) == 'p' ? 12 : 0);
		p += 2 + strspn(p + 2, " ");
	}
	if ((hour > 23 && len > 0) || minute < 0 || minute > 59 || second < 0 || second > 60)
		return false;
	if (strcmp(p, "UTC") == 0 || strcmp(p, "z") == 0)
		p = "Z";
	if (*p != '\0' && strcmp(p, "Z") != 0 &&
	    !((*p == '+' || *p == '-') && p[1 + strspn(p + 1, DIGITS ":")] == '\0'))
		return false;
	if (strchr(p, ':') == NULL && (strlen(p) == 3 || strlen(p) == 5)) { /* SQLite reads neither +01 nor +0100 */
		snprintf(offset, sizeof(offset), "%.3s:%.2s", p, p[3] != '\0' ? p + 3 : "00");
		p = offset;
	} else if (strlen(p) == 2 || (strlen(p) == 5 && p[2] == ':')) { /* nor +1 and +5:30 */
		snprintf(offset, sizeof(offset), "%c0%c:%.2s", p[0], p[1], p[2] != '\0' ? p + 3 : "00");
		p = offset;
	}
	return snprintf(out + len, DATE_SIZE - len, "%s%02d:%02d:%02d%s%.*s%s", len > 0 ? " " : "", hour, minute,
			second, fraction_len > 0 ? "." : "", fraction_len, fraction, p) < (int)(DATE_SIZE - len);
}

static bool count_to_iso(char out[DATE_SIZE], const char *p, enum date_form form)
{
	int64_t sign = *p == '-' ? -1 : 1, whole, billionths = 0, ns = 0;
	time_t seconds;
	struct tm moment;
	size_t len;

	p += sign < 0;
	whole = take_number(&p, 1, form == DATE_SERIAL ? 7 : 15);
	if (*p == '.' || *p == ',')
		for (int64_t scale = SECOND_NS / 10; *++p >= '0' && *p <= '9'; scale /= 10)
			billionths += (*p - '0') * scale;
	if (whole < 0 || *p != '\0' || (form == DATE_SERIAL && sign * whole < SERIAL_MIN))
		return false;
	if (form == DATE_SERIAL) {
		seconds = (whole - SERIAL_OF_1970) * DAY_S + (billionths * DAY_S + SECOND_NS / 2) / SECOND_NS;
	} else {
		ns = sign * (form == DATE_EPOCH ? billionths : whole % 1000 * 1000000 + billionths / 1000);
		seconds = sign * (form == DATE_EPOCH ? whole : whole / 1000) - (ns < 0);
		ns += ns < 0 ? SECOND_NS : 0;
	}
	if (gmtime_r(&seconds, &moment) == NULL || moment.tm_year <= -1900 || moment.tm_year > 9999 - 1900)
		return false;
	len =
	    strftime(out, DATE_SIZE, form == DATE_SERIAL && billionths == 0 ? "%04Y-%m-%d" : "%04Y-%m-%d %T", &moment);
	if (ns != 0)
		snprintf(out + len, DATE_SIZE - len, ".%09d", (int)ns);
	out[len + (ns % 1000 != 0 ? 10 : ns % 1000000 != 0 ? 7 : 4)] = '\0';
	return true;
}

/* False: the month has no such day. */
static bool put_day(char out[DATE_SIZE], const struct tm *day)
{
	static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
	const int year = day->tm_year + 1900;
	const bool has_leap_day = day->tm_mon == 1 && year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
	int digits = year * 10000 + (day->tm_mon + 1) * 100 + day->tm_mday;

	for (char *p = stpcpy(out, "0000-00-00"); p-- > out;) {
		if (*p != '-') {
			*p = (char)('0' + digits % 10);
			digits /= 10;
		}
	}
	return day->tm_mday <= days[day->tm_mon] + has_leap_day;
}

static bool plain_to_iso(char out[DATE_SIZE], const char *text, size_t len, enum date_form form, int first_year)
{
	char copy[DATE_TEXT_MAX + 1] = {0};
	const char *p = copy;
	struct tm day = {0};

	if (len > DATE_TEXT_MAX)
		return false;
	memcpy(copy, text, len);
	out[0] = '\0';
	if (form == DATE_TIME)
		return append_time(out, p);
	if (strspn(p, DIGITS) == 4 && p[4] == '-') /* ISO already */
		form = DATE_YMD;
	if (form >= DATE_SERIAL)
		return count_to_iso(out, p, form);
	if (strspn(p, DIGITS) > 4 && strspn(p, DIGITS) != 8) /* 2024111 may be January or November */
		return false;
	return take_day(&p, form_names[form], first_year, &day) && put_day(out, &day) &&
	       (*p == '\0' || append_time(out, p));
}

bool date_to_iso(char out[DATE_SIZE], const char *text, size_t len, enum date_form form)
{
	return plain_to_iso(out, text, len, form, 0);
}

bool date_convert(char out[DATE_SIZE], const char *text, size_t len, struct date_format format)
{
	char plain[DATE_SIMPLE_SIZE];

	if (plain_to_iso(out, text, len, format.form, format.first_year))
		return true;
	return (format.form <= DATE_YMD || format.form == DATE_TIME) && date_simplify(plain, text, len) &&
	       plain_to_iso(out, plain, strlen(plain), format.form, format.first_year);
}
