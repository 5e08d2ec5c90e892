/*
 * restore_point.h - which of the clusters below a prefix a restore chooses, and how far it gets.
 *
 * A restore, the first start, `archive verify`, `status` and `stop` all ask restore_point_find(), so they cannot
 * disagree. One thread uses a list. The errors of bucket.h can occur in every function that sends a request.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_RESTORE_POINT_H
#define GRIZZLY_COMMON_ARCHIVE_RESTORE_POINT_H

#include "common/archive/catalog.h"
#include "common/archive/replay.h"

/* The clusters below one prefix. The owner sets bucket, and zeroes the rest. */
struct catalogs {
	struct bucket *bucket; /* borrowed */
	struct catalog *items; /* only their ids are set at first */
	size_t count, capacity;
};

/* Adds a cluster, unless the list has it. */
enum db_err catalogs_add(struct catalogs *all, const uint8_t cluster_id[16], struct errmsg *em) MUST_CHECK;
/* Adds the clusters of a listing of the prefix's folders. */
enum db_err catalogs_take_listing(struct catalogs *all, const struct bucket_listing *folders,
				  struct errmsg *em) MUST_CHECK;
struct catalog *catalogs_find(const struct catalogs *all, const uint8_t cluster_id[16]); /* or NULL */
/* Reads and measures each cluster, and the origins that their restores begin with. every: load all descriptions. */
enum db_err catalogs_read(struct catalogs *all, bool every, struct errmsg *em) MUST_CHECK;
enum db_err catalogs_read_one(struct catalog *c, bool every, struct errmsg *em) MUST_CHECK;
void catalogs_fini(struct catalogs *all);

/* ---- pure; the catalogs have been read */

struct restore_query {
	const struct owner *asker;
	const uint8_t *running_id; /* a cluster that counts even if it has stored no data yet; may be NULL */
	struct replay_goal goal;
};

struct restore_point {
	struct catalog *current; /* the asker's newest cluster */
	struct catalog *cluster; /* that one, or the predecessor that has the goal */
	uint64_t lsn;            /* where a restore of it to the end arrives */
};

/* Whether c has stored data, and no other cluster has replaced it since its last write. */
bool restore_point_is_current(const struct catalogs *all, const struct catalog *c, const uint8_t *running_id);
/* The errors say why a restore fails. The clusters of *out are NULL after the first two.
 *   DB_NOTFOUND   There is no cluster.
 *   DB_EXISTS     Several fit.
 *   DB_BUSY       The chosen one lacks its first backup.
 *   DB_GAP        Its log has a gap after the last backup. That matters only for a goal behind out->lsn. */
enum db_err restore_point_find(const struct catalogs *all, const struct restore_query *q, struct restore_point *out,
			       struct errmsg *em) MUST_CHECK;
/* The same, and DB_EXISTS also if a restore chooses another cluster than q->running_id. */
enum db_err restore_point_check(const struct catalogs *all, const struct restore_query *q, struct restore_point *out,
				struct errmsg *em) MUST_CHECK;
/* DB_DIVERGED: the origin of that cluster, which is in the list, has writes that the restore did not see. */
enum db_err restore_point_check_origin(const struct catalogs *all, const uint8_t running_id[16],
				       struct errmsg *em) MUST_CHECK;

#endif
