/* retention.c - see retention.h. */
#include "common/archive/retention.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/archive/log_objects.h"
#include "common/archive/pieces.h"
#include "common/archive/plan.h"
#include "common/base/hex.h"

#define PAGE_OBJECTS 1000u

struct retention {
	const struct catalog *catalog;
	uint64_t term; /* of the newest backup */
	size_t deleted;
};

static enum db_err delete_object(struct retention *r, const char *name, struct errmsg *em)
{
	enum db_err err = bucket_delete(r->catalog->bucket, name, em);

	r->deleted += err == DB_OK;
	return err;
}

/* Deletes all objects of a backup, unless one of them was written after before_us. ".json" is listed first. */
static enum db_err delete_backup(struct retention *r, const struct catalog_backup *b, uint64_t before_us,
				 struct errmsg *em)
{
	char stem[OBJECT_NAME_MAX];
	struct bucket_listing objects = {0};
	bool recent = false;
	enum db_err err;

	catalog_name(&b->info, "", stem);
	err = bucket_list(r->catalog->bucket, &(struct bucket_query){.prefix = stem}, &objects, em);
	for (size_t i = 0; i < objects.count; i++)
		recent |= objects.entries[i].modified_us > before_us;
	for (size_t i = 0; i < objects.count && !recent && err == DB_OK; i++)
		err = delete_object(r, objects.entries[i].name, em);
	bucket_listing_fini(&objects);
	return err;
}

/* Deletes the log objects that end before lsn. One that ends at lsn stays, because a new master may need it to find
 * where the archive ends. */
static enum db_err delete_log(struct retention *r, uint64_t lsn, struct errmsg *em)
{
	char prefix[OBJECT_NAME_MAX], after[OBJECT_NAME_MAX] = "";
	const struct bucket_query query = {.prefix = prefix, .start_after = after, .limit = PAGE_OBJECTS};
	enum db_err err = DB_OK;

	strcpy(hex_format(prefix, r->catalog->cluster_id, 16), "/log/");
	for (bool more = true; more && err == DB_OK;) {
		struct bucket_listing objects = {0};
		struct archive_entry entry;
		size_t before = r->deleted;

		err = bucket_list(r->catalog->bucket, &query, &objects, em);
		more = objects.count == PAGE_OBJECTS;
		for (size_t i = 0; i < objects.count && err == DB_OK; i++) {
			if (!log_object_parse(objects.entries[i].name, &entry))
				continue;
			more &= entry.last_lsn < lsn;
			if (entry.last_lsn < lsn && entry.term <= r->term)
				err = delete_object(r, objects.entries[i].name, em);
			snprintf(after, sizeof(after), "%s", objects.entries[i].name);
		}
		more &= r->deleted > before;
		bucket_listing_fini(&objects);
	}
	return err;
}

/* Whether a restore can begin at b. DB_DIVERGED: a failover may have discarded its last records. */
static enum db_err check_kept(const struct retention *r, const struct object_keys *keys, const struct backup_info *b,
			      struct errmsg *em)
{
	struct archive_list log = {0};
	enum db_err err = pieces_check(r->catalog->bucket, keys, b, 0, em);

	if (err == DB_OK && b->pos.term < r->term)
		err = log_objects_list(&log, r->catalog->bucket, r->catalog->cluster_id, b->pos.lsn - 1, em);
	if (err == DB_OK && log_objects_supersede(&log, b->pos))
		err = errmsg_set(em, DB_DIVERGED, "a later term overrides the backup at LSN %" PRIu64, b->pos.lsn);
	archive_list_fini(&log);
	return err;
}

enum db_err retention_apply(struct catalog *c, const struct object_keys *keys, const struct catalog_backup *newest,
			    uint64_t keep_ms, uint64_t now_us, size_t *deleted, struct errmsg *em)
{
	struct retention r = {.catalog = c, .term = newest->info.pos.term};
	struct catalog_backup *backups = c->backups.items;
	const struct catalog_backups counted = {.items = backups, .count = (size_t)(newest - backups) + 1};
	const struct catalog_backup *kept;
	enum db_err err = DB_OK;

	*deleted = 0;
	if (keep_ms == 0)
		return DB_OK;
	for (size_t i = 0; i < counted.count; i++) {
		if (catalog_is_damage(err = catalog_load(c, &backups[i], em)))
			err = DB_OK; /* it goes once a later one has expired */
		if (err != DB_OK || backups[i].info.pos.term > r.term)
			return err;
		if (backups[i].loaded && !plan_is_expired(&backups[i], keep_ms, now_us))
			break;
	}
	kept = plan_oldest_kept(&counted, keep_ms, now_us);
	if (kept != NULL && catalog_is_damage(err = check_kept(&r, keys, &kept->info, em))) {
		kept = NULL; /* a restore needs the objects before it, until the next backup expires */
		err = DB_OK;
	}
	for (size_t i = 0; kept != NULL && &backups[i] != kept && err == DB_OK; i++)
		err = delete_backup(&r, &backups[i], UINT64_MAX, em);
	for (size_t i = 0; i < c->leftovers.count && err == DB_OK; i++) {
		const struct catalog_backup *b = &c->leftovers.items[i];
		bool expired = kept != NULL && b->info.pos.lsn < kept->info.pos.lsn;

		err = delete_backup(&r, b, expired ? UINT64_MAX : now_us - PLAN_LEFTOVER_US, em);
	}
	if (err == DB_OK && kept != NULL)
		err = delete_log(&r, kept->info.pos.lsn, em);
	*deleted = r.deleted;
	return err;
}
