/* pieces.c - see pieces.h. Each piece is transferred, packed or unpacked, and hashed by a short-lived thread. */
#include "common/archive/pieces.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/thread.h"
#include "common/file/write_all.h"
#include "common/store/checksum.h"

#define RING        8u     /* pieces in memory at a time, each packed and unpacked */
#define SLOW_MS     4000u  /* an upload that takes longer lowers the number of parallel ones */
#define LISTED_MAX  16000u /* pieces in one check */
#define PIECE_PAGES (CATALOG_PIECE_BYTES / WAL_PAGE_SIZE)

/* A piece belongs to its thread until that is joined. */
struct piece {
	const struct pieces *all;
	struct thread thread;
	size_t index;
	char name[OBJECT_NAME_MAX];
	struct buf pages, object;
	uint64_t checksum; /* of all pages that have passed through this place in the ring */
	uint64_t upload_ms;
	struct errmsg em;
};

struct pieces {
	struct bucket *bucket;
	const struct object_keys *keys;
	struct backup_info info;
	int fd;        /* of a download */
	uint64_t size; /* of an upload so far */
	size_t started, uploaded;
	size_t window;           /* so many uploads may run at a time */
	struct piece ring[RING]; /* the piece at started % RING has no thread */
};

struct pieces *pieces_create(struct bucket *bucket, const struct object_keys *keys, const struct backup_info *info)
{
	struct pieces *all = calloc(1, sizeof(*all));

	if (all != NULL)
		*all = (struct pieces){.bucket = bucket, .keys = keys, .info = *info, .window = 2};
	return all;
}

void pieces_free(struct pieces *all)
{
	for (unsigned i = 0; all != NULL && i < RING; i++) {
		thread_join(&all->ring[i].thread);
		buf_fini(&all->ring[i].pages);
		buf_fini(&all->ring[i].object);
	}
	free(all);
}

static enum db_err await_piece(struct piece *p, struct errmsg *em)
{
	thread_join(&p->thread);
	return p->em.err == DB_OK ? DB_OK : errmsg_set(em, p->em.err, "%s", p->em.text);
}

/* The first piece has the number 1. */
static void name_piece(const struct backup_info *info, size_t number, char out[OBJECT_NAME_MAX])
{
	char ending[32];

	snprintf(ending, sizeof(ending), "/%06zu.gz", number);
	catalog_name(info, ending, out);
}

/* Starts the thread of the next piece, and waits until there is room for the one after it. The caller allocates the
 * buffers, because malloc would keep freed memory in each thread's arena. */
static enum db_err start_piece(struct pieces *all, const char *thread_name, void (*run)(void *), struct errmsg *em)
{
	struct piece *p = &all->ring[all->started % RING];
	enum db_err err;

	p->all = all;
	p->index = all->started++;
	name_piece(&all->info, p->index + 1, p->name);
	buf_clear(&p->object);
	if (!buf_reserve(&p->object, OBJECT_SIZE_MAX(CATALOG_PIECE_BYTES)) ||
	    !buf_reserve(&p->pages, CATALOG_PIECE_BYTES - p->pages.len))
		return errmsg_set(em, DB_NOMEM, "out of memory");
	err = thread_start(&p->thread, thread_name, 0, run, p, em);
	return err == DB_OK ? await_piece(&all->ring[all->started % RING], em) : err;
}

/* Waits for the remaining pieces in their order. *matches: all pages together have the backup's checksum. */
static enum db_err await_all(struct pieces *all, bool *matches, struct errmsg *em)
{
	uint64_t checksum = 0;
	enum db_err err = DB_OK;

	for (size_t i = all->started; i < all->started + RING && err == DB_OK; i++) {
		err = await_piece(&all->ring[i % RING], em);
		checksum ^= all->ring[i % RING].checksum;
	}
	*matches = checksum == all->info.db_checksum;
	return err;
}

static void end_piece(struct piece *p, enum db_err err)
{
	p->checksum ^=
	    checksum_pages((uint32_t)(p->index * PIECE_PAGES + 1), p->pages.data, p->pages.len / WAL_PAGE_SIZE);
	buf_clear(&p->pages);
	p->em.err = err;
}

/* ---- upload */

static void upload_piece(void *arg)
{
	const uint64_t began_ms = clock_mono_ms();
	struct piece *p = arg;
	enum db_err err =
	    object_pack(p->all->keys, p->name, p->pages.data, p->pages.len, byte_sink_to_buf(&p->object), &p->em);

	end_piece(p, err == DB_OK ? bucket_put(p->all->bucket, p->name, p->object.data, p->object.len, &p->em) : err);
	p->upload_ms = clock_mono_ms() - began_ms;
}

/* Uploads that share a slow link all end late, and the node aborts a backup that is not read meanwhile. So the window
 * grows only while the uploads are fast. */
static enum db_err await_window(struct pieces *all, struct errmsg *em)
{
	enum db_err err = DB_OK;

	while (err == DB_OK && all->started - all->uploaded >= all->window) {
		struct piece *p = &all->ring[all->uploaded++ % RING];

		err = await_piece(p, em);
		all->window = p->upload_ms < SLOW_MS ? MIN(all->window + 1, RING) : MAX(all->window - 1, 2);
	}
	return err;
}

enum db_err pieces_upload(struct pieces *all, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	enum db_err err = DB_OK;

	all->size += len;
	for (size_t n; len > 0 && err == DB_OK; bytes += n, len -= n) {
		struct buf *pages = &all->ring[all->started % RING].pages;

		assert(pages->len < CATALOG_PIECE_BYTES);
		n = MIN(len, CATALOG_PIECE_BYTES - pages->len);
		buf_put(pages, bytes, n);
		if (pages->failed)
			err = errmsg_set(em, DB_NOMEM, "out of memory");
		else if (pages->len == CATALOG_PIECE_BYTES &&
			 (err = start_piece(all, "upload", upload_piece, em)) == DB_OK)
			err = await_window(all, em);
	}
	return err;
}

enum db_err pieces_finish_upload(struct pieces *all, struct errmsg *em)
{
	enum db_err err = DB_OK;
	bool matches = false;

	if (all->ring[all->started % RING].pages.len > 0)
		err = start_piece(all, "upload", upload_piece, em);
	if (err == DB_OK)
		err = await_all(all, &matches, em);
	if (err == DB_OK && (!matches || all->size != all->info.size_bytes))
		err = errmsg_set(em, DB_CORRUPT, "the pages from %s do not match its checksum", all->info.node);
	return err;
}

/* ---- download */

static void download_piece(void *arg)
{
	struct piece *p = arg;
	const struct pieces *all = p->all;
	const uint64_t at = p->index * CATALOG_PIECE_BYTES;
	const size_t size = (size_t)MIN(CATALOG_PIECE_BYTES, all->info.size_bytes - at);
	enum db_err err = bucket_get(all->bucket, p->name, OBJECT_SIZE_MAX(CATALOG_PIECE_BYTES), &p->object, &p->em);

	if (err == DB_OK)
		err = object_unpack(all->keys, p->name, p->object.data, p->object.len, size,
				    byte_sink_to_buf(&p->pages), &p->em);
	if (err == DB_OK && p->pages.len != size)
		err = errmsg_set(&p->em, DB_CORRUPT, "the object \"%s\" holds %zu bytes instead of %zu", p->name,
				 p->pages.len, size);
	/* The disk starts to write at once, so that a later sync has little left to do. */
	if (err == DB_OK && all->fd >= 0 &&
	    (!write_all_at(all->fd, p->pages.data, size, (off_t)at) ||
	     (sync_file_range(all->fd, (off_t)at, (off_t)size, SYNC_FILE_RANGE_WRITE) != 0 && errno != ENOSYS)))
		err = errmsg_errno(&p->em, errno, "cannot write a copy of %" PRIu64 " bytes", all->info.size_bytes);
	end_piece(p, err);
}

enum db_err pieces_download(struct bucket *bucket, const struct object_keys *keys, const struct backup_info *info,
			    int fd, struct errmsg *em)
{
	struct pieces *all = pieces_create(bucket, keys, info);
	char folder[OBJECT_NAME_MAX];
	enum db_err err = DB_OK;
	bool matches = false;

	if (all == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	all->fd = fd;
	while (err == DB_OK && all->started < catalog_pieces(info))
		err = start_piece(all, "download", download_piece, em);
	if (err == DB_OK)
		err = await_all(all, &matches, em);
	pieces_free(all);
	catalog_name(info, "/", folder);
	if (err == DB_OK && !matches)
		err = errmsg_set(em, DB_CORRUPT, "the objects in \"%s\" do not match the backup's checksum", folder);
	return err;
}

/* ---- check */

/* Sets *index to the first piece that this turn's listing lacks, if there is one. */
static enum db_err find_missing(struct bucket *bucket, const struct backup_info *info, uint64_t turn, size_t *index,
				struct errmsg *em)
{
	char folder[OBJECT_NAME_MAX], name[OBJECT_NAME_MAX];
	const struct bucket_query query = {.prefix = folder, .start_after = name, .limit = LISTED_MAX};
	size_t next = turn % howmany(catalog_pieces(info), LISTED_MAX) * LISTED_MAX;
	const size_t end = MIN(next + LISTED_MAX, catalog_pieces(info));
	struct bucket_listing listing = {0};
	enum db_err err;

	catalog_name(info, "/", folder);
	name_piece(info, next, name);
	err = bucket_list(bucket, &query, &listing, em);
	for (size_t i = 0; i < listing.count; i++) {
		name_piece(info, next + 1, name);
		next += strcmp(listing.entries[i].name, name) == 0 && listing.entries[i].size > 0;
	}
	if (next < end)
		*index = next;
	bucket_listing_fini(&listing);
	return err;
}

enum db_err pieces_check(struct bucket *bucket, const struct object_keys *keys, const struct backup_info *info,
			 uint64_t turn, struct errmsg *em)
{
	struct pieces *all;
	enum db_err err;

	if (catalog_pieces(info) == 0)
		return DB_OK;
	all = pieces_create(bucket, keys, info);
	if (all == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	all->fd = -1;
	all->started = turn % catalog_pieces(info);
	err = find_missing(bucket, info, turn, &all->started, em);
	if (err == DB_OK)
		err = start_piece(all, "download", download_piece, em);
	if (err == DB_OK)
		err = await_piece(&all->ring[(all->started - 1) % RING], em);
	pieces_free(all);
	return err;
}
