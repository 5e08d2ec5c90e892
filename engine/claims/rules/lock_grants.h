/*
 * lock_grants.h - who has last locked which rows, so that a replay can tell whether others have had its locks.
 *
 * The table has a fixed size, and forgets its oldest grants. It may report another holder that there never was, but it
 * misses none. A lock that names no single row counts for its whole table. Pure.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_RULES_LOCK_GRANTS_H
#define GRIZZLY_ENGINE_CLAIMS_RULES_LOCK_GRANTS_H

#include "engine/claims/rules/row_claim.h"

#define GRANT_BUCKETS     8192
#define GRANT_BUCKET_SIZE 8
#define GRANT_WRITE_SLOTS 65536

/* The proof that a transaction has had a statement's locks. Its times are the wall clock's. All zero: it proves none. */
struct lock_receipt {
	uint64_t term, grant;
	uint64_t holder;     /* names the transaction and all its replays */
	uint64_t attempt_us; /* when this run of it got its first lock; unique in the term */
	uint64_t expiry_us;  /* from then on a master of 0.8.0 may have ended the locks without a record; 0: never */
};

struct previous_master {
	uint64_t term, last_commit_us;
};

struct lock_grant {
	uint64_t subject; /* the hash of a row, or of a table_part */
	uint64_t holder, number;
	uint64_t other_number; /* no other holder has had a later grant */
};

struct grant_bucket {
	uint64_t forgotten; /* the last number that has left it, which is the highest */
	struct lock_grant grants[GRANT_BUCKET_SIZE];
};

/* All zero at first. Its members are private, but for the term. */
struct lock_grants {
	uint64_t term, term_us;
	struct previous_master previous;
	uint64_t last, last_before_term, last_before_loss; /* numbers of grants */
	uint64_t first_known;                              /* the rows of earlier ones may have had unknown uses */
	uint64_t last_attempt_us;
	struct grant_bucket buckets[GRANT_BUCKETS];
	uint64_t unknown_write_us, write_us[GRANT_WRITE_SLOTS]; /* the last ones; subjects may share a slot */
};

void lock_grants_begin_term(struct lock_grants *g, uint64_t term, struct previous_master previous, uint64_t now_us);

/* Notes the locks among these claims, and updates the receipt of their transaction. */
void lock_grants_add(struct lock_grants *g, const struct claim_set *set, struct lock_receipt *receipt, uint64_t now_us);
/* Notes the rows that a write has used without a change, which no hash would show: those that it has written unchanged,
 * and its duplicates. A duplicate counts only for a lock that removes a key. holder may be 0. */
void lock_grants_add_uses(struct lock_grants *g, const struct claim_set *set, uint64_t holder, bool expects_replays);
/* A write may have used any row. That concerns only the locks from before the last loss, because others are still held. */
void lock_grants_add_unknown_use(struct lock_grants *g);
void lock_grants_note_loss(struct lock_grants *g);
/* Whether another holder may have had one of the locks since that receipt, or used its row. If the receipt is of the
 * previous term, the caller must also know that its master has not ended them. */
bool lock_grants_find_other(const struct lock_grants *g, const struct claim_set *set, const struct lock_receipt *since,
			    bool counts_uses);

/* The same for the rows that commits update or delete, by the wall clock. A replay's keys and times must be newer. */
void lock_grants_add_writes(struct lock_grants *g, const struct claim_set *set, uint64_t now_us);
void lock_grants_add_unknown_write(struct lock_grants *g, uint64_t now_us);
/* The commits of earlier masters are unknown. Unless turn_us is 0, they count if they had that long to pass the write. */
bool lock_grants_find_write(const struct lock_grants *g, const struct row_claim *c, uint64_t since_us,
			    uint64_t turn_us);

#endif
