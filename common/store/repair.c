/*
 * repair.c - see integrity.h: verifies pages, marks the damaged ones, and replaces them in place.
 *
 * Why a page may be written without checkpoint_lock: the caller's pin keeps the version that it reads from being
 * retired, and keeps a checkpoint from writing a page of main.db that it reads (checkpoint.c). Other threads may read
 * the page meanwhile; they verify it too, and wait at repair_lock.
 */
#include "common/store/integrity.h"

#include <stdio.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/store/store_internal.h"
#include "common/store/vfs.h"

/* A query's check of a page holds for the current tick and the two after it: 2 to 3 s. */
#define TICK_MS     1000u
#define CHECK_TICKS 3u

#define IMAGE_RETRY_MS 100u

/* Bits of sums_leaf.damage. */
#define DAMAGE_FOUND  1u
#define DAMAGE_IN_LOG 2u
#define DAMAGE_LOST   4u /* no node had a copy: requests do not wait for another attempt */

/* ---- marks */

static void name_page(const struct store *s, uint32_t pgno, unsigned damage, char out[PAGE_NAME_MAX])
{
	snprintf(out, PAGE_NAME_MAX, "page %u of %s/%s", pgno, s->dir, damage & DAMAGE_IN_LOG ? "wal" : "main.db");
}

void store_mark_damaged(struct store *s, uint32_t pgno, const struct version *v)
{
	uint8_t none = 0, damage = DAMAGE_FOUND | (v != NULL && v->delta == NULL ? DAMAGE_IN_LOG : 0);
	char name[PAGE_NAME_MAX];

	if (!atomic_compare_exchange_strong(SUMS_AT(&s->sums, damage, pgno), &none, damage))
		return;
	atomic_store(&s->last_damaged_pgno, pgno);
	if (atomic_fetch_add(&s->damaged_pages, 1) >= DAMAGE_LOGGED_MAX)
		return;
	name_page(s, pgno, damage, name);
	log_error("store: %s is damaged", name);
}

void store_mark_repaired(struct store *s, uint32_t pgno)
{
	unsigned damage = atomic_exchange(SUMS_AT(&s->sums, damage, pgno), 0);
	char name[PAGE_NAME_MAX];

	if (damage == 0)
		return;
	name_page(s, pgno, damage, name);
	atomic_fetch_sub(&s->damaged_pages, 1);
	if (s->repair.on_repaired != NULL)
		s->repair.on_repaired(s->repair.arg, name);
}

uint32_t store_next_damaged(struct store *s, uint32_t after)
{
	uint32_t pgno;

	for (pgno = after + 1; atomic_load(&s->damaged_pages) > 0 && sums_has(&s->sums, pgno); pgno++)
		if (atomic_load_explicit(SUMS_AT(&s->sums, damage, pgno), memory_order_relaxed) != 0)
			return pgno;
	return 0;
}

struct store_damage store_get_damage(struct store *s)
{
	uint32_t pgno = store_next_damaged(s, atomic_load(&s->last_damaged_pgno) - 1);
	struct store_damage damage = {.sums = atomic_load(&s->sums_state), .pages = atomic_load(&s->damaged_pages)};
	char name[PAGE_NAME_MAX];

	if (pgno == 0 && (pgno = store_next_damaged(s, 0)) != 0)
		atomic_store(&s->last_damaged_pgno, pgno);
	if (damage.sums == STORE_SUMS_WRONG) {
		snprintf(damage.text, sizeof(damage.text),
			 "%s/main.db is damaged, and without valid checksums in main.sums the page is not known",
			 s->dir);
	} else if (pgno != 0) {
		name_page(s, pgno, atomic_load(SUMS_AT(&s->sums, damage, pgno)), name);
		snprintf(damage.text, sizeof(damage.text), "%s is damaged (damaged pages: %u)", name, damage.pages);
	}
	return damage;
}

/* ---- checks */

uint64_t store_page_hash(struct store *s, uint32_t pgno, const struct version *v)
{
	if (v != NULL)
		return v->hash;
	if (atomic_load(&s->sums_state) == STORE_SUMS_PROVED)
		return sums_get(&s->sums, pgno);
	return checksum_page(pgno, base_file_page(&s->base, pgno));
}

bool store_page_is_intact(struct store *s, uint32_t pgno, const struct version *v, const uint8_t *page)
{
	enum store_sums state = atomic_load(&s->sums_state);

	if (v == NULL && state != STORE_SUMS_PROVED)
		return state == STORE_SUMS_MISSING;
	return checksum_verify(pgno, page, v != NULL ? v->hash : sums_get(&s->sums, pgno));
}

const uint8_t *store_checked_page(struct store *s, uint32_t pgno, uint64_t lsn, enum page_check how)
{
	struct version *v = page_index_find(&s->index, pgno, lsn);
	const uint8_t *page = v != NULL ? v->data : base_file_page(&s->base, pgno);
	_Atomic uint32_t *checked;
	uint32_t now, last, at;

	if (how == CHECK_UNNOTED || (v == NULL && atomic_load(&s->sums_state) != STORE_SUMS_PROVED))
		return store_page_is_intact(s, pgno, v, page) ? page : NULL;
	/* A join by key waits for memory most of the time. These misses, the page's header and its cell pointers, and the
	 * one below overlap. */
	__builtin_prefetch(page);
	__builtin_prefetch(page + 64);
	checked = v != NULL ? &v->checked : SUMS_AT(&s->sums, checked, pgno);
	now = (uint32_t)(clock_coarse_ms() / TICK_MS) + CHECK_TICKS * (1 + atomic_load(&s->checks_forgotten));
	last = atomic_load_explicit(checked, memory_order_relaxed);
	if (how == CHECK_IF_DUE && now - last < CHECK_TICKS)
		return page;
	for (at = 128; at < WAL_PAGE_SIZE; at += 64) /* the hash would wait for one cache line after the other */
		__builtin_prefetch(page + at);
	if (!store_page_is_intact(s, pgno, v, page)) {
		atomic_store_explicit(checked, 0, memory_order_relaxed);
		return NULL;
	}
	if (last != now)
		atomic_store_explicit(checked, now, memory_order_relaxed);
	return page;
}

void store_forget_checks(struct store *s)
{
	atomic_fetch_add(&s->checks_forgotten, 1);
}

void store_check_always(sqlite3 *db)
{
	db_file_of(db)->checks_always = true;
}

bool store_read_page(struct store *s, uint32_t pgno, const struct version *v, uint8_t *out)
{
	bool delivered = v != NULL ? checksum_copy(out, v->data) : base_file_read(&s->base, pgno, true, out) == DB_OK;

	return delivered && store_page_is_intact(s, pgno, v, out);
}

/* ---- repair */

struct wanted {
	struct copy_request request;
	enum copy_verdict otherwise;
	uint8_t *out;
};

static enum copy_verdict take_page(void *arg, unsigned, const uint8_t *bytes, size_t len)
{
	const struct wanted *w = arg;

	if (len != WAL_PAGE_SIZE || checksum_page((uint32_t)w->request.number, bytes) != w->request.detail)
		return w->otherwise;
	memcpy(w->out, bytes, WAL_PAGE_SIZE);
	return COPY_ENOUGH;
}

/* This node may have a copy itself: in the page cache, or as the deltas that make it. */
static bool find_copy(struct store *s, uint32_t pgno, uint64_t hash, enum copy_verdict otherwise, uint8_t *out)
{
	struct wanted w = {{COPY_PAGE, pgno, hash}, otherwise, out};

	return store_copy_page(s, pgno, hash, out) ||
	       (s->repair.ask != NULL && s->repair.ask(s->repair.arg, &w.request, COPY_ALL_NODES, take_page, &w));
}

/* Races with readers on purpose: a reader accepts the image only when no wrong byte is left. */
__attribute__((no_sanitize("thread"))) static void patch_image(volatile uint8_t *image, const uint8_t *page)
{
	size_t i;

	for (i = 0; i < WAL_PAGE_SIZE; i++)
		image[i] = page[i];
}

static bool write_in_place(struct store *s, uint32_t pgno, const struct version *v, const uint8_t *page)
{
	struct errmsg em = {0};
	enum db_err err = DB_OK;

	if (v == NULL) /* not synced: if the repair is lost, the damage is found again */
		err = base_file_write(&s->base, &(struct base_write){.pgno = pgno, .data = page}, 1, &em);
	else if (v->delta == NULL)
		err = wal_patch_page(s->wal, v->lsn, v->data, page, &em);
	else
		patch_image((uint8_t *)(uintptr_t)v->data, page);
	if (err != DB_OK)
		log_error("store: cannot repair page %u: %s", pgno, em.text);
	return err == DB_OK;
}

bool store_replace_page(struct store *s, uint32_t pgno, const struct version *v)
{
	uint8_t page[WAL_PAGE_SIZE];

	return find_copy(s, pgno, store_page_hash(s, pgno, v), COPY_NEXT, page) && write_in_place(s, pgno, v, page);
}

bool store_repair_locally(struct store *s, const struct version *v)
{
	uint8_t page[WAL_PAGE_SIZE];

	store_mark_damaged(s, v->pgno, v);
	return store_copy_page(s, v->pgno, v->hash, page) && write_in_place(s, v->pgno, v, page);
}

static bool is_lost(struct store *s, uint32_t pgno)
{
	return (atomic_load(SUMS_AT(&s->sums, damage, pgno)) & DAMAGE_LOST) != 0;
}

bool store_repair_page(struct store *s, uint32_t pgno, const struct version *v, uint8_t *out)
{
	bool found;

	if ((v == NULL && atomic_load(&s->sums_state) != STORE_SUMS_PROVED) || is_lost(s, pgno))
		return false;
	pthread_mutex_lock(&s->repair_lock);
	found = store_read_page(s, pgno, v, out); /* another thread may have been faster */
	if (!found && !is_lost(s, pgno)) {
		store_mark_damaged(s, pgno, v);
		found = find_copy(s, pgno, store_page_hash(s, pgno, v), COPY_AGAIN, out);
		if (!found)
			atomic_fetch_or(SUMS_AT(&s->sums, damage, pgno), DAMAGE_LOST);
		/* An image was made from a damaged page in a file. That one is left to store_repair_next(). */
		else if (write_in_place(s, pgno, v, out) && (v == NULL || v->delta == NULL))
			store_mark_repaired(s, pgno);
	}
	pthread_mutex_unlock(&s->repair_lock);
	return found;
}

/* A replica that is far behind asks for versions that no node has any more. It spends a fifth of its time on that at
 * most, and succeeds when it has caught up. */
void store_repair_image(struct store *s, const struct version *v)
{
	uint64_t began_ms = clock_mono_ms();

	if (began_ms >= s->image_retry_ms && !store_replace_page(s, v->pgno, v))
		s->image_retry_ms = began_ms + IMAGE_RETRY_MS + 5 * (clock_mono_ms() - began_ms);
}
