/* pieces.c - see pieces.h. */
#include "common/archive/pieces.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/archive/prefetch.h"
#include "common/base/thread.h"
#include "common/file/write_all.h"
#include "common/store/checksum.h"

#define UPLOADS     4u /* pieces in memory at a time */
#define PIECE_PAGES (CATALOG_PIECE_BYTES / WAL_PAGE_SIZE)

static size_t name_piece(void *info, size_t index, char name[OBJECT_NAME_MAX])
{
	char ending[32];

	snprintf(ending, sizeof(ending), "/%06zu.gz", index + 1);
	catalog_name(info, ending, name);
	return OBJECT_SIZE_MAX(CATALOG_PIECE_BYTES);
}

static uint64_t checksum_piece(size_t index, const struct buf *pages)
{
	return checksum_pages((uint32_t)(index * PIECE_PAGES + 1), pages->data, pages->len / WAL_PAGE_SIZE);
}

/* ---- upload */

/* A piece belongs to its thread until that is joined. */
struct piece {
	const struct pieces_upload *upload;
	struct thread thread;
	char name[OBJECT_NAME_MAX];
	struct buf pages, object;
	struct errmsg em;
};

struct pieces_upload {
	struct bucket *bucket;
	const struct object_keys *keys;
	struct backup_info info;
	uint64_t size, checksum; /* of the pieces that were started */
	size_t started;
	struct piece pieces[UPLOADS]; /* the one at started % UPLOADS is being filled */
};

struct pieces_upload *pieces_upload_create(struct bucket *bucket, const struct object_keys *keys,
					   const struct backup_info *info)
{
	struct pieces_upload *u = calloc(1, sizeof(*u));

	if (u != NULL)
		*u = (struct pieces_upload){.bucket = bucket, .keys = keys, .info = *info};
	return u;
}

static void send_piece(void *arg)
{
	struct piece *p = arg;
	enum db_err err;

	buf_clear(&p->object);
	err = object_pack(p->upload->keys, p->name, p->pages.data, p->pages.len, byte_sink_to_buf(&p->object), &p->em);
	p->em.err = err == DB_OK ? bucket_put(p->upload->bucket, p->name, p->object.data, p->object.len, &p->em) : err;
	buf_clear(&p->pages);
}

static enum db_err await_piece(struct piece *p, struct errmsg *em)
{
	thread_join(&p->thread);
	return p->em.err == DB_OK ? DB_OK : errmsg_set(em, p->em.err, "%s", p->em.text);
}

/* Starts to send the current piece, and waits until the next one is free. */
static enum db_err start_piece(struct pieces_upload *u, struct errmsg *em)
{
	struct piece *p = &u->pieces[u->started % UPLOADS];
	enum db_err err;

	p->upload = u;
	name_piece(&u->info, u->started, p->name);
	u->size += p->pages.len;
	u->checksum ^= checksum_piece(u->started++, &p->pages);
	err = thread_start(&p->thread, "upload", 0, send_piece, p, em);
	return err == DB_OK ? await_piece(&u->pieces[u->started % UPLOADS], em) : err;
}

enum db_err pieces_upload_put(struct pieces_upload *u, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	enum db_err err = DB_OK;

	for (size_t n; len > 0 && err == DB_OK; bytes += n, len -= n) {
		struct buf *pages = &u->pieces[u->started % UPLOADS].pages;

		assert(pages->len < CATALOG_PIECE_BYTES);
		n = MIN(len, CATALOG_PIECE_BYTES - pages->len);
		buf_put(pages, bytes, n);
		if (pages->failed)
			err = errmsg_set(em, DB_NOMEM, "out of memory");
		else if (pages->len == CATALOG_PIECE_BYTES)
			err = start_piece(u, em);
	}
	return err;
}

enum db_err pieces_upload_finish(struct pieces_upload *u, struct errmsg *em)
{
	enum db_err err = u->pieces[u->started % UPLOADS].pages.len > 0 ? start_piece(u, em) : DB_OK;

	for (unsigned i = 0; i < UPLOADS && err == DB_OK; i++)
		err = await_piece(&u->pieces[i], em);
	if (err == DB_OK && (u->size != u->info.size_bytes || u->checksum != u->info.db_checksum))
		err = errmsg_set(em, DB_CORRUPT, "the pages from %s do not match its database checksum", u->info.node);
	return err;
}

void pieces_upload_free(struct pieces_upload *u)
{
	for (unsigned i = 0; u != NULL && i < UPLOADS; i++) {
		thread_join(&u->pieces[i].thread);
		buf_fini(&u->pieces[i].pages);
		buf_fini(&u->pieces[i].object);
	}
	free(u);
}

/* ---- download */

static enum db_err next_piece(struct prefetch *from, const struct object_keys *keys, size_t size, struct buf *pages,
			      struct errmsg *em)
{
	struct prefetched *object;
	enum db_err err = prefetch_next(from, &object, em);

	buf_clear(pages);
	if (err == DB_OK)
		err = object_unpack(keys, object->name, object->bytes.data, object->bytes.len, size,
				    byte_sink_to_buf(pages), em);
	if (err == DB_OK && pages->len != size)
		err = errmsg_set(em, DB_CORRUPT, "the object \"%s\" holds %zu bytes instead of %zu", object->name,
				 pages->len, size);
	return err;
}

enum db_err pieces_download(struct bucket *bucket, const struct object_keys *keys, const struct backup_info *info,
			    int fd, struct errmsg *em)
{
	struct backup_info copy = *info;
	struct prefetch *from = prefetch_create(bucket, catalog_pieces(info), name_piece, &copy);
	enum db_err err = from != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");
	char folder[OBJECT_NAME_MAX];
	struct buf pages = {0};
	uint64_t checksum = 0;

	for (size_t i = 0; i < catalog_pieces(info) && err == DB_OK; i++) {
		size_t size = (size_t)MIN(CATALOG_PIECE_BYTES, info->size_bytes - i * CATALOG_PIECE_BYTES);

		err = next_piece(from, keys, size, &pages, em);
		if (err == DB_OK && fd >= 0 && !write_all(fd, pages.data, pages.len))
			err = errmsg_errno(em, errno, "cannot write the scratch copy of %" PRIu64 " bytes",
					   info->size_bytes);
		checksum ^= checksum_piece(i, &pages);
	}
	prefetch_free(from);
	buf_fini(&pages);
	catalog_name(info, "/", folder);
	if (err == DB_OK && checksum != info->db_checksum)
		err = errmsg_set(em, DB_CORRUPT, "the objects in \"%s\" do not match the backup's checksum", folder);
	return err;
}
