/* iso_time.h - recognises the dates and times that SQLite reads. Pure. */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_ISO_TIME_H
#define GRIZZLY_SHELL_IMPORT_TYPES_ISO_TIME_H

#include <stdbool.h>
#include <stddef.h>

#define ISO_DAY_LEN 10

/* "17:05", with optional seconds, fraction and offset. */
bool iso_is_time(const char *text, size_t len);
/* "2024-01-31", perhaps with a blank or a T and such a time. */
bool iso_is_date(const char *text, size_t len);

#endif
