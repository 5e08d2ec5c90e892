/* date_simplify.h - removes the weekday and other ornaments from a date, so that dates.c can read it. Pure. */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_DATE_SIMPLIFY_H
#define GRIZZLY_SHELL_IMPORT_TYPES_DATE_SIMPLIFY_H

#include <stdbool.h>
#include <stddef.h>

#define DATE_SIMPLE_SIZE 96

/* Turns "Tue, 29th Dec 2026 at 17:00 GMT" into "29 Dec 2026 17:00 UTC". It does not check that the text is a date.
 * False: the text is too long, or has a NUL. */
bool date_simplify(char out[DATE_SIMPLE_SIZE], const char *text, size_t len);

#endif
