/*
 * replay.h - archived records put onto a copy of the database: a backup moved forward to a chosen point.
 *
 * Nothing is believed: each record's checksum, the chain from record to record and from the backup to the first of
 * them, and after each record the checksum of the whole database. A gap, damage, or an archive that ends too early is
 * an error that names the file and the LSN; the file is then of no use.
 *
 * Used by the restore command. One thread; memory for one mapped archive file.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_REPLAY_H
#define GRIZZLY_COMMON_ARCHIVE_REPLAY_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "common/archive/archive.h"
#include "common/archive/backup_file.h"

/* The database in fd (read and write), and where it stands. */
struct replay_state {
	int fd;
	struct wal_pos pos;
	uint64_t record_checksum; /* of the record at pos */
	uint64_t db_checksum;
	uint64_t time_us; /* in that record; 0: not known */
	uint32_t db_size_pages;
	bool has_ended; /* bucket_replay() has found no further record */
	FILE *undo;     /* a scratch file for archive_replay_undo(), or NULL */
};

/* The state of a file that holds this backup. */
struct replay_state replay_state_of(const struct backup_info *info, int fd);

enum replay_until {
	REPLAY_TO_LSN,  /* exactly this LSN */
	REPLAY_TO_TIME, /* up to the last record that is not later, though some before it may be dated so by a clock
			 * that had run ahead (common/store/record_clock.h); there must be a later one */
	REPLAY_TO_END,  /* all there is */
};

struct replay_goal {
	enum replay_until until;
	uint64_t lsn;
	uint64_t time_us;
	bool may_end; /* the archive may end before the goal */
};

/* path: of the cluster's files (archive_path()). DB_NOTFOUND: no such directory. DB_GAP: records are missing, or the
 * archive ends before the goal. DB_INVALID: the backup is later than the goal, or of another history. DB_CORRUPT: a
 * file is damaged, or the database is not the one that the records belong to. DB_FULL, DB_IO: of our own file. */
enum db_err archive_replay(struct replay_state *s, const char *path, const uint8_t cluster_id[16],
			   const struct replay_goal *goal, struct errmsg *em);

/* The steps of archive_replay(), for files that come from elsewhere (bucket_replay.h). */
enum db_err archive_replay_check_goal(const struct replay_state *s, const struct replay_goal *goal, struct errmsg *em);
/* Applies the records of a newly opened file that follow s->pos, up to last_lsn. */
enum db_err archive_replay_file(struct replay_state *s, struct archive_file *f, uint64_t last_lsn, struct errmsg *em);
/* The result if the archive at path ends at s->pos: DB_GAP, unless the end is the goal. */
enum db_err archive_replay_end(const struct replay_state *s, const char *path, const struct replay_goal *goal,
			       struct errmsg *em);

/* Undoes the last record. DB_NOTFOUND: the undo log has none. It starts again whenever it has grown larger than both
 * 256 MiB and the database. */
enum db_err archive_replay_undo(struct replay_state *s, struct errmsg *em);

#endif
