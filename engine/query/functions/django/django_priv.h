/* django_priv.h - what the files behind django_functions.h share. */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_DJANGO_PRIV_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_DJANGO_PRIV_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "engine/query/functions/django/django_functions.h"

/* One list for each file. */
extern const struct sql_function django_aggregates[], django_dates[], django_durations[], django_hashes[],
    django_numbers[], django_random[], django_strings[], django_variances[];

/* Never NULL. If memory is short, it returns "" and SQLite fails the statement. */
const char *django_text(sqlite3_value *value);

/* Sets an error that begins with the function's name. */
void django_fail(sqlite3_context *context, const char *format, ...) PRINTF_LIKE(2, 3);

#endif
