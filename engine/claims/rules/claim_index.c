/* claim_index.c - see claim_index.h. */
#include "engine/claims/rules/claim_index.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct claim_group {
	LIST_ENTRY(claim_group) listed;
	struct claim_shape shape;
	uint64_t hash;
	bool is_apart;         /* its entries have one owner */
	struct claim_list all; /* never empty */
};

static uint64_t mix(uint64_t hash, uint64_t value)
{
	hash = (hash ^ value) * 0x9E3779B97F4A7C15;
	return hash ^ hash >> 32;
}

static size_t slot_of(const struct claim_group *g, const struct row_claim *c, int column)
{
	return mix(g->hash + (uint64_t)column, row_claim_range(c, column)->hash) % CLAIM_INDEX_VALUES;
}

static size_t link_count(const struct row_claim *c)
{
	return 1 + (size_t)__builtin_popcountll(c->shape.pinned);
}

struct claim_entry *claim_entry_create(const struct row_claim *c)
{
	const size_t offset = sizeof(struct claim_entry) + link_count(c) * sizeof(struct claim_link);
	const size_t size = row_claim_size(c);
	struct claim_entry *e = malloc(offset + size);

	if (e == NULL)
		return NULL;
	*e = (struct claim_entry){.bytes = offset + size + sizeof(struct claim_group)};
	e->claim = memcpy((char *)e + offset, c, size);
	return e;
}

/* ---- lists */

static void append(struct claim_list *list, struct claim_link *link, struct claim_entry *e)
{
	if (list->count++ == 0) {
		*link = (struct claim_link){link, link, list, e};
		list->oldest = link;
		return;
	}
	*link = (struct claim_link){list->oldest->older, list->oldest, list, e};
	link->older->newer = link;
	link->newer->older = link;
}

static void detach(const struct claim_link *link)
{
	struct claim_list *list = link->list;

	assert(list->count > 0);
	list->count--;
	link->older->newer = link->newer;
	link->newer->older = link->older;
	if (list->oldest == link)
		list->oldest = list->count > 0 ? link->newer : NULL;
}

/* ---- the index */

static bool is_group_of(const struct claim_group *g, const struct claim_owner *o)
{
	return g->is_apart && g->all.oldest->entry->owner == o;
}

static bool belongs_in(const struct claim_group *g, const struct claim_entry *e, bool is_apart)
{
	if (!claim_shapes_equal(&g->shape, &e->claim->shape))
		return false;
	return is_apart ? is_group_of(g, e->owner) && g->shape.has_old_rows == e->claim->shape.has_old_rows
			: !g->is_apart;
}

static struct claim_group *group_for(struct claim_index *x, const struct claim_entry *e, bool is_apart)
{
	const struct claim_shape *shape = &e->claim->shape;
	struct claim_group *g;

	LIST_FOREACH(g, &x->groups[shape->table % CLAIM_INDEX_TABLES], listed)
		if (belongs_in(g, e, is_apart))
			return g;
	if ((g = malloc(sizeof(*g))) == NULL)
		return NULL;
	*g = (struct claim_group){.shape = *shape, .is_apart = is_apart};
	g->hash = mix(mix(mix(shape->table, shape->kind), shape->columns), shape->ranged);
	LIST_INSERT_HEAD(&x->groups[shape->table % CLAIM_INDEX_TABLES], g, listed);
	return g;
}

static bool add(struct claim_index *x, struct claim_entry *e, bool is_apart)
{
	struct claim_link *link = e->links;

	assert(e->group == NULL);
	if ((e->group = group_for(x, e, is_apart)) == NULL)
		return false;
	append(&e->group->all, link, e);
	for (uint64_t left = e->claim->shape.pinned; left != 0;)
		append(&x->values[slot_of(e->group, e->claim, columns_take(&left))], ++link, e);
	return true;
}

bool claim_index_add(struct claim_index *x, struct claim_entry *e)
{
	return add(x, e, false);
}

bool claim_index_add_apart(struct claim_index *x, struct claim_entry *e)
{
	assert(e->owner != NULL);
	return add(x, e, true);
}

void claim_index_remove(struct claim_entry *e)
{
	if (e->group == NULL)
		return;
	for (size_t i = link_count(e->claim); i > 0; i--)
		detach(&e->links[i - 1]);
	if (e->group->all.count == 0) {
		LIST_REMOVE(e->group, listed);
		free(e->group);
	}
	e->group = NULL;
}

static const struct claim_list *shortest_list(const struct claim_index *x, const struct claim_group *g,
					      const struct row_claim *c)
{
	const struct claim_list *shortest = &g->all;

	for (uint64_t left = g->shape.pinned & c->shape.pinned & claim_compared_columns(c, &g->shape); left != 0;) {
		const struct claim_list *list = &x->values[slot_of(g, c, columns_take(&left))];

		if (list->count < shortest->count)
			shortest = list;
	}
	return shortest;
}

static const struct claim_entry *find_in_group(const struct claim_index *x, const struct claim_group *g,
					       struct claim_search *search)
{
	const struct claim_list *list = shortest_list(x, g, search->claim);
	const struct claim_link *link;

	if (list->count == 0)
		return NULL;
	link = search->is_oldest_first ? list->oldest : list->oldest->older;
	for (size_t i = 0; i < list->count; i++) {
		const enum claim_visit visit =
		    link->entry->group == g ? search->visit(search, link->entry) : VISIT_NEXT;

		if (visit != VISIT_NEXT && (visit != VISIT_NEXT_OWNER || g->is_apart))
			return visit == VISIT_FOUND ? link->entry : NULL;
		link = search->is_oldest_first ? link->newer : link->older;
	}
	return NULL;
}

const struct claim_entry *claim_index_find(const struct claim_index *x, struct claim_search *search)
{
	const struct claim_shape *shape = &search->claim->shape;
	const struct claim_entry *found;
	const struct claim_group *g;

	LIST_FOREACH(g, &x->groups[shape->table % CLAIM_INDEX_TABLES], listed)
		if (claim_shapes_conflict(&g->shape, shape) && !is_group_of(g, search->ignored) &&
		    (found = find_in_group(x, g, search)) != NULL)
			return found;
	return NULL;
}
