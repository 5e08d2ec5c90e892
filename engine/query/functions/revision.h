/* revision.h - the indexes that depend on functions whose results have been corrected since a release. Pure. */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_REVISION_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_REVISION_H

#include <stdbool.h>

/* Follows the libraries of such an index (functions.h). Raise it when those functions change their results again. */
#define FUNCTIONS_REVISION ", functions 2"

/* Whether the text may use the date features that Grizzly adds to an SQLite before 3.46, or a corrected feature of
 * REGEXP. They do not see a format, modifier or pattern that is computed. */
bool functions_dates_are_used(const char *sql);
bool functions_regexp_is_revised(const char *sql);

static inline bool functions_are_revised(const char *sql)
{
	return functions_dates_are_used(sql) || functions_regexp_is_revised(sql);
}

#endif
