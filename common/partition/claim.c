/* claim.c - see claim.h. */
#include "common/partition/claim.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"

bool claim_has_key(const struct partition_claim *c, uint64_t hash)
{
	size_t at = array_lower_bound(&hash, c->keys, c->count, sizeof(hash), compare_u64);

	return c->all || (at < c->count && c->keys[at] == hash);
}

bool claims_conflict(const struct partition_claim *a, const struct partition_claim *b)
{
	bool found = a->all || b->all || (a->ordinary && b->ordinary);

	for (size_t i = 0; i < a->count && !found; i++)
		found = claim_has_key(b, a->keys[i]);
	return found;
}

void claim_set_all(struct partition_claim *c)
{
	c->all = true;
	c->count = 0;
}

bool claim_add_key(struct partition_claim *c, uint64_t hash)
{
	size_t at = array_lower_bound(&hash, c->keys, c->count, sizeof(hash), compare_u64);

	if (c->all || (at < c->count && c->keys[at] == hash))
		return true;
	if (c->count == CLAIM_KEYS_MAX) {
		claim_set_all(c);
		return true;
	}
	assert(c->count <= c->capacity); /* A claim that borrows its keys, as a decoded one does, cannot grow. */
	if (!ARRAY_RESERVE(c->keys, c->capacity, c->count + 1))
		return false;
	memmove(c->keys + at + 1, c->keys + at, (c->count++ - at) * sizeof(*c->keys));
	c->keys[at] = hash;
	return true;
}

bool claim_add(struct partition_claim *c, const struct partition_claim *other)
{
	if (other->all)
		claim_set_all(c);
	c->ordinary = c->ordinary || other->ordinary;
	for (size_t i = 0; i < other->count; i++)
		if (!claim_add_key(c, other->keys[i]))
			return false;
	return true;
}

void claim_fini(struct partition_claim *c)
{
	free(c->keys);
	*c = (struct partition_claim){0};
}

void claim_note_change(struct claim_changes *changes, const struct partition_claim *c, uint64_t lsn)
{
	changes->any = lsn;
	if (c == NULL || c->all || c->version == 0) {
		changes->all = lsn;
		return;
	}
	if (c->ordinary)
		changes->ordinary = lsn;
	for (size_t i = 0; i < c->count; i++)
		changes->keys[c->keys[i] % CLAIM_CHANGE_SLOTS] = lsn;
}

uint64_t claim_last_change(const struct claim_changes *changes, const struct partition_claim *c)
{
	uint64_t lsn = c->all ? changes->any : MAX(changes->all, c->ordinary ? changes->ordinary : 0);

	for (size_t i = 0; i < c->count; i++)
		lsn = MAX(lsn, changes->keys[c->keys[i] % CLAIM_CHANGE_SLOTS]);
	return lsn;
}

unsigned partition_set_next(struct partition_set s, unsigned after)
{
	for (unsigned from = after + 1; from <= PARTITIONS_MAX; from = (from / 64 + 1) * 64) {
		uint64_t rest = s.bits[from / 64] >> from % 64;

		if (rest != 0)
			return from + (unsigned)__builtin_ctzll(rest);
	}
	return 0;
}
