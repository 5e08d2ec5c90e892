/* dates.h - recognises ISO 8601, and turns dates of a known form into it. Pure; ignores time zone and locale. */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_DATES_H
#define GRIZZLY_SHELL_IMPORT_TYPES_DATES_H

#include <stdbool.h>
#include <stddef.h>

#define DATE_SIZE   64
#define ISO_DAY_LEN 10

enum date_form {
	DATE_NONE,
	DATE_DMY, /* 31.01.2024, 31 Jan 2024; a time may follow, as with the next two */
	DATE_MDY,
	DATE_YMD,
	DATE_SERIAL,   /* days, as spreadsheets count them */
	DATE_EPOCH,    /* seconds since 1970, UTC */
	DATE_EPOCH_MS, /* milliseconds */
	DATE_TIME,     /* of day, without a date: 6:00:00, 9:05 PM, or 25:10:00 as in timetables */
};

/* What --date says about a column. */
struct date_format {
	enum date_form form;
	int first_year; /* a year of two digits is this one or one of the next 99; 0: a year needs four digits */
};

/* Parses "dmy" or "dmy:1969". The form is DATE_NONE if the name is invalid. */
struct date_format date_format_named(const char *name);
const char *date_form_name(enum date_form form);
/* Writes "2024-01-31" or "2024-01-31 17:05:00", with fraction and offset as given. False: the text is not a plain date
 * of this form. A year needs four digits. */
bool date_to_iso(char out[DATE_SIZE], const char *text, size_t len, enum date_form form);
/* The same, but it also accepts what date_simplify() does, and short years if the format allows them. */
bool date_convert(char out[DATE_SIZE], const char *text, size_t len, struct date_format format);

/* "17:05", with optional seconds, fraction and offset. */
bool iso_is_time(const char *text, size_t len);
/* "2024-01-31", perhaps with a blank or a T and such a time. */
bool iso_is_date(const char *text, size_t len);

#endif
