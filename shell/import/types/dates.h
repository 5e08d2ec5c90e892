/* dates.h - turns dates of a form that the user has named into ISO 8601. Pure; ignores time zone and locale. */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_DATES_H
#define GRIZZLY_SHELL_IMPORT_TYPES_DATES_H

#include <stdbool.h>
#include <stddef.h>

#define DATE_SIZE 64

enum date_form {
	DATE_NONE,
	DATE_DMY, /* 31.01.2024, 31 Jan 2024; a time may follow, as with the next two */
	DATE_MDY,
	DATE_YMD,
	DATE_SERIAL,   /* days, as spreadsheets count them */
	DATE_EPOCH,    /* seconds since 1970, UTC */
	DATE_EPOCH_MS, /* milliseconds */
};

#define DATE_ANY_ORDER (1u << DATE_DMY | 1u << DATE_MDY | 1u << DATE_YMD)

/* A bit for each order in which the text looks like a date, or the bit DATE_NONE if SQLite can read it. */
unsigned date_forms_of(const char *text, size_t len);
enum date_form date_form_named(const char *name); /* DATE_NONE: unknown */
/* Writes "2024-01-31" or "2024-01-31 17:05:00", with fraction and offset as given. False: the text is not such a date.
 * A year needs four digits. */
bool date_to_iso(char out[DATE_SIZE], const char *text, size_t len, enum date_form form);

#endif
