/*
 * claim.h - the keys that a request or a step may touch, and sets of partitions. Pure.
 *
 * A claim is both the list that each changed row is checked against, and the locks that a transaction takes. Two claims
 * conflict if they share a key, if both have the ordinary tables, or if either has `all`. So an empty claim, as for a
 * read of copied tables, conflicts only with `all`.
 */
#ifndef GRIZZLY_COMMON_PARTITION_CLAIM_H
#define GRIZZLY_COMMON_PARTITION_CLAIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PARTITIONS_MAX 127   /* partitions are numbered from 1 */
#define CLAIM_KEYS_MAX 10000 /* a claim with more keys becomes `all` */

/* Zero-initialise it. */
struct partition_claim {
	uint64_t version; /* of the catalog that it was planned with */
	bool all;         /* every key, the ordinary and the copied tables, and the schema */
	bool ordinary;    /* the ordinary tables, which are in partition 1 */
	uint64_t *keys;   /* hashes (key.h), ascending and distinct; none with `all` */
	size_t count, capacity;
};

/* These two return false if memory is short. */
bool claim_add_key(struct partition_claim *c, uint64_t hash);
bool claim_add(struct partition_claim *c, const struct partition_claim *other);

bool claim_has_key(const struct partition_claim *c, uint64_t hash);
bool claims_conflict(const struct partition_claim *a, const struct partition_claim *b);
void claim_set_all(struct partition_claim *c);
void claim_fini(struct partition_claim *c); /* leaves it empty */

#define CLAIM_CHANGE_SLOTS 65536

/* The LSNs of the last writes to each key. Keys share slots, so an LSN may be too high, but never too low. */
struct claim_changes {
	uint64_t any, all, ordinary, keys[CLAIM_CHANGE_SLOTS];
};

/* Notes a write with that claim. LSNs must not decrease. NULL, or an unchecked claim, stands for `all`. */
void claim_note_change(struct claim_changes *changes, const struct partition_claim *c, uint64_t lsn);
/* The LSN of the last write that conflicts with the claim. */
uint64_t claim_last_change(const struct claim_changes *changes, const struct partition_claim *c);

/* Zero-initialise it. */
struct partition_set {
	uint64_t bits[2];
};

static inline void partition_set_add(struct partition_set *s, unsigned number)
{
	s->bits[number / 64] |= (uint64_t)1 << number % 64;
}

static inline void partition_set_remove(struct partition_set *s, unsigned number)
{
	s->bits[number / 64] &= ~((uint64_t)1 << number % 64);
}

static inline struct partition_set partition_set_of(unsigned number)
{
	struct partition_set set = {0};

	partition_set_add(&set, number);
	return set;
}

static inline bool partition_set_has(struct partition_set s, unsigned number)
{
	return s.bits[number / 64] >> number % 64 & 1;
}

static inline struct partition_set partition_set_union(struct partition_set a, struct partition_set b)
{
	return (struct partition_set){{a.bits[0] | b.bits[0], a.bits[1] | b.bits[1]}};
}

static inline unsigned partition_set_count(struct partition_set s)
{
	return (unsigned)(__builtin_popcountll(s.bits[0]) + __builtin_popcountll(s.bits[1]));
}

/* The lowest member above `after`, or 0: for (p = 0; (p = partition_set_next(s, p)) != 0;) */
unsigned partition_set_next(struct partition_set s, unsigned after);

#endif
