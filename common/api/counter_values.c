/* counter_values.c - see counter_values.h. The header has a negative rowid as an unsigned number. */
#include "common/api/counter_values.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/integer.h"

#define COUNT_MAX (INT64_MAX / 2) /* so that further changes cannot overflow */

const char *counter_values_format_header(char out[COUNTER_VALUES_HEADER_SIZE], const struct counter_values *values)
{
	if (counter_values_are_zero(values))
		return COUNTER_VALUES_HEADER ":";
	snprintf(out, COUNTER_VALUES_HEADER_SIZE, COUNTER_VALUES_HEADER ": %" PRIu64 ",%" PRId64 ",%" PRId64,
		 (uint64_t)values->last_rowid, values->changes, values->total_changes);
	return out;
}

bool counter_values_parse(struct counter_values *out, const char *text)
{
	uint64_t rowid, changes, total;

	if ((text = integer_take(text, 0, UINT64_MAX, &rowid)) == NULL || *text != ',')
		return false;
	if ((text = integer_take(text + 1, 0, COUNT_MAX, &changes)) == NULL || *text != ',')
		return false;
	if (!integer_parse(text + 1, 0, COUNT_MAX, &total))
		return false;
	*out = (struct counter_values){(int64_t)rowid, (int64_t)changes, (int64_t)total};
	return true;
}
