/*
 * restore_watch.h - the thread that asks what a restore from the bucket would give this host now.
 *
 * It reports if that is not this cluster (common/archive/restore_point.h). How far the log has got since is the
 * archiver's part. On the master's host, it also keeps the cluster's record and tokens in the bucket current.
 * Requests cost money, so it checks at the start, after a failover and in each backup interval, and more often only
 * while something is wrong. A long listing or a silent store delays no other thread.
 */
#ifndef GRIZZLY_SUPERVISOR_SETUP_RESTORE_WATCH_H
#define GRIZZLY_SUPERVISOR_SETUP_RESTORE_WATCH_H

#include "common/base/thread.h"
#include "supervisor/env.h"
#include "supervisor/setup/report.h"

struct restore_watch;

/* Sets *out also if it fails. */
enum db_err restore_watch_create(struct restore_watch **out, const struct supervisor_env *env, struct errmsg *em);
/* The thread wakes reader whenever the findings have changed. */
enum db_err restore_watch_start(struct restore_watch *w, struct thread *reader, struct errmsg *em);
void restore_watch_free(struct restore_watch *w); /* NULL is fine */

/* The loop thread calls it a few times a second. */
void restore_watch_follow(struct restore_watch *w, const struct cluster *cluster, uint64_t now_ms);
/* The last commit that this host knows of, or 0 if no archive may lack it. Only for the loop thread. */
uint64_t restore_watch_unarchived_lsn(const struct restore_watch *w);
/* Asks the archive for that commit, for a few seconds at most. DB_GAP: a restore does not reach it. */
enum db_err restore_watch_find_last_commit(const struct restore_watch *w, struct errmsg *em) MUST_CHECK;
/* Adds the current findings to the faults of a report. Any thread may call it. */
void restore_watch_add_faults(struct restore_watch *w, struct json *faults);
/* Ends the thread when the nodes have ended, and does what it has left, for a few seconds at most. If is_last, it fails
 * unless a restore gives this cluster. */
enum db_err restore_watch_finish(struct restore_watch *w, bool is_last, struct errmsg *em) MUST_CHECK;

#endif
