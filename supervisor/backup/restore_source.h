/*
 * restore_source.h - the database that a restore begins with: a backup, any SQLite file, the content of a bucket, or a
 * backup that a running cluster sends.
 *
 * A backup has FILE.json beside it (common/archive/backup_file.h), which it must match. Any other file is checked
 * by SQLite, and rewritten by it when its form is not the one that the store wants: another page size, WAL mode, a
 * journal beside it. Copies are made in the current directory; the file itself is never changed.
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_RESTORE_SOURCE_H
#define GRIZZLY_SUPERVISOR_BACKUP_RESTORE_SOURCE_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "supervisor/backup/group_replay.h"

struct restore_source {
	char path[PATH_MAX]; /* absolute, or the URL of a running cluster */
	int fd;              /* of the pages: the file, or a copy; -1: not open */
	const struct config_extensions *extensions; /* of the new cluster */
	bool is_backup;
	struct backup_info info; /* zero where it is no backup */
	uint64_t stored_lsn;     /* if it is no backup: the highest LSN in its idempotency records and feed, or 0 */
	uint32_t db_size_pages;
	uint64_t db_checksum;
	struct catalog_origin origin; /* if it comes from a bucket, or is one partition */
	struct token_file tokens;     /* from a bucket, for the new cluster */
};

/* Opens s->path. DB_INVALID, DB_CORRUPT: it is no database, or another one than its .json describes. DB_IO,
 * DB_NOMEM. */
enum db_err restore_source_open(struct restore_source *s, struct errmsg *em);
/* Moves a backup forward to goal by the log archived in the directory archive. DB_INVALID: it is no backup; others as
 * archive_replay(). */
enum db_err restore_source_replay(struct restore_source *s, const char *archive, const struct replay_goal *goal,
				  struct errmsg *em);
/* Instead of both: downloads and verifies a backup with every write that the cluster at url has acknowledged.
 * ca_file "": the system's CAs. DB_CORRUPT: the download is damaged; others as
 * online_fetch_current(). */
enum db_err restore_source_download(struct restore_source *s, const char *url, const char *token_file,
				    const char *ca_file, struct errmsg *em);
/* Instead of both: takes the file that was read from a bucket. */
enum db_err restore_source_take(struct restore_source *s, struct replayed *from, struct errmsg *em);

/* Replaces the original file by a copy. After a change to s->fd, the second function updates the size and checksum. */
enum db_err restore_source_make_writable(struct restore_source *s, struct errmsg *em);
enum db_err restore_source_measure(struct restore_source *s, struct errmsg *em);

/* Pages first_pgno to first_pgno + count - 1. */
typedef enum db_err (*restore_pages_fn)(void *arg, uint32_t first_pgno, const uint8_t *pages, uint32_t count,
					struct errmsg *em);
/* Calls use() for the whole database, piece by piece, until it fails. */
enum db_err restore_source_pages(const struct restore_source *s, restore_pages_fn use, void *arg, struct errmsg *em);

/* Removes the copy, if one was made. */
enum db_err restore_source_close(struct restore_source *s, struct errmsg *em);

#endif
