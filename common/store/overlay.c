/* overlay.c - see overlay.h. The table maps page numbers to image numbers by open addressing; images are never removed
 * one by one, so it needs no tombstones. */
#include "common/store/overlay.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/file/space.h"
#include "common/file/spill.h"
#include "common/wal/record.h"

#define CHUNK_PAGES   256u
#define CHUNK_BYTES   ((size_t)CHUNK_PAGES * WAL_PAGE_SIZE)
#define CHUNKS_MEMORY (OVERLAY_MEMORY_MAX / CHUNK_BYTES)
#define MAP_CHUNKS    16u /* of the file, in one mapping: a process may have some 65000 of these */
#define MAP_BYTES     (MAP_CHUNKS * CHUNK_BYTES)
#define TABLE_MIN     1024u
#define TABLE_KEEP    65536u /* a larger table is freed at reset: clearing it would burden small transactions */

struct overlay_slot {
	uint32_t pgno; /* 0: empty */
	uint32_t image;
};

void overlay_init(struct overlay *o, const char *dir)
{
	*o = (struct overlay){.dir = dir, .fd = -1};
}

static void drop_file_chunks(struct overlay *o)
{
	while (o->chunk_count > CHUNKS_MEMORY)
		if ((--o->chunk_count - CHUNKS_MEMORY) % MAP_CHUNKS == 0)
			munmap(o->chunks[o->chunk_count], MAP_BYTES);
	if (o->fd >= 0)
		close(o->fd);
	o->fd = -1;
}

void overlay_fini(struct overlay *o)
{
	drop_file_chunks(o);
	while (o->chunk_count > 0)
		free(o->chunks[--o->chunk_count]);
	free(o->chunks);
	free(o->table);
	free(o->pgnos);
	overlay_init(o, o->dir);
}

void overlay_begin(struct overlay *o, uint32_t size_pages)
{
	assert(!o->active && o->page_count == 0);
	o->active = true;
	o->size_pages = size_pages;
	o->low_size_pages = size_pages;
}

static struct overlay_slot *slot_of(const struct overlay *o, uint32_t pgno)
{
	size_t i = (pgno * 2654435761u >> 7) & (o->table_cap - 1);

	while (o->table[i].pgno != 0 && o->table[i].pgno != pgno)
		i = (i + 1) & (o->table_cap - 1);
	return &o->table[i];
}

void overlay_reset(struct overlay *o)
{
	uint32_t i;

	o->active = false;
	if (o->table_cap > TABLE_KEEP) {
		free(o->table);
		o->table = NULL;
		o->table_cap = 0;
		free(o->pgnos);
		o->pgnos = NULL;
		o->pgnos_cap = 0;
	} else if (o->page_count > o->table_cap / 16) {
		memset(o->table, 0, o->table_cap * sizeof(*o->table));
	} else {
		/* Backwards, so that each one is found before a gap opens in its probe sequence. */
		for (i = o->page_count; i > 0; i--)
			slot_of(o, o->pgnos[i - 1])->pgno = 0;
	}
	o->page_count = 0;
	drop_file_chunks(o);
}

static bool grow_table(struct overlay *o)
{
	size_t cap = o->table_cap == 0 ? TABLE_MIN : o->table_cap * 2;
	struct overlay_slot *table = calloc(cap, sizeof(*table));

	if (table == NULL)
		return false;
	free(o->table);
	o->table = table;
	o->table_cap = cap;
	for (uint32_t i = 0; i < o->page_count; i++)
		*slot_of(o, o->pgnos[i]) = (struct overlay_slot){o->pgnos[i], i};
	return true;
}

static enum db_err map_chunk(struct overlay *o, uint8_t **chunk, struct errmsg *em)
{
	size_t place = o->chunk_count - CHUNKS_MEMORY; /* in the file */
	off_t at = (off_t)(place * CHUNK_BYTES);
	enum db_err err;
	int failed;
	void *addr;

	if (o->fd < 0) {
		err = spill_open_unlinked(o->dir, &o->fd, em);
		if (err != DB_OK)
			return err;
	}
	failed = space_allocate(o->dir, o->fd, (uint64_t)at, CHUNK_BYTES);
	if (failed != 0)
		return errmsg_errno(em, failed, "no room for a large transaction in \"%s\"", o->dir);
	if (place % MAP_CHUNKS != 0) {
		*chunk = o->chunks[o->chunk_count - 1] + CHUNK_BYTES;
		return DB_OK;
	}
	addr = mmap(NULL, MAP_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, o->fd, at);
	if (addr == MAP_FAILED)
		return errmsg_errno(em, errno, "cannot map a scratch file in \"%s\"", o->dir);
	*chunk = addr;
	return DB_OK;
}

uint8_t *overlay_image(const struct overlay *o, uint32_t i)
{
	assert(i < o->page_count);
	return o->chunks[i / CHUNK_PAGES] + (size_t)(i % CHUNK_PAGES) * WAL_PAGE_SIZE;
}

/* Room for one more image in table, list and chunks. */
static enum db_err reserve_image(struct overlay *o, struct errmsg *em)
{
	enum db_err err = DB_OK;

	if (((size_t)(o->page_count + 1) * 2 > o->table_cap && !grow_table(o)) ||
	    !ARRAY_RESERVE(o->pgnos, o->pgnos_cap, (size_t)o->page_count + 1) ||
	    !ARRAY_RESERVE(o->chunks, o->chunks_cap, o->chunk_count + 1))
		return errmsg_set(em, DB_NOMEM, "no memory for a transaction's pages");
	if (o->page_count < o->chunk_count * CHUNK_PAGES)
		return DB_OK;
	if (o->chunk_count >= CHUNKS_MEMORY)
		err = map_chunk(o, &o->chunks[o->chunk_count], em);
	else if ((o->chunks[o->chunk_count] = aligned_alloc(WAL_PAGE_SIZE, CHUNK_BYTES)) == NULL)
		err = errmsg_set(em, DB_NOMEM, "no memory for a transaction's pages");
	o->chunk_count += err == DB_OK;
	return err;
}

enum db_err overlay_write(struct overlay *o, uint32_t pgno, const uint8_t *page, struct errmsg *em)
{
	struct overlay_slot *slot;
	enum db_err err;

	assert(o->active && pgno > 0);
	err = reserve_image(o, em);
	if (err != DB_OK)
		return err;
	slot = slot_of(o, pgno);
	if (slot->pgno == 0) {
		slot->pgno = pgno;
		slot->image = o->page_count;
		o->pgnos[o->page_count++] = pgno;
	}
	memcpy(overlay_image(o, slot->image), page, WAL_PAGE_SIZE);
	if (pgno > o->size_pages)
		o->size_pages = pgno;
	return DB_OK;
}

void overlay_truncate(struct overlay *o, uint32_t size_pages)
{
	uint32_t i;

	assert(o->active);
	if (size_pages >= o->size_pages)
		return;
	/* Cut pages stay in the table as zeros, which is what (1) says of them should the database grow again. */
	for (i = 0; i < o->page_count; i++)
		if (o->pgnos[i] > size_pages)
			memset(overlay_image(o, i), 0, WAL_PAGE_SIZE);
	o->size_pages = size_pages;
	if (size_pages < o->low_size_pages)
		o->low_size_pages = size_pages;
}

void overlay_renumber(struct overlay *o, uint32_t (*new_pgno)(const void *arg, uint32_t pgno), const void *arg)
{
	if (o->page_count == 0)
		return;
	for (uint32_t i = o->page_count; i-- > 0;) {
		const uint32_t last = o->page_count - 1;

		o->pgnos[i] = new_pgno(arg, o->pgnos[i]);
		if (o->pgnos[i] != 0)
			continue;
		o->pgnos[i] = o->pgnos[last]; /* The last page, which has its new number already, fills the gap. */
		memmove(overlay_image(o, i), overlay_image(o, last), WAL_PAGE_SIZE);
		o->page_count--;
	}
	memset(o->table, 0, o->table_cap * sizeof(*o->table));
	for (uint32_t i = 0; i < o->page_count; i++) {
		struct overlay_slot *slot = slot_of(o, o->pgnos[i]);

		assert(slot->pgno == 0);
		*slot = (struct overlay_slot){o->pgnos[i], i};
	}
}

void overlay_swap(struct overlay *a, struct overlay *b)
{
	const struct overlay was_a = *a;

	*a = *b;
	*b = was_a;
}

uint8_t *overlay_find(const struct overlay *o, uint32_t pgno)
{
	const struct overlay_slot *slot;

	if (o->page_count == 0)
		return NULL;
	slot = slot_of(o, pgno);
	return slot->pgno == 0 ? NULL : overlay_image(o, slot->image);
}
