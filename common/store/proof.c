/*
 * proof.c - see integrity.h: how a store comes to checksums that it can rely on.
 *
 * The XOR of all pages' checksums at an LSN, those of the log over those of main.db, is the database checksum in that
 * LSN's record. This proves main.sums at each start. Checksums that fail the proof, as after a run of a program that
 * does not keep them, are computed from main.db. If these fail it too, a page is damaged. Then another node's checksums
 * are taken for the pages that differ: for all of them, or, as that node may be damaged too, for the subset that passes
 * the proof. If too many differ for that, only the pages count on which the other nodes agree against us.
 *
 * Everything here runs under checkpoint_lock, or before the store is open. So no version leaves the index meanwhile.
 */
#include "common/store/integrity.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/store/store_internal.h"

#define AT_ONCE_PAGES 65536u /* up to 256 MiB, checksums are computed before the store is open */
#define SUBSET_MAX    40u    /* differing pages among which a subset is looked for; with more, one may fit by chance */

/* The XOR of the checksums at a state, and of its database checksum: 0 proves them. */
static uint64_t residue(struct store *s, const struct snapshot_header *at)
{
	uint64_t sum = at->db_checksum;
	uint32_t pgno;

	for (pgno = 1; pgno <= at->db_size_pages; pgno++)
		sum ^= store_sum_at(s, pgno, at->pos.lsn);
	return sum;
}

static void get_states(struct store *s, struct snapshot_header *visible, struct snapshot_header *tip)
{
	pthread_mutex_lock(&s->lock);
	*visible = store_state_after(s, s->committed);
	*tip = s->applied;
	pthread_mutex_unlock(&s->lock);
}

/* A proof at the tip says nothing about pages of main.db that the log has replaced: older snapshots stay in doubt. */
void store_prove_sums(struct store *s)
{
	struct snapshot_header visible, tip;

	get_states(s, &visible, &tip);
	atomic_store(&s->proved_lsn, residue(s, &visible) == 0 ? 0 : tip.pos.lsn);
	if (residue(s, &tip) == 0) {
		atomic_store(&s->sums_state, STORE_SUMS_PROVED);
	} else if (atomic_exchange(&s->sums_state, STORE_SUMS_WRONG) != STORE_SUMS_WRONG) {
		atomic_fetch_add(&s->doubts, 1);
		log_error("store: %s is damaged: its pages do not have the database's checksum", s->base.path);
	}
}

/* Entries that are not 0 were set by a checkpoint meanwhile. */
static void compute_next(struct store *s)
{
	uint32_t size = atomic_load(&s->base.size_pages), count, i;
	uint8_t *pages = base_file_read_disk(&s->base, s->computed_pages + 1, STORE_SCRUB_PAGES, &count);

	for (i = 0; i < count; i++)
		if (sums_get(&s->sums, ++s->computed_pages) == 0)
			sums_set(&s->sums, s->computed_pages,
				 checksum_page(s->computed_pages, pages + (size_t)i * WAL_PAGE_SIZE));
	free(pages);
	if (s->computed_pages >= size)
		store_prove_sums(s);
}

enum db_err store_load_sums(struct store *s, struct errmsg *em)
{
	uint32_t size = atomic_load(&s->base.size_pages), pgno, before;
	struct snapshot_header visible, tip;

	get_states(s, &visible, &tip);
	s->sums_unsaved = !sums_load(&s->sums, s->dir, size);
	if (residue(s, &visible) == 0) {
		atomic_store(&s->sums_state, STORE_SUMS_PROVED);
		return DB_OK;
	}
	log_info("store: computes the checksums of %u pages, as %s/main.sums is missing or outdated", size, s->dir);
	s->sums_unsaved = true;
	for (pgno = 1; pgno <= size; pgno++)
		sums_set(&s->sums, pgno, 0);
	while (s->sums_state == STORE_SUMS_MISSING && (size <= AT_ONCE_PAGES || s->needs_scrub)) {
		before = s->computed_pages;
		compute_next(s);
		if (s->computed_pages == before && s->sums_state == STORE_SUMS_MISSING)
			return errmsg_set(em, DB_NOMEM, "no memory to read \"%s\"", s->base.path);
	}
	return DB_OK;
}

/* ---- comparing with another node */

struct difference {
	uint32_t pgno;
	uint64_t change; /* our checksum XOR the other node's */
};

struct comparison {
	struct store *s;
	struct snapshot_header tip;
	struct copy_request request;
	struct buf differences;
};

static enum copy_verdict take_sums(void *arg, unsigned, const uint8_t *bytes, size_t len)
{
	struct comparison *c = arg;
	size_t at;

	for (at = 0; at + 8 <= len && c->request.number <= c->tip.db_size_pages; at += 8) {
		struct difference d = {.pgno = (uint32_t)c->request.number++};

		d.change = sums_get(&c->s->sums, d.pgno) ^ load_u64le(bytes + at);
		if (d.change != 0 && page_index_find(&c->s->index, d.pgno, c->tip.pos.lsn) == NULL)
			buf_put(&c->differences, &d, sizeof(d));
	}
	return at > 0 ? COPY_ENOUGH : COPY_NEXT;
}

/* Changes that were added up, and which. */
struct combination {
	uint64_t sum, members;
};

/* Gaussian elimination over GF(2): basis[n] is empty, or has n as the lowest bit of its sum. */
static struct combination reduce(const struct combination basis[64], struct combination c)
{
	while (c.sum != 0 && basis[__builtin_ctzll(c.sum)].sum != 0) {
		const struct combination *b = &basis[__builtin_ctzll(c.sum)];

		c = (struct combination){c.sum ^ b->sum, c.members ^ b->members};
	}
	return c;
}

/* Takes the other node's checksums for all of these pages, or for the subset that passes the proof, if there is one. */
static void adopt(struct store *s, const struct snapshot_header *tip, const struct buf *differences)
{
	const struct difference *d = (const struct difference *)(void *)differences->data;
	struct combination basis[64] = {{0}}, c, wanted = {residue(s, tip), 0};
	size_t count = differences->len / sizeof(*d), i;
	uint64_t all = 0;

	for (i = 0; i < count; i++) {
		all ^= d[i].change;
		c = count <= SUBSET_MAX ? reduce(basis, (struct combination){d[i].change, (uint64_t)1 << i}) : basis[0];
		if (c.sum != 0)
			basis[__builtin_ctzll(c.sum)] = c;
	}
	c = reduce(basis, wanted);
	if (all != wanted.sum && c.sum != 0)
		return;
	for (i = 0; i < count; i++)
		if (all == wanted.sum || (c.members >> i & 1) != 0) {
			sums_set(&s->sums, d[i].pgno, sums_get(&s->sums, d[i].pgno) ^ d[i].change);
			store_mark_damaged(s, d[i].pgno, NULL);
		}
	store_prove_sums(s);
}

/* Leaves in a the differences that b has too. Both ascend by page. */
static void intersect(struct buf *a, const struct buf *b)
{
	struct difference *x = (struct difference *)(void *)a->data;
	const struct difference *y = (const struct difference *)(void *)b->data;
	size_t kept = 0, i, k = 0;

	for (i = 0; i < a->len / sizeof(*x); i++) {
		while (k < b->len / sizeof(*y) && y[k].pgno < x[i].pgno)
			k++;
		if (k < b->len / sizeof(*y) && y[k].pgno == x[i].pgno && y[k].change == x[i].change)
			x[kept++] = x[i];
	}
	a->len = kept * sizeof(*x);
}

static void compare_with_others(struct store *s)
{
	struct comparison c = {.s = s};
	struct snapshot_header visible;
	struct buf agreed = {0};
	unsigned node;

	get_states(s, &visible, &c.tip);
	for (node = 0; node < COPY_NODES && s->sums_state == STORE_SUMS_WRONG; node++) {
		c.request = (struct copy_request){COPY_SUMS, 1, c.tip.pos.lsn};
		buf_clear(&c.differences);
		while (c.request.number <= c.tip.db_size_pages &&
		       s->repair.ask(s->repair.arg, &c.request, 1u << node, take_sums, &c))
			;
		if (c.differences.len == 0)
			continue;
		adopt(s, &c.tip, &c.differences);
		if (agreed.len == 0)
			buf_put(&agreed, c.differences.data, c.differences.len);
		intersect(&agreed, &c.differences);
		if (s->sums_state == STORE_SUMS_WRONG)
			adopt(s, &c.tip, &agreed);
	}
	buf_fini(&c.differences);
	buf_fini(&agreed);
}

/* ---- */

void store_save_sums(struct store *s, const bool *blocks)
{
	struct errmsg em = {0};
	enum db_err err;

	if (s->sums_state != STORE_SUMS_PROVED) {
		s->sums_unsaved = true;
		return;
	}
	err = sums_save(&s->sums, s->dir, atomic_load(&s->base.size_pages), s->sums_unsaved ? NULL : blocks, &em);
	if (err != DB_OK && !s->sums_failed)
		log_warn("store: %s; trying again with the next checkpoint", em.text);
	s->sums_unsaved = s->sums_failed = err != DB_OK;
}

enum store_sums store_tend_sums(struct store *s)
{
	struct errmsg em = {0};

	pthread_mutex_lock(&s->checkpoint_lock);
	if (s->sums_state == STORE_SUMS_MISSING)
		compute_next(s);
	else if (s->sums_state == STORE_SUMS_WRONG)
		store_prove_sums(s); /* the log may have replaced the page since */
	if (s->sums_state == STORE_SUMS_WRONG && s->repair.ask != NULL)
		compare_with_others(s);
	if (s->sums_unsaved && !s->sums_failed)
		store_save_sums(s, NULL);
	pthread_mutex_unlock(&s->checkpoint_lock);
	/* The next start proves main.sums at the checkpoint. */
	if (store_is_verifiable(s) && atomic_load(&s->checkpoint_lsn) < atomic_load(&s->proved_lsn) &&
	    store_checkpoint(s, 0, &em) != DB_OK)
		log_debug("store: %s", em.text); /* the checkpointer meets the same error, and reports it */
	return atomic_load(&s->sums_state);
}

bool store_is_verifiable(struct store *s)
{
	return atomic_load(&s->sums_state) != STORE_SUMS_WRONG && store_visible_lsn(s) >= atomic_load(&s->proved_lsn);
}

bool store_needs_scrub(struct store *s)
{
	return s->needs_scrub;
}
