/*
 * history.h - the writes of the latest commits, which tell whether a snapshot is too old for a new read.
 *
 * Commits are numbered in the order in which they are added. A snapshot is known by the last one that it contains.
 * It counts as too old for any read if a later commit has been forgotten. Pure.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_RULES_HISTORY_H
#define GRIZZLY_ENGINE_CLAIMS_RULES_HISTORY_H

#include "engine/claims/rules/claim_index.h"

#define WRITE_HISTORY_BYTES_MAX ((size_t)4 << 20)

/* All zero at first. */
struct write_history {
	uint64_t last_commit, last_forgotten;
	uint64_t last_of_any_table;                 /* the last forgotten commit whose rows are unknown */
	uint64_t last_of_table[CLAIM_INDEX_TABLES]; /* and that with new rows, by the table's hash */
	struct claim_entry *oldest, *newest;
	size_t bytes;
	struct claim_index index;
};

/* Takes a chain of entries that are in no index. */
void write_history_add(struct write_history *h, struct claim_entry *writes);
void write_history_forget(struct write_history *h, uint64_t up_to_commit);
bool write_history_outdates(const struct write_history *h, uint64_t snapshot, const struct row_claim *read);
/* Whether a forgotten commit after the snapshot may have inserted into the table. */
bool write_history_lacks_rows(const struct write_history *h, uint64_t snapshot, uint64_t table);

#endif
