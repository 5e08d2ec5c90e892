/* succession.c - see succession.h. */
#include "supervisor/backup/succession.h"

#include <string.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "supervisor/process/procfs.h"

#define OWN_ARCHIVE "give this cluster its own archive.url"

static enum db_err refuse_behind(enum db_err err, const char *place, const uint8_t cluster_id[16], struct errmsg *em)
{
	return errmsg_set(
	    em, err,
	    "%s/%s has later writes than the restored data: stop that cluster if it runs, and restore from "
	    "there into an empty directory. To give those writes up, restore with --to-time or --to-lsn, "
	    "or move that folder away",
	    place, hex_id(cluster_id).text);
}

static enum db_err check_owner(const struct bucket_source *archive, const struct catalog *c, struct errmsg *em)
{
	const char *url = bucket_url(c->bucket);
	const struct hex_id id = hex_id(c->cluster_id);

	if (ownership_of(&c->record.owner, c->cluster_id, &archive->asker) == OWNERSHIP_FOREIGN)
		return errmsg_set(
		    em, DB_INVALID,
		    "%s/%s is a cluster with another first token on other hosts or ports, and this one would "
		    "take over its backups. For a copy or a second database, " OWN_ARCHIVE
		    ". After a disaster, give it the old first token, or else a new archive.url",
		    url, id.text);
	if (resident_has_cluster(id.text))
		return errmsg_set(em, DB_INVALID,
				  "the cluster of %s/%s still runs on this host, and this one would take over its "
				  "backups: stop it, or " OWN_ARCHIVE,
				  url, id.text);
	return DB_OK;
}

/* A staging cluster copies another owner's archive at each start, and means to give up its earlier copy. Unless the
 * original has gone on since that one, it may instead have replaced the original after a disaster. */
static bool is_earlier_copy(const struct catalog *c, const struct catalog_origin *origin)
{
	const struct catalog_origin *earlier = catalog_origin_of(c);

	return origin->is_foreign && earlier != NULL && earlier->lsn < origin->lsn &&
	       memcmp(earlier->cluster_id, origin->cluster_id, sizeof(origin->cluster_id)) == 0;
}

static enum db_err check_not_behind(const struct catalog *c, const struct catalog_origin *origin, struct errmsg *em)
{
	if (origin->lsn == 0 || origin->has_target)
		return DB_OK;
	if (memcmp(c->cluster_id, origin->cluster_id, sizeof(c->cluster_id)) == 0)
		return c->last_lsn > origin->lsn ? refuse_behind(DB_DIVERGED, bucket_url(c->bucket), c->cluster_id, em)
						 : DB_OK;
	if (is_earlier_copy(c, origin) || origin->data_us == 0 || c->written_us <= origin->data_us)
		return DB_OK;
	return refuse_behind(DB_INVALID, bucket_url(c->bucket), c->cluster_id, em);
}

/* Returns the cluster that a restore of the archive would choose, even if it cannot be restored, or NULL. */
static const struct catalog *find_predecessor(const struct bucket_source *archive)
{
	const struct restore_query query = {&archive->asker, .goal.until = REPLAY_TO_END};
	struct restore_point point;

	return restore_point_find(&archive->clusters, &query, &point, NULL) == DB_EXISTS ? NULL : point.current;
}

enum db_err succession_check_owner(const struct bucket_source *archive, struct errmsg *em)
{
	const struct catalog *predecessor = find_predecessor(archive);

	return predecessor != NULL ? check_owner(archive, predecessor, em) : DB_OK;
}

enum db_err succession_check(const struct bucket_source *archive, const struct catalog_origin *origin,
			     struct cluster_record *record, struct errmsg *em)
{
	const struct catalogs *all = &archive->clusters;
	const struct catalog *chosen = find_predecessor(archive);
	enum db_err err = DB_OK;

	*record = (struct cluster_record){.loaded = true, .origin = *origin, .started_us = clock_wall_us()};
	owner_hashes_add(&record->owner, archive->config->cluster_id, &archive->asker);
	/* The token may have come by `restore` instead, and this cluster must fit its owner as well as those before it. */
	for (const struct catalog *c = all->items; c < all->items + all->count; c++)
		record->owner.gives_token |=
		    ownership_of(&c->record.owner, c->cluster_id, &archive->asker) == OWNERSHIP_FULLY;
	if (chosen != NULL) {
		memcpy(record->replaced_id, chosen->cluster_id, sizeof(chosen->cluster_id));
		record->replaced_lsn = chosen->last_lsn;
	} else { /* If several clusters fit, the operator may have settled that by restoring one of them. */
		chosen = catalogs_find(all, origin->cluster_id);
	}
	for (const struct catalog *c = all->items; c < all->items + all->count && err == DB_OK; c++)
		if (chosen != NULL ? c == chosen : restore_point_is_current(all, c, NULL))
			err = check_owner(archive, c, em) == DB_OK ? check_not_behind(c, origin, em) : em->err;
	return err;
}

enum db_err succession_check_dir(const char *dir, const struct catalog_origin *origin, struct errmsg *em)
{
	struct archive_list list = {0};
	enum db_err err = archive_list_read(&list, archive_path(dir, origin->cluster_id).text, em);

	for (size_t i = 0; i < list.count && !origin->has_target && err == DB_OK; i++)
		if (list.entries[i].last_lsn > origin->lsn)
			err = refuse_behind(DB_INVALID, dir, origin->cluster_id, em);
	archive_list_fini(&list);
	return err == DB_NOTFOUND ? DB_OK : err;
}
