/*
 * bucket_replay.h - moves a copy of the database forward with the log objects of a cluster.
 *
 * It lists the objects after the copy's LSN once, downloads them ahead of need (prefetch.h), and applies their records
 * with the checks of replay.h. One object at a time is unpacked into an unlinked scratch file. That file holds at most
 * 64 MiB, unless a single record is larger.
 *
 * Nothing shows that the last objects are missing: the log then seems to end earlier.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_BUCKET_REPLAY_H
#define GRIZZLY_COMMON_ARCHIVE_BUCKET_REPLAY_H

#include "common/archive/log_objects.h"
#include "common/archive/replay.h"

struct bucket_log {
	struct bucket *bucket;
	const struct object_keys *keys;
	const uint8_t *cluster_id; /* 16 bytes */
	const char *scratch_dir;
};

/* As archive_replay(). For REPLAY_TO_TIME, it also reads the log behind the goal, because a clock may have been set
 * back; a goal->lsn other than 0, such as that of the next backup, ends this search. The message names the object.
 * DB_GAP: the goal lies in or behind a hole, or behind the end. DB_CORRUPT: an object is damaged or exchanged, or its
 * key is missing. DB_DIVERGED: the log forks, or does not continue the copy. DB_INVALID: the copy is later than the
 * goal. The errors of bucket.h also occur. */
enum db_err bucket_replay(struct replay_state *s, const struct bucket_log *log, const struct replay_goal *goal,
			  struct errmsg *em) MUST_CHECK;

#endif
