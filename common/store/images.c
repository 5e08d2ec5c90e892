/*
 * images.c - see images.h.
 *
 * Free places of a chunk in memory are linked through their first bytes, the one given back last first: it is still in
 * the processor's cache. Places of a chunk in a file are not used again, for the disk would have to read them for the
 * link.
 */
#include "common/store/images.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/file/spill.h"
#include "common/wal/record.h"

#define MEMORY_PAGES      256u  /* of a chunk */
#define FILE_PAGES        4096u /* likewise: each chunk is a mapping, and a process may have some 65000 of these */
#define MEMORY_CHUNKS_MAX (IMAGES_MEMORY_MAX / WAL_PAGE_SIZE / MEMORY_PAGES)
#define EMPTY_CHUNKS_MAX  8u /* kept for the next images: the kernel takes its time to clear new memory */

struct free_place {
	struct free_place *next;
};

struct chunk {
	uint8_t *bytes;          /* NULL: the entry is not in use */
	struct free_place *free; /* places that were given back */
	uint32_t pages;          /* places in all */
	uint32_t fresh;          /* those from here on were never handed out */
	uint32_t held;
	bool in_file;
};

struct images {
	const char *dir;
	pthread_mutex_t lock;
	struct chunk *chunks; /* chunk number n is entry n - 1 */
	size_t count;
	uint32_t current;       /* number of the chunk that is asked first; 0: none */
	uint32_t memory_chunks; /* chunks in memory, the empty ones included */
	uint32_t empty_chunks;  /* of them without a place that is held */
	uint64_t free_places;   /* in all chunks */
	size_t held_places;     /* likewise */
	bool may_exceed_memory;
};

struct images *images_create(const char *dir)
{
	struct images *im = calloc(1, sizeof(*im));

	if (im == NULL)
		return NULL;
	im->dir = dir;
	pthread_mutex_init(&im->lock, NULL);
	return im;
}

static size_t chunk_bytes(const struct chunk *c)
{
	return (size_t)c->pages * WAL_PAGE_SIZE + WAL_PAGE_OVERREAD;
}

static void unmap(struct images *im, struct chunk *c)
{
	munmap(c->bytes, chunk_bytes(c)); /* of a scratch file this was the last use: it is gone */
	im->memory_chunks -= !c->in_file;
	im->free_places -= c->in_file ? c->pages - c->fresh : c->pages;
	memset(c, 0, sizeof(*c));
}

void images_free(struct images *im)
{
	uint32_t i;

	if (im == NULL)
		return;
	for (i = 0; i < im->count; i++) {
		assert(im->chunks[i].held == 0);
		if (im->chunks[i].bytes != NULL)
			unmap(im, &im->chunks[i]);
	}
	pthread_mutex_destroy(&im->lock);
	free(im->chunks);
	free(im);
}

/* A further chunk is likely to be filled. One call is cheaper than a page fault for each image, and a replica
 * makes the images of a record before it confirms that. */
static enum db_err map_memory(const struct images *im, struct chunk *c, struct errmsg *em)
{
	const int flags = MAP_PRIVATE | MAP_ANONYMOUS | (im->memory_chunks > 0 ? MAP_POPULATE : 0);
	void *addr = mmap(NULL, chunk_bytes(c), PROT_READ | PROT_WRITE, flags, -1, 0);

	if (addr == MAP_FAILED)
		return errmsg_set(em, DB_NOMEM, "no memory for page images");
	c->bytes = addr;
	return DB_OK;
}

static enum db_err map_file(const struct images *im, struct chunk *c, struct errmsg *em)
{
	void *addr = MAP_FAILED;
	int fd, failed;
	enum db_err err = spill_open_unlinked(im->dir, &fd, em);

	if (err != DB_OK)
		return err;
	failed = posix_fallocate(fd, 0, (off_t)chunk_bytes(c));
	if (failed == 0)
		addr = mmap(NULL, chunk_bytes(c), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (failed == 0 && addr == MAP_FAILED)
		failed = errno;
	close(fd);
	if (failed != 0)
		return errmsg_errno(em, failed, "no room for page images in \"%s\"", im->dir);
	c->bytes = addr;
	return DB_OK;
}

/* A free entry of the list. NULL: out of memory. */
static struct chunk *free_entry(struct images *im)
{
	size_t i;

	for (i = 0; i < im->count; i++)
		if (im->chunks[i].bytes == NULL)
			return &im->chunks[i];
	if (!ARRAY_RESERVE(im->chunks, im->count, i + 1))
		return NULL;
	return memset(&im->chunks[i], 0, (im->count - i) * sizeof(*im->chunks));
}

static bool has_room(const struct chunk *c)
{
	return c->bytes != NULL && (c->free != NULL || c->fresh < c->pages);
}

static enum db_err map_chunk(const struct images *im, struct chunk *c, bool in_file, struct errmsg *em)
{
	c->in_file = in_file;
	c->pages = in_file ? FILE_PAGES : MEMORY_PAGES;
	return in_file ? map_file(im, c, em) : map_memory(im, c, em);
}

static enum db_err add_chunk(struct images *im, struct chunk **out, struct errmsg *em)
{
	struct chunk *c = free_entry(im);
	enum db_err err;

	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for page images");
	err = map_chunk(im, c, im->memory_chunks >= MEMORY_CHUNKS_MAX, im->may_exceed_memory ? NULL : em);
	if (err != DB_OK && im->may_exceed_memory)
		err = map_chunk(im, c, false, em);
	if (err != DB_OK)
		return err;
	im->memory_chunks += !c->in_file;
	im->empty_chunks += !c->in_file;
	im->free_places += c->pages;
	*out = c;
	return DB_OK;
}

/* A chunk with a free place, preferably the current one. NULL: there is none. */
static struct chunk *find_room(struct images *im)
{
	if (im->current != 0 && has_room(&im->chunks[im->current - 1]))
		return &im->chunks[im->current - 1];
	for (size_t i = 0; im->free_places > 0 && i < im->count; i++)
		if (has_room(&im->chunks[i]))
			return &im->chunks[i];
	return NULL;
}

void images_exceed_memory(struct images *im, bool is_allowed)
{
	pthread_mutex_lock(&im->lock);
	im->may_exceed_memory = is_allowed;
	pthread_mutex_unlock(&im->lock);
}

size_t images_held_bytes(struct images *im)
{
	size_t places;

	pthread_mutex_lock(&im->lock);
	places = im->held_places;
	pthread_mutex_unlock(&im->lock);
	return places * WAL_PAGE_SIZE;
}

enum db_err images_take(struct images *im, uint8_t **place, uint32_t *chunk, struct errmsg *em)
{
	struct chunk *c;
	enum db_err err;

	pthread_mutex_lock(&im->lock);
	c = find_room(im);
	err = c != NULL ? DB_OK : add_chunk(im, &c, em);
	if (err == DB_OK) {
		if (c->held++ == 0)
			im->empty_chunks -= !c->in_file;
		im->free_places--;
		im->held_places++;
		*place = c->free != NULL ? (uint8_t *)c->free : c->bytes + (size_t)c->fresh++ * WAL_PAGE_SIZE;
		if (c->free != NULL)
			c->free = c->free->next;
		*chunk = im->current = (uint32_t)(c - im->chunks) + 1;
	}
	pthread_mutex_unlock(&im->lock);
	return err;
}

void images_give_back(struct images *im, uint8_t *image, uint32_t chunk)
{
	struct chunk *c;

	pthread_mutex_lock(&im->lock);
	c = &im->chunks[chunk - 1];
	assert(c->held > 0 && image >= c->bytes && image < c->bytes + chunk_bytes(c));
	if (!c->in_file) {
		struct free_place *place = (struct free_place *)(void *)image;

		place->next = c->free;
		c->free = place;
		im->free_places++;
	}
	c->held--;
	im->held_places--;
	if (c->held == 0)
		im->empty_chunks += !c->in_file;
	if (c->held == 0 && (c->in_file || im->empty_chunks > EMPTY_CHUNKS_MAX)) {
		im->empty_chunks -= !c->in_file;
		unmap(im, c);
	} else if (!c->in_file) {
		im->current = chunk;
	}
	pthread_mutex_unlock(&im->lock);
}
