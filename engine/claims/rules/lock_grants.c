/* lock_grants.c - see lock_grants.h. */
#include "engine/claims/rules/lock_grants.h"

#include <xxhash.h>

/* The uses that one request notes by row. More would displace the locks. */
#define USES_MAX            4096
#define UNEXPECTED_USES_MAX 64

enum table_part { ANY_ROW, ALL_ROWS };
enum row_use { LOCKED, MET_AS_DUPLICATE, WRITTEN_UNCHANGED, WRITTEN };

static bool names_one_row(const struct row_claim *c)
{
	return c->key != 0 && c->shape.ranged == c->key;
}

static uint64_t hash_row(const struct row_claim *c, enum row_use use)
{
	return XXH3_64bits_withSeed(c->ranges, row_claim_size(c) - sizeof(*c), c->shape.table + use);
}

static uint64_t hash_table(const struct row_claim *c, enum table_part part, enum row_use use)
{
	return XXH3_64bits_withSeed(&part, sizeof(part), c->shape.table + use);
}

/* Returns the position of the subject's grant, or else that of the oldest one. */
static size_t find(const struct grant_bucket *b, uint64_t subject)
{
	size_t oldest = 0;

	for (size_t i = 0; i < GRANT_BUCKET_SIZE; i++) {
		if (b->grants[i].subject == subject)
			return i;
		if (b->grants[i].number < b->grants[oldest].number)
			oldest = i;
	}
	return oldest;
}

static void add(struct lock_grants *g, uint64_t subject, uint64_t holder)
{
	struct grant_bucket *b = &g->buckets[subject % GRANT_BUCKETS];
	struct lock_grant *grant = &b->grants[find(b, subject)];

	if (grant->subject != subject) {
		grant->subject = subject;
		grant->other_number = b->forgotten;
		b->forgotten = grant->number;
	} else if (grant->holder != holder) {
		grant->other_number = grant->number;
	}
	grant->holder = holder;
	grant->number = g->last;
}

static uint64_t last_of_others(const struct lock_grants *g, uint64_t subject, uint64_t holder)
{
	const struct grant_bucket *b = &g->buckets[subject % GRANT_BUCKETS];
	const struct lock_grant *grant = &b->grants[find(b, subject)];

	if (grant->subject != subject)
		return b->forgotten;
	return grant->holder == holder ? grant->other_number : grant->number;
}

static void renew(struct lock_grants *g, struct lock_receipt *receipt, uint64_t now_us)
{
	if (receipt->attempt_us == 0) {
		g->last_attempt_us = now_us > g->last_attempt_us ? now_us : g->last_attempt_us + 1;
		receipt->attempt_us = g->last_attempt_us;
		receipt->term = g->term;
	}
	if (receipt->holder == 0)
		receipt->holder = receipt->attempt_us;
	receipt->grant = ++g->last;
}

static void add_row(struct lock_grants *g, const struct row_claim *c, enum row_use use, uint64_t holder)
{
	add(g, hash_table(c, ANY_ROW, use), holder);
	add(g, names_one_row(c) ? hash_row(c, use) : hash_table(c, ALL_ROWS, use), holder);
}

void lock_grants_add(struct lock_grants *g, const struct claim_set *set, struct lock_receipt *receipt, uint64_t now_us)
{
	for (const struct row_claim *c = NULL; (c = claim_set_next(set, c)) != NULL;) {
		if (claim_is_lock(&c->shape) && !c->shape.is_transient) {
			renew(g, receipt, now_us);
			add_row(g, c, LOCKED, receipt->holder);
		}
	}
}

void lock_grants_add_uses(struct lock_grants *g, const struct claim_set *set, uint64_t holder, bool expects_replays)
{
	const size_t count_max = expects_replays ? USES_MAX : UNEXPECTED_USES_MAX;
	size_t count = 0;

	for (const struct row_claim *c = NULL; (c = claim_set_next(set, c)) != NULL;) {
		union claim_buffer buffer;
		const struct row_claim *row;

		if (!c->is_unchanged && c->shape.key_check != KEY_CHECK_DUPLICATE)
			continue;
		row = row_claim_copy(&buffer, c, ++count <= count_max ? c->key & c->shape.pinned : 0);
		g->last++;
		if (names_one_row(row) || expects_replays)
			add_row(g, row, c->is_unchanged ? WRITTEN_UNCHANGED : MET_AS_DUPLICATE, holder);
		else /* A use of the whole table would also count for the locks that are still held. */
			lock_grants_add_unknown_use(g);
	}
}

void lock_grants_add_unknown_use(struct lock_grants *g)
{
	g->first_known = g->last_before_loss + 1;
}

void lock_grants_note_loss(struct lock_grants *g)
{
	g->last_before_loss = g->last;
}

static bool has_other_use(const struct lock_grants *g, const struct row_claim *c, enum row_use use, uint64_t holder,
			  uint64_t after)
{
	if (last_of_others(g, hash_table(c, ANY_ROW, use), holder) <= after)
		return false;
	return !names_one_row(c) || last_of_others(g, hash_row(c, use), holder) > after ||
	       last_of_others(g, hash_table(c, ALL_ROWS, use), holder) > after;
}

static bool has_used(const struct lock_grants *g, const struct row_claim *c, uint64_t holder, uint64_t after)
{
	return after < g->first_known || has_other_use(g, c, WRITTEN_UNCHANGED, holder, after) ||
	       (c->removes_key && has_other_use(g, c, MET_AS_DUPLICATE, holder, after));
}

static bool knows_grants_since(const struct lock_grants *g, const struct lock_receipt *r)
{
	if (r->holder == 0)
		return false;
	return r->term == g->term || (r->term == g->previous.term && (r->expiry_us == 0 || g->term_us < r->expiry_us));
}

bool lock_grants_find_other(const struct lock_grants *g, const struct claim_set *set, const struct lock_receipt *since,
			    bool counts_uses)
{
	const uint64_t after = since->term == g->term ? since->grant : g->last_before_term;

	for (const struct row_claim *c = NULL; (c = claim_set_next(set, c)) != NULL;) {
		if (!claim_is_lock(&c->shape))
			continue;
		if (!knows_grants_since(g, since) || has_other_use(g, c, LOCKED, since->holder, after) ||
		    (counts_uses && has_used(g, c, since->holder, after)))
			return true;
	}
	return false;
}

static bool writes_old_rows(const struct row_claim *c)
{
	return c->shape.kind == CLAIM_WRITE && (c->shape.takes_row || c->shape.has_old_rows);
}

static uint64_t hash_written(const struct row_claim *c)
{
	union claim_buffer buffer;
	const struct row_claim *row = row_claim_copy(&buffer, c, c->key & c->shape.pinned);

	return names_one_row(row) ? hash_row(row, WRITTEN) : hash_table(row, ALL_ROWS, WRITTEN);
}

void lock_grants_add_writes(struct lock_grants *g, const struct claim_set *set, uint64_t now_us)
{
	for (const struct row_claim *c = NULL; (c = claim_set_next(set, c)) != NULL;) {
		if (c->shape.table == ANY_TABLE) {
			lock_grants_add_unknown_write(g, now_us);
		} else if (writes_old_rows(c)) {
			g->write_us[hash_table(c, ANY_ROW, WRITTEN) % GRANT_WRITE_SLOTS] = now_us;
			g->write_us[hash_written(c) % GRANT_WRITE_SLOTS] = now_us;
		}
	}
}

void lock_grants_add_unknown_write(struct lock_grants *g, uint64_t now_us)
{
	g->unknown_write_us = now_us;
}

static bool was_written(const struct lock_grants *g, uint64_t subject, uint64_t since_us)
{
	return g->write_us[subject % GRANT_WRITE_SLOTS] > since_us;
}

bool lock_grants_find_write(const struct lock_grants *g, const struct row_claim *c, uint64_t since_us, uint64_t turn_us)
{
	uint64_t row, all_rows;

	if (!writes_old_rows(c))
		return false;
	if (turn_us != 0 && since_us + turn_us < g->previous.last_commit_us)
		return true;
	row = hash_written(c);
	all_rows = hash_table(c, ALL_ROWS, WRITTEN);
	return g->unknown_write_us > since_us || was_written(g, all_rows, since_us) ||
	       was_written(g, row != all_rows ? row : hash_table(c, ANY_ROW, WRITTEN), since_us);
}

void lock_grants_begin_term(struct lock_grants *g, uint64_t term, struct previous_master previous, uint64_t now_us)
{
	g->term = term;
	g->previous = previous;
	g->term_us = now_us;
	g->last_before_term = g->last_before_loss = ++g->last;
}
