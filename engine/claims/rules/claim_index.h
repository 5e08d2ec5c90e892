/*
 * claim_index.h - finds the claims that conflict with a given one, without looking at those of other rows.
 *
 * Claims are grouped by shape, and hashed by each value that they pin. In each group that can conflict, a search reads
 * the shortest list of a value that both sides pin. Only if there is none does it read the whole group. An owner
 * with many claims has groups of its own, so that a search can skip them at once. Pure.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_RULES_CLAIM_INDEX_H
#define GRIZZLY_ENGINE_CLAIMS_RULES_CLAIM_INDEX_H

#include <sys/queue.h>

#include "engine/claims/rules/row_claim.h"

#define CLAIM_INDEX_TABLES 256
#define CLAIM_INDEX_VALUES 32768

/* A copy of a claim, in at most one index. One allocation, for free(). */
struct claim_entry {
	const struct row_claim *claim;
	size_t bytes;

	/* For the index's user. */
	struct claim_owner *owner;
	struct claim_entry *next;
	union {
		uint64_t position; /* among its owner's claims */
		uint64_t commit;   /* in the history: the number of its commit */
	};

	/* Private. */
	struct claim_group *group;
	struct claim_link {
		struct claim_link *older, *newer; /* in a ring */
		struct claim_list *list;
		struct claim_entry *entry;
	} links[]; /* for the group, and for each pinned column */
};

struct claim_list {
	struct claim_link *oldest;
	size_t count;
};

/* All zero: empty. */
struct claim_index {
	LIST_HEAD(, claim_group) groups[CLAIM_INDEX_TABLES];
	struct claim_list values[CLAIM_INDEX_VALUES];
};

struct claim_entry *claim_entry_create(const struct row_claim *c); /* NULL: out of memory */

/* False: memory is short, and the entry stays outside the index. Removing such an entry does nothing. */
bool claim_index_add(struct claim_index *x, struct claim_entry *e);
bool claim_index_add_apart(struct claim_index *x, struct claim_entry *e); /* to a group that has only its owner's */
void claim_index_remove(struct claim_entry *e);

enum claim_visit {
	VISIT_NEXT,
	VISIT_NEXT_OWNER, /* the search may skip this owner's other entries of this shape */
	VISIT_NEXT_GROUP,
	VISIT_FOUND,
};

struct claim_search {
	const struct row_claim *claim;
	bool is_oldest_first; /* within a group */
	/* Gets each entry that conflicts, and some that do not. */
	enum claim_visit (*visit)(struct claim_search *search, const struct claim_entry *e);
	const struct claim_owner *ignored; /* visit() need not get its entries; may be NULL */
};

/* Returns the entry for which visit() has returned VISIT_FOUND, or NULL. */
const struct claim_entry *claim_index_find(const struct claim_index *x, struct claim_search *search);

#endif
