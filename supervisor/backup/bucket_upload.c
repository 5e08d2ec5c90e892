/* bucket_upload.c - see bucket_upload.h. */
#include "supervisor/backup/bucket_upload.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "common/archive/pieces.h"
#include "common/base/clock.h"

#define STALL_MS 30000u /* a node may abort GET /backup if its client reads nothing for so long */

struct upload {
	const struct catalog *catalog;
	const struct object_keys *keys;
	const struct online_source *from;
	const struct backup_info *info; /* as the node's response describes the backup */
	struct pieces *pieces;
	uint64_t stalled_ms; /* the longest wait for the store */
};

static enum db_err take_bytes(void *arg, const void *bytes, size_t len, struct errmsg *em)
{
	const uint64_t began_ms = clock_mono_ms();
	struct upload *u = arg;
	enum db_err err;
	uint64_t ms;

	if (memcmp(u->info->cluster_id, u->catalog->cluster_id, sizeof(u->info->cluster_id)) != 0)
		return errmsg_set(em, DB_INVALID, "the node at %s belongs to another cluster", u->from->address);
	if (u->pieces == NULL)
		u->pieces = pieces_create(u->catalog->bucket, u->keys, u->info);
	if (u->pieces == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	err = pieces_upload(u->pieces, bytes, len, em);
	ms = clock_mono_ms() - began_ms;
	u->stalled_ms = MAX(u->stalled_ms, ms);
	return err;
}

/* A damaged description must not prevent new backups. One that the store withholds must, because later backups would
 * inherit the lack of an origin; but the key for a bucket other than the archive need not be allowed to read. */
static enum db_err find_origin(struct catalog *c, bool is_archive, struct catalog_origin *origin, struct errmsg *em)
{
	enum db_err err;

	if (origin->lsn > 0)
		return DB_OK;
	err = catalog_list(c, em);
	if (err == DB_OK && (err = catalog_load_intact(c, false, em)) == DB_REFUSED && !is_archive)
		err = DB_OK;
	if (err == DB_OK && catalog_origin_of(c) != NULL)
		*origin = *catalog_origin_of(c);
	return err;
}

enum db_err bucket_upload_text(const struct catalog *c, const struct catalog_backup *b, const char *ending,
			       const struct buf *text, struct errmsg *em)
{
	char name[OBJECT_NAME_MAX];

	catalog_name(&b->info, ending, name);
	if (text->failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	return bucket_put(c->bucket, name, text->data, text->len, em);
}

enum db_err bucket_upload(struct catalog *c, bool is_archive, const struct object_keys *keys,
			  const struct online *nodes, const struct online_source *from, struct catalog_backup *made,
			  struct errmsg *em)
{
	struct upload u = {.catalog = c, .keys = keys, .from = from, .info = &made->info};
	struct buf text = {0};
	struct online_source source = *from;
	enum db_err err;

	source.is_read_slowly = true;
	err = online_fetch(nodes, &source, &made->info, take_bytes, &u, em);
	if (err == DB_CLOSED && u.stalled_ms >= STALL_MS)
		errmsg_context(em, "the store is too slow: the master gave up while a piece took %" PRIu64 " s",
			       u.stalled_ms / 1000);
	if (err == DB_OK)
		err = pieces_finish_upload(u.pieces, em);
	pieces_free(u.pieces);
	if (err == DB_OK)
		err = find_origin(c, is_archive, &made->origin, em);
	if (err != DB_OK)
		return err;
	made->created_us = clock_wall_us();
	made->info.time_us = MIN(made->info.time_us, made->created_us); /* the clock may have been ahead */
	catalog_encode(&text, made);
	err = bucket_upload_text(c, made, ".json", &text, em);
	buf_fini(&text);
	return err == DB_OK ? catalog_list(c, em) : err;
}
