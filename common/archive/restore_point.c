/* restore_point.c - see restore_point.h. */
#include "common/archive/restore_point.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/archive/cluster_record.h"
#include "common/base/array.h"
#include "common/base/hex.h"

#define ID_LEN 32u

/* ---- reading */

static bool has_id(const struct catalog *c, const uint8_t *cluster_id)
{
	return cluster_id != NULL && memcmp(c->cluster_id, cluster_id, sizeof(c->cluster_id)) == 0;
}

struct catalog *catalogs_find(const struct catalogs *all, const uint8_t cluster_id[16])
{
	for (size_t i = 0; i < all->count; i++)
		if (has_id(&all->items[i], cluster_id))
			return &all->items[i];
	return NULL;
}

enum db_err catalogs_add(struct catalogs *all, const uint8_t cluster_id[16], struct errmsg *em)
{
	struct catalog c = {.bucket = all->bucket};

	if (catalogs_find(all, cluster_id) != NULL)
		return DB_OK;
	memcpy(c.cluster_id, cluster_id, sizeof(c.cluster_id));
	if (!ARRAY_RESERVE(all->items, all->capacity, all->count + 1))
		return errmsg_set(em, DB_NOMEM, "out of memory");
	all->items[all->count++] = c;
	return DB_OK;
}

enum db_err catalogs_take_listing(struct catalogs *all, const struct bucket_listing *folders, struct errmsg *em)
{
	enum db_err err = DB_OK;

	for (size_t i = 0; i < folders->count && err == DB_OK; i++) {
		const char *name = folders->entries[i].name;
		uint8_t cluster_id[ID_LEN / 2];
		char id[ID_LEN + 1];

		snprintf(id, sizeof(id), "%s", name);
		if (hex_parse(cluster_id, sizeof(cluster_id), id) && name[ID_LEN] == '/')
			err = catalogs_add(all, cluster_id, em);
	}
	return err;
}

enum db_err catalogs_read_one(struct catalog *c, bool every, struct errmsg *em)
{
	enum db_err err = cluster_record_load(c, em);

	if (err == DB_OK)
		err = catalog_list(c, em);
	return err == DB_OK ? catalog_measure(c, every, em) : err;
}

static bool needs_base(const struct catalog *c)
{
	return c->backups.count == 0 && c->record.origin.is_unchanged;
}

/* Returns true if c can now be restored from its origin. */
static bool link_base(const struct catalogs *all, struct catalog *c)
{
	const uint64_t lsn = c->record.origin.restored_lsn;
	const struct catalog *base = catalogs_find(all, c->record.origin.cluster_id);

	if (c->base != NULL || !needs_base(c) || base->from_lsn == 0 || base->from_lsn > lsn || base->last_lsn < lsn)
		return false;
	c->base = base;
	c->from_lsn = lsn;
	return true;
}

enum db_err catalogs_read(struct catalogs *all, bool every, struct errmsg *em)
{
	const size_t listed = all->count;
	enum db_err err = DB_OK;

	for (size_t i = 0; i < all->count && err == DB_OK; i++) {
		all->items[i].is_only_base |= i >= listed;
		all->items[i].base = NULL;
		err = catalogs_read_one(&all->items[i], every, em);
		if (err == DB_OK && needs_base(&all->items[i]))
			err = catalogs_add(all, all->items[i].record.origin.cluster_id, em);
	}
	for (bool again = err == DB_OK; again;) {
		again = false;
		for (size_t i = 0; i < all->count; i++)
			again |= link_base(all, &all->items[i]);
	}
	return err;
}

void catalogs_fini(struct catalogs *all)
{
	for (size_t i = 0; i < all->count; i++)
		catalog_fini(&all->items[i]);
	free(all->items);
}

/* ---- choosing */

/* Release 0.8.0 names a cluster's origin only in its backups, and has passed over a cluster without one. So such a
 * cluster counts only until another one has stored something later. */
static bool counts(const struct catalogs *all, const struct catalog *c, const uint8_t *running_id)
{
	if (has_id(c, running_id))
		return true;
	if (c->is_only_base || (!c->has_log && c->backups.count == 0))
		return false;
	for (size_t i = 0; i < all->count && c->from_lsn == 0 && !c->record.loaded; i++)
		if (all->items[i].from_lsn != 0 && all->items[i].uploaded_us > c->uploaded_us)
			return false;
	return true;
}

static bool replaces(const struct catalog *by, const struct catalog *c)
{
	const struct catalog_origin *origin = catalog_origin_of(by);

	return by != c && ((origin != NULL && has_id(c, origin->cluster_id) && origin->lsn >= c->last_lsn) ||
			   (has_id(c, by->record.replaced_id) && by->record.replaced_lsn >= c->last_lsn));
}

bool restore_point_is_current(const struct catalogs *all, const struct catalog *c, const uint8_t *running_id)
{
	for (size_t i = 0; i < all->count; i++)
		if (replaces(&all->items[i], c) && counts(all, &all->items[i], running_id))
			return false;
	return counts(all, c, running_id);
}

/* Returns the cluster that had the data at the goal before c began, and otherwise c. */
static struct catalog *step_back(const struct catalogs *all, struct catalog *c, const struct replay_goal *goal)
{
	const struct catalog_origin *origin = catalog_origin_of(c);
	struct catalog *earlier = NULL;
	uint64_t began_us;

	if (origin == NULL || goal->until == REPLAY_TO_END)
		return c;
	began_us = MAX(c->record.started_us, origin->restored_us);
	if (began_us == 0 && c->backups.count > 0)
		began_us = c->backups.items[0].info.time_us;
	if (goal->until == REPLAY_TO_TIME ? goal->time_us >= began_us : goal->lsn > origin->restored_lsn)
		return c;
	if (goal->until == REPLAY_TO_TIME && c->record.replaced_lsn != 0)
		earlier = catalogs_find(all, c->record.replaced_id);
	if (earlier == NULL && origin->lsn != 0)
		earlier = catalogs_find(all, origin->cluster_id);
	return earlier != NULL && earlier->from_lsn != 0 ? earlier : c;
}

/* If the asker owns no cluster, all rank the same. */
static enum ownership rank_of(const struct catalog *c, const struct owner *asker)
{
	const enum ownership ownership = ownership_of(&c->record.owner, c->cluster_id, asker);

	return MAX(ownership, OWNERSHIP_UNKNOWN);
}

static void append_name(char list[ERRMSG_TEXT_MAX], const struct catalog *c)
{
	const size_t len = strlen(list);

	if (c->from_lsn == 0)
		snprintf(list + len, ERRMSG_TEXT_MAX - len, "%s%s (no backup)", len > 0 ? ", " : "",
			 hex_id(c->cluster_id).text);
	else
		snprintf(list + len, ERRMSG_TEXT_MAX - len, "%s%s (to LSN %" PRIu64 ")", len > 0 ? ", " : "",
			 hex_id(c->cluster_id).text, c->to_lsn);
}

/* Lists the current clusters, and the last of the asker's own that one of those has replaced. */
static enum db_err refuse_choice(const struct catalogs *all, const struct restore_query *q, const struct catalog *own,
				 struct errmsg *em)
{
	char list[ERRMSG_TEXT_MAX] = "";

	for (const struct catalog *c = all->items; c < all->items + all->count; c++)
		if (c == own || restore_point_is_current(all, c, q->running_id))
			append_name(list, c);
	return errmsg_set(em, DB_EXISTS, "\"%s\" holds several clusters; append one to the URL: %s",
			  bucket_url(all->bucket), list);
}

/* A later cluster with neither a record nor a backup may be anybody's successor. */
static bool has_unknown_successor(const struct catalogs *all, const struct catalog *c, const uint8_t *running_id)
{
	for (const struct catalog *other = all->items; other < all->items + all->count; other++)
		if (other != c && !other->record.loaded && other->from_lsn == 0 &&
		    other->uploaded_us >= c->uploaded_us && restore_point_is_current(all, other, running_id))
			return true;
	return false;
}

/* Only the clusters that fit the asker best are candidates. If one that fits less has replaced them all, it may be a
 * copy or their real successor on other hosts, and only a person can tell. */
static enum db_err choose(const struct catalogs *all, const struct restore_query *q, struct restore_point *out,
			  struct errmsg *em)
{
	enum ownership best = OWNERSHIP_UNKNOWN;
	const struct catalog *newest = NULL;
	struct restore_point found = {0};
	bool is_ambiguous = false;

	for (struct catalog *c = all->items; c < all->items + all->count; c++) {
		const enum ownership rank = counts(all, c, q->running_id) ? rank_of(c, q->asker) : OWNERSHIP_FOREIGN;
		struct catalog *at_goal = c;

		if (rank < best)
			continue;
		if (rank > best) {
			found = (struct restore_point){0};
			is_ambiguous = false;
		}
		if (rank > best || newest == NULL || c->uploaded_us > newest->uploaded_us)
			newest = c;
		best = rank;
		if (!restore_point_is_current(all, c, q->running_id))
			continue;
		for (size_t steps = 1; steps < all->count; steps++)
			at_goal = step_back(all, at_goal, &q->goal);
		is_ambiguous |= found.cluster != NULL && found.cluster != at_goal;
		found = (struct restore_point){c, at_goal, at_goal->to_lsn};
	}
	if (newest == NULL)
		return errmsg_set(em, DB_NOTFOUND, "there is no backup in \"%s\"", bucket_url(all->bucket));
	is_ambiguous |= found.current != NULL && q->goal.until == REPLAY_TO_END &&
			has_unknown_successor(all, found.current, q->running_id);
	if (found.cluster == NULL || is_ambiguous)
		return refuse_choice(all, q, is_ambiguous ? NULL : newest, em);
	*out = found;
	return DB_OK;
}

enum db_err restore_point_find(const struct catalogs *all, const struct restore_query *q, struct restore_point *out,
			       struct errmsg *em)
{
	enum db_err err;

	*out = (struct restore_point){0};
	if ((err = choose(all, q, out, em)) != DB_OK)
		return err;
	if (out->cluster->from_lsn == 0)
		return errmsg_set(em, DB_BUSY, "the newest cluster in \"%s\", %s, has no complete backup",
				  bucket_url(all->bucket), hex_id(out->cluster->cluster_id).text);
	if (out->cluster->has_gap)
		return errmsg_set(em, DB_GAP,
				  "the log in %s/%s has a gap after LSN %" PRIu64 ", and no backup follows it",
				  bucket_url(all->bucket), hex_id(out->cluster->cluster_id).text, out->lsn);
	return DB_OK;
}

enum db_err restore_point_check_origin(const struct catalogs *all, const uint8_t running_id[16], struct errmsg *em)
{
	const struct catalog *own = catalogs_find(all, running_id);
	const struct catalog_origin *origin = catalog_origin_of(own);
	const struct catalog *original = origin != NULL ? catalogs_find(all, origin->cluster_id) : NULL;

	if (original == NULL || origin->has_target || !restore_point_is_current(all, original, own->cluster_id))
		return DB_OK;
	return errmsg_set(em, DB_DIVERGED,
			  "this cluster was restored from an archive that ended at LSN %" PRIu64
			  ", but %s/%s has later writes of the original, up to LSN %" PRIu64,
			  origin->lsn, bucket_url(all->bucket), hex_id(original->cluster_id).text, original->last_lsn);
}

enum db_err restore_point_check(const struct catalogs *all, const struct restore_query *q, struct restore_point *out,
				struct errmsg *em)
{
	const enum db_err err = restore_point_find(all, q, out, em);

	if (out->cluster == NULL || has_id(out->cluster, q->running_id))
		return err;
	return errmsg_set(em, DB_EXISTS, "a restore chooses the other cluster in %s/%s", bucket_url(all->bucket),
			  hex_id(out->cluster->cluster_id).text);
}
