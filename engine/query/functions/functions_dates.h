/* functions_dates.h - the indexes that depend on the date features which Grizzly adds to an SQLite before 3.46. */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_FUNCTIONS_DATES_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_FUNCTIONS_DATES_H

#include <stdbool.h>

/* Follows the libraries of such an index (functions.h). Raise it when those features change their results. */
#define FUNCTIONS_DATES_REVISION ", dates 2"

/* Whether the text may use them. It does not see a format or a modifier that is computed. */
bool functions_dates_are_used(const char *sql);

#endif
