/*
 * bucket_source.h - the clusters below an s3:// URL, as the commands that list, verify and restore them see them.
 *
 * These functions never write to the bucket. One thread calls them. The errors of bucket.h can occur in all of them.
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_BUCKET_SOURCE_H
#define GRIZZLY_SUPERVISOR_BACKUP_BUCKET_SOURCE_H

#include <stdatomic.h>

#include "common/archive/bucket_replay.h"
#include "common/archive/restore_point.h"
#include "common/config/config.h"
#include "common/partition/claim.h"

/* The caller sets the first five fields, and zeroes the others. */
struct bucket_source {
	const struct cluster_config *config; /* archive.* says how to reach the store */
	const char *url;                     /* "s3://BUCKET/PREFIX", or with "/CLUSTER" for only that cluster */
	const atomic_bool *stopping;         /* cancels the requests; may be NULL */
	bool strict;                         /* a damaged backup is an error, even if an earlier one can replace it */
	struct owner asker;
	struct catalogs clusters;
	const struct catalog *current; /* the asker's newest cluster, after a restore */
	struct partition_set folders;  /* each K of a folder PREFIX/partitionK */
};

/* Lists the clusters; there may be none. Call bucket_source_close() also after an error. */
enum db_err bucket_source_open(struct bucket_source *s, struct errmsg *em) MUST_CHECK;
/* The same for one of root's folders; 1 is root itself. It sets all of *s. */
enum db_err bucket_source_open_folder(struct bucket_source *s, const struct bucket_source *root, unsigned folder,
				      struct errmsg *em) MUST_CHECK;
void bucket_source_close(struct bucket_source *s);
/* Forgets all other clusters. */
void bucket_source_select(struct bucket_source *s, const uint8_t cluster_id[16]);

/* Chooses the cluster and the best backup, and writes the database at the goal to the empty file state->fd. *origin
 * becomes that cluster. DB_NOTFOUND: there is nothing to restore, or an object is missing. DB_INVALID: several clusters
 * fit, or the goal is too early. DB_BUSY: the cluster has no backup yet. The errors of bucket_replay() also occur. */
enum db_err bucket_source_restore(struct bucket_source *s, const struct replay_goal *goal, const char *scratch_dir,
				  struct replay_state *state, struct catalog_origin *origin,
				  struct errmsg *em) MUST_CHECK;

/* After a restore, fills the empty *out with the tokens for a new cluster of the asker with the settings s->config. */
enum db_err bucket_source_fetch_tokens(const struct bucket_source *s, struct token_file *out,
				       struct errmsg *em) MUST_CHECK;

/* Restores from the newest of the first count backups that is intact, or else from the empty database. */
enum db_err bucket_source_fall_back(const struct catalog *c, const struct bucket_log *log,
				    const struct replay_goal *goal, size_t count, struct replay_state *state,
				    struct errmsg *em) MUST_CHECK;
/* Writes the loaded backup b to the empty file state->fd, and replays the log up to the goal. If b itself cannot be
 * read, *state stays as it is. */
enum db_err bucket_source_fetch(const struct bucket_log *log, const struct catalog_backup *b,
				const struct replay_goal *goal, struct replay_state *state,
				struct errmsg *em) MUST_CHECK;
/* Whether err from bucket_source_fetch() means that a failover before this term has discarded the last records of b.
 * That happens with durability "async", and after `recover`. */
bool bucket_source_was_discarded(const struct catalog_backup *b, uint64_t term, const struct replay_state *state,
				 enum db_err err);

#endif
