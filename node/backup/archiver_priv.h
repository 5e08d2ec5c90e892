/* archiver_priv.h - what archiver.c and archiver_finish.c share. The comments are at the definitions. */
#ifndef GRIZZLY_NODE_BACKUP_ARCHIVER_PRIV_H
#define GRIZZLY_NODE_BACKUP_ARCHIVER_PRIV_H

#include "common/archive/target.h"
#include "common/base/thread.h"
#include "node/backup/archiver.h"
#include "node/env.h"

struct archiver {
	struct node_env *env;
	archiver_fence *fence;
	struct archive_target target;
	struct thread thread;
	/* The thread's own. */
	uint64_t term;                  /* in which this node is the master; 0: it is not */
	bool began;                     /* the end of the archive was found in this term */
	bool knows_end;                 /* and no attempt has failed since */
	uint64_t bytes_archived;        /* as store_status.visible_log_bytes counts */
	uint64_t not_before_ms;         /* of the next attempt after a failure, or of a replica's next listing */
	uint64_t retry_ms;              /* the last pause after a failure; 0 after a success */
	uint64_t listed_ms, listed_lsn; /* the time of the last listing, and the end that it found */
	uint64_t written_ms;            /* of the last file in this term; 0: there is none */
	unsigned unlisted_files;        /* written since the last listing */
	uint64_t marked_version;        /* of the members in this node's mark (host_marks.h) */
	bool has_failed_to_mark;        /* at the last attempt */
	/* Everybody's. */
	atomic_uint_fast64_t listed_term; /* in which a listing has last ended, even with an error */
	atomic_bool listing_wanted;       /* the verification of a backup needs the objects that a bucket has lost */
	atomic_bool has_conflict;         /* the archive has another history */
	atomic_uint_fast64_t waiting_since_ms; /* the oldest commit that is not archived; 0: there is none */
	atomic_uint_fast64_t urgent_lsn;       /* records up to here do not wait for the interval */
	atomic_bool must_finish;               /* the host stops, and it is this node's turn to archive */
	atomic_uint_fast64_t stop_at_ms;       /* 0: no stop was requested */
	pthread_mutex_t mutex;
	struct archiver_status status; /* archived_lsn and lag_ms are filled in when asked for */
};

static inline bool archiver_has_bucket(const struct archiver *a)
{
	return a->env->config.archive.url[0] != '\0';
}

/* ---- archiver.c */

void archiver_note_error(struct archiver *a, const char *text);
enum db_err archiver_write_files(struct archiver *a, uint64_t term, const struct store_status *store,
				 struct errmsg *em);
void archiver_work_as_master(struct archiver *a, bool last_time);
bool archiver_is_cancelled(void *arg);

/* ---- archiver_finish.c */

uint64_t archiver_last_write(const struct archiver *a);
void archiver_finish(struct archiver *a);

#endif
