/*
 * rowid_set.h - a set of rowids in bounded memory. It may contain more than was added, but never less. Pure.
 *
 * When it runs out of ranges it joins the lowest two, because only recent rowids are looked up.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_ROWID_SET_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_ROWID_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ROWID_SET_RANGES_MAX 256

struct rowid_range {
	int64_t first, last;
};

/* All zero: empty. */
struct rowid_set {
	struct rowid_range *ranges; /* ascending, with a rowid between any two */
	size_t count, capacity;
	bool has_all;
};

void rowid_set_add(struct rowid_set *set, struct rowid_range added);
bool rowid_set_has(const struct rowid_set *set, int64_t rowid);
void rowid_set_clear(struct rowid_set *set); /* also frees its memory */

#endif
