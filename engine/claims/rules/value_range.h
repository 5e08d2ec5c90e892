/*
 * value_range.h - a range of SQL values, in a fixed size.
 *
 * Its ends are sort keys, which memcmp() orders as SQLite orders the values. A long text or blob is truncated, so a
 * single value also has a hash. Texts that any built-in collation treats as equal have the same hash. Pure.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_RULES_VALUE_RANGE_H
#define GRIZZLY_ENGINE_CLAIMS_RULES_VALUE_RANGE_H

#include "common/api/request.h"

#define SORT_KEY_SIZE 32

enum collation { COLLATION_BINARY, COLLATION_NOCASE, COLLATION_RTRIM, COLLATION_UNKNOWN };

enum comparison {
	COMPARE_EQUAL,
	COMPARE_ALIKE, /* equal in any built-in collation */
	COMPARE_BELOW, /* as in ORDER BY, NULL is below all other values */
	COMPARE_AT_MOST,
	COMPARE_ABOVE,
	COMPARE_AT_LEAST,
};

struct value_range {
	uint64_t hash; /* of a single value; else 0 */
	uint8_t low[SORT_KEY_SIZE], high[SORT_KEY_SIZE];
};

/* The values of a column that compare so with v, which has the column's affinity. */
struct value_range value_range_of(enum comparison comparison, const struct query_value *v, enum collation collation);

bool value_range_precedes(const struct value_range *a, const struct value_range *b); /* with all its values */
bool value_ranges_overlap(const struct value_range *a, const struct value_range *b);
bool value_range_intersect(struct value_range *r, const struct value_range *other); /* false: they do not overlap */
void value_range_widen(struct value_range *r, const struct value_range *other);

#endif
