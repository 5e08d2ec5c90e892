/* rowid_set.c - see rowid_set.h. */
#include "engine/query/functions/rowid_set.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"

static bool lies_apart_below(struct rowid_range low, struct rowid_range high)
{
	return low.last < high.first && low.last + 1 < high.first;
}

/* Puts one range in the place of those from start to before end. */
static void replace(struct rowid_set *set, size_t start, size_t end, struct rowid_range range)
{
	memmove(set->ranges + start + 1, set->ranges + end, (set->count - end) * sizeof(range));
	set->ranges[start] = range;
	set->count = set->count + 1 - (end - start);
}

void rowid_set_add(struct rowid_set *set, struct rowid_range added)
{
	size_t start, end = set->count;

	assert(added.first <= added.last);
	if (!ARRAY_RESERVE(set->ranges, set->capacity, set->count + 1)) {
		set->has_all = true;
		return;
	}
	while (end > 0 && lies_apart_below(added, set->ranges[end - 1]))
		end--;
	for (start = end; start > 0 && !lies_apart_below(set->ranges[start - 1], added); start--) {
		added.first = MIN(added.first, set->ranges[start - 1].first);
		added.last = MAX(added.last, set->ranges[start - 1].last);
	}
	replace(set, start, end, added);
	if (set->count == ROWID_SET_RANGES_MAX)
		replace(set, 0, 2, (struct rowid_range){set->ranges[0].first, set->ranges[1].last});
}

bool rowid_set_has(const struct rowid_set *set, int64_t rowid)
{
	for (size_t i = set->count; i > 0 && rowid <= set->ranges[i - 1].last; i--)
		if (rowid >= set->ranges[i - 1].first)
			return true;
	return set->has_all;
}

void rowid_set_clear(struct rowid_set *set)
{
	free(set->ranges);
	*set = (struct rowid_set){0};
}
