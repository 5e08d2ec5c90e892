/*
 * archiver.h - copies committed log to a directory or a bucket (common/archive/target.h), with bounded delay.
 *
 * The master archives. Every node knows how far the archive is, and keeps its log from there on (within log.max_bytes),
 * so that the next master can continue. A master lists the archive (archive_end.h) at the start of its term, after a
 * failure, and whenever a copy of the cluster may have written to it. A replica sends requests to a bucket only when its
 * host stops and no master is left (common/archive/last_stop.h).
 *
 * If the log no longer reaches back to the end of the archive, there is a hole. The archiver reports it and continues
 * behind it. A backup taken after the hole makes it harmless.
 *
 * The archiver has its own thread, because the target may be slow. The oldest commit waits archive.interval_ms at most,
 * and less if there are enough records for a file.
 */
#ifndef GRIZZLY_NODE_BACKUP_ARCHIVER_H
#define GRIZZLY_NODE_BACKUP_ARCHIVER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

struct archiver;
struct node_env;

/* DB_DIVERGED: this partition is outdated or displaced. DB_BUSY: that is not known yet. */
typedef enum db_err archiver_fence(const struct node_env *env);

/* Also where nothing is to be archived: then it has no thread and says so. */
enum db_err archiver_create(struct archiver **out, struct node_env *env, archiver_fence *fence, struct errmsg *em);
/* Archives what is committed, and ends its thread. Call it before the role ends. NULL is fine. */
void archiver_stop(struct archiver *a);
void archiver_free(struct archiver *a); /* stops first; NULL is fine */
/* A backup at this LSN has begun. Its proof needs the log up to there, so a bucket gets it at once. Any thread. */
void archiver_on_backup(struct archiver *a, uint64_t lsn);

enum archiver_history {
	ARCHIVER_HISTORY_OWN,     /* or there is no archive, or it cannot be listed */
	ARCHIVER_HISTORY_PENDING, /* the first listing of the term has not ended */
	ARCHIVER_HISTORY_OTHER, /* the archive has records that this cluster lacks: a disk was rolled back or copied */
};
/* Returns whose history the archive holds, as this master has found in term. Any thread may call it. */
enum archiver_history archiver_history(struct archiver *a, uint64_t term);

struct archiver_status {
	bool on; /* the log is archived */
	uint64_t archived_lsn;
	uint64_t lag_ms;      /* how long the oldest commit has waited that is not archived; 0 on a replica */
	uint64_t hole_lsn;    /* the last record before which records are missing; 0: none is known */
	uint64_t files_total; /* written by this process */
	uint64_t bytes_total; /* of the records in these files, uncompressed */
	char error[ERRMSG_TEXT_MAX]; /* why it does not get on, or not fast enough; "": it does */
	bool has_failed;             /* the error is more than a long lag */
};
struct archiver_status archiver_get_status(struct archiver *a); /* any thread */
/* The disk is short of space, so the records up to lsn do not wait for the interval. Only if the archive is on. */
void archiver_hurry(struct archiver *a, uint64_t lsn);

#endif
