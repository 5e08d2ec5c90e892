/*
 * counter_values.h - the values of last_insert_rowid(), changes() and total_changes(), which a stream takes from one
 * connection or node to the next. Pure.
 */
#ifndef GRIZZLY_COMMON_API_COUNTER_VALUES_H
#define GRIZZLY_COMMON_API_COUNTER_VALUES_H

#include <stdbool.h>
#include <stdint.h>

/* Passes query_request.counters to another node. */
#define COUNTER_VALUES_HEADER      "Grizzly-Counter-Values"
#define COUNTER_VALUES_HEADER_SIZE 96

struct counter_values {
	int64_t last_rowid, changes, total_changes;
};

static inline bool counter_values_are_zero(const struct counter_values *values)
{
	return values->last_rowid == 0 && values->changes == 0 && values->total_changes == 0;
}

/* Returns the header for struct remote_request, which does not send it if all values are 0. */
const char *counter_values_format_header(char out[COUNTER_VALUES_HEADER_SIZE], const struct counter_values *values);
/* Reads the header's value. False: it is malformed. */
bool counter_values_parse(struct counter_values *out, const char *text);

#endif
