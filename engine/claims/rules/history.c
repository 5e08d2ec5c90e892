/* history.c - see history.h. */
#include "engine/claims/rules/history.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/container.h"

struct history_search {
	struct claim_search search;
	uint64_t snapshot;
};

void write_history_forget(struct write_history *h, uint64_t up_to_commit)
{
	assert(up_to_commit <= h->last_commit);
	while (h->oldest != NULL && h->oldest->commit <= up_to_commit) {
		struct claim_entry *e = h->oldest;

		h->oldest = e->next;
		h->last_forgotten = e->commit;
		if (e->claim->shape.table == SCHEMA_TABLE)
			h->last_of_any_table = e->commit;
		else if (e->claim->shape.ignores_locks && e->claim->shape.columns == ALL_COLUMNS)
			h->last_of_table[e->claim->shape.table % CLAIM_INDEX_TABLES] = e->commit;
		h->bytes -= e->bytes;
		claim_index_remove(e);
		free(e);
	}
	assert((h->oldest == NULL) == (h->bytes == 0));
}

void write_history_add(struct write_history *h, struct claim_entry *writes)
{
	bool is_everything = false;

	h->last_commit++;
	for (struct claim_entry *e = writes, *next; e != NULL; e = next) {
		next = e->next;
		if (e->claim->shape.columns == 0) { /* A lock or a key claim outdates no read. */
			free(e);
			continue;
		}
		*(h->oldest != NULL ? &h->newest->next : &h->oldest) = e;
		e->next = NULL;
		e->owner = NULL;
		e->commit = h->last_commit;
		is_everything |= !claim_index_add(&h->index, e);
		h->newest = e;
		h->bytes += e->bytes;
		is_everything |= e->claim->shape.table == SCHEMA_TABLE;
	}
	if (is_everything)
		write_history_forget(h, h->last_commit);
	while (h->bytes > WRITE_HISTORY_BYTES_MAX)
		write_history_forget(h, h->oldest->commit);
}

bool write_history_lacks_rows(const struct write_history *h, uint64_t snapshot, uint64_t table)
{
	return snapshot < h->last_of_any_table || snapshot < h->last_of_table[table % CLAIM_INDEX_TABLES];
}

static enum claim_visit visit(struct claim_search *search, const struct claim_entry *e)
{
	if (e->commit <= CONTAINER_OF(search, struct history_search, search)->snapshot)
		return VISIT_NEXT_GROUP;
	return row_claims_conflict(search->claim, e->claim) ? VISIT_FOUND : VISIT_NEXT;
}

bool write_history_outdates(const struct write_history *h, uint64_t snapshot, const struct row_claim *read)
{
	struct history_search s = {{.claim = read, .visit = visit}, snapshot};

	if (snapshot < h->last_forgotten)
		return true;
	return snapshot < h->last_commit && claim_index_find(&h->index, &s.search) != NULL;
}
