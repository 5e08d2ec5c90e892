/*
 * target.h - the place where a cluster archives its log: a directory (archive.h) or a bucket (log_objects.h).
 *
 * "File" means an object too. One thread uses a target, and every function may block on the disk or the network.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_TARGET_H
#define GRIZZLY_COMMON_ARCHIVE_TARGET_H

#include "common/archive/archive.h"
#include "common/bucket/bucket.h"
#include "common/config/config.h"

/* The options for the bucket of these settings. They borrow from config. */
struct bucket_options archive_bucket_options(const struct cluster_config *config);
/* A commit that has waited longer for the archive is a problem. */
uint64_t archive_lag_limit_ms(const struct cluster_config *config);
bool archive_is_same_url(const char *a, const char *b); /* false unless both are s3:// URLs */
/* Checks the key file and the bucket's options, and sends no request. DB_INVALID: they are unusable. */
enum db_err archive_target_check(const struct cluster_config *config, struct errmsg *em) MUST_CHECK;
/* Returns DB_DIVERGED, with the message for an archive whose record at pos the master lacks. */
enum db_err archive_target_conflict(const struct cluster_config *config, struct wal_pos pos, struct errmsg *em);

/* The owner sets the first four fields and zeroes the others. */
struct archive_target {
	const struct cluster_config *config; /* archive.dir or archive.url is set */
	const char *node_id;                 /* names temporary files, and is the directory for large ones */
	bool (*cancelled)(void *arg);        /* as in struct bucket_options */
	void *arg;
	char *path;            /* of the cluster's directory */
	struct bucket *bucket; /* NULL: the target is a directory, or not yet open */
};

/* Must succeed before the other functions are called; further calls are harmless. If creates is true, a missing
 * directory is created. */
enum db_err archive_target_open(struct archive_target *t, bool creates, struct errmsg *em) MUST_CHECK;
void archive_target_close(struct archive_target *t);

/* So many bytes of records are worth a file even before archive.interval_ms has passed. */
uint64_t archive_target_batch_bytes(const struct archive_target *t);

/* Lists the files whose last LSN is above after_lsn. DB_NOTFOUND: the directory does not exist. */
enum db_err archive_target_list(struct archive_target *t, uint64_t after_lsn, struct archive_list *list,
				struct errmsg *em) MUST_CHECK;
/* Finds the highest LSN in the archive, or known.lsn if that is higher. Objects of a term before known.term do not
 * count, because a failover may have discarded their records. The listing of a directory has no terms. */
enum db_err archive_target_end(struct archive_target *t, struct wal_pos known, uint64_t *lsn,
			       struct errmsg *em) MUST_CHECK;
/* Sets the term and the checksum of a listed entry, without a request to a bucket. DB_CORRUPT: the file is damaged. */
enum db_err archive_target_get(struct archive_target *t, struct archive_entry *entry, struct errmsg *em) MUST_CHECK;
/* Writes one file with the records from entry->first_lsn to entry->last_lsn, as the master of entry->term. If they do
 * not all fit, it lowers entry->last_lsn. entry->size becomes the size of the records. The key file is read each time,
 * and no segment of the log is held while an object is compressed or sent. The errors are those of archive_write()
 * and bucket_put(). */
enum db_err archive_target_put(struct archive_target *t, struct wal *wal, struct archive_entry *entry,
			       struct errmsg *em) MUST_CHECK;
/* Keeps restores from using a file of an older term. An object stays as it is, because a higher term overrides it. */
enum db_err archive_target_set_aside(struct archive_target *t, const struct archive_entry *entry,
				     struct errmsg *em) MUST_CHECK;

#endif
