/* archiver.c - see archiver.h. */
#include "node/backup/archiver.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/archive/host_marks.h"
#include "common/archive/last_stop.h"
#include "common/archive/marks.h"
#include "common/archive/target.h"
#include "common/base/clock.h"
#include "common/base/known_texts.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "node/backup/archive_end.h"
#include "node/backup/archiver_priv.h"
#include "node/env.h"
#include "node/roles.h"

#define LOOK_MS_MIN   5u
#define LOOK_MS_MAX   200u
#define LIST_EVERY_MS 1000u /* a replica looks how far a directory is */
#define RETRY_MS_MIN  1000u
#define RETRY_MS_MAX  10000u
#define BUCKET_NICE   10 /* compression gives way to writes */

#define RESTART_MS 2000u /* for the archive, if only the node stops; the next master sends the rest */

#define PAUSE_MS           2000u /* without a commit; a bucket is then listed before the next object */
#define UNLISTED_FILES_MAX 100u  /* in a row, while there is no such pause */
#define CONFLICT_SLOWDOWN  30u   /* of the retries, because each one lists the whole other history */

/* ---- status */

/* An error is logged once, not at every attempt. "" clears it. */
void archiver_note_error(struct archiver *a, const char *text)
{
	bool changed;

	pthread_mutex_lock(&a->mutex);
	changed = strcmp(a->status.error, text) != 0;
	memcpy(a->status.error, text, strlen(text) + 1);
	pthread_mutex_unlock(&a->mutex);
	if (changed && text[0] != '\0')
		log_error("archive: %s", text);
}

static void set_hole(struct archiver *a, uint64_t first_lsn)
{
	pthread_mutex_lock(&a->mutex);
	a->status.hole_lsn = first_lsn;
	pthread_mutex_unlock(&a->mutex);
}

static void note_hole(struct archiver *a, uint64_t archived_lsn, uint64_t first_lsn)
{
	if (a->status.hole_lsn == first_lsn)
		return;
	log_error("archive: the records %" PRIu64 " to %" PRIu64
		  " are missing for good, because the log no longer has them: %s",
		  archived_lsn + 1, first_lsn - 1,
		  archiver_has_bucket(a) ? "a new backup follows" : "take a new backup");
	set_hole(a, first_lsn);
}

/* The wait is counted from the record's own time, so that neither a failover nor an upload begins it again. */
static void note_waiting(struct archiver *a)
{
	const uint64_t archived_lsn = atomic_load(&a->env->archived_lsn);
	const uint64_t now_us = clock_wall_us(), now_ms = clock_mono_ms();
	struct store *store = a->env->own.store;
	uint64_t age_ms = 0;
	struct wal_record r;

	if (store_visible_lsn(store) <= archived_lsn) {
		atomic_store(&a->waiting_since_ms, 0);
		return;
	}
	if ((a->began || archived_lsn != 0) && wal_peek(store_wal(store), archived_lsn + 1, &r, NULL) == DB_OK)
		age_ms = (now_us - MIN(r.time_us, now_us)) / 1000;
	atomic_store(&a->waiting_since_ms, now_ms - MIN(age_ms, now_ms - 1));
}

static void note_file(struct archiver *a, const struct archive_entry *entry)
{
	a->written_ms = clock_mono_ms();
	a->unlisted_files++;
	atomic_store(&a->env->archived_lsn, entry->last_lsn);
	note_waiting(a);
	pthread_mutex_lock(&a->mutex);
	a->status.error[0] = '\0';
	a->status.files_total++;
	a->status.bytes_total += entry->size;
	pthread_mutex_unlock(&a->mutex);
	log_debug("archive: lsn=%" PRIu64 " to %" PRIu64, entry->first_lsn, entry->last_lsn);
}

/* ---- the master */

bool archiver_is_cancelled(void *arg)
{
	struct archiver *a = arg;
	const uint64_t stop_at_ms = atomic_load(&a->stop_at_ms);

	return stop_at_ms != 0 ? clock_mono_ms() >= stop_at_ms : roles_master_term(a->env->roles) != a->term;
}

/* After an "async" failover, any part of the log may differ from the archive. */
static uint64_t expected_end(const struct archiver *a)
{
	const uint64_t known_lsn = atomic_load(&a->env->archived_lsn);

	if (a->began)
		return a->listed_lsn;
	if (known_lsn != 0)
		return known_lsn;
	return a->env->config.durability == DURABILITY_ASYNC ? wal_first_lsn(store_wal(a->env->own.store))
							     : store_visible_lsn(a->env->own.store);
}

/* A full disk must not stop archiving, and no mark is better than an outdated one. */
static void set_mark(const char *path, struct wal_pos pos)
{
	struct errmsg em = {0};

	if (archive_mark_write(path, pos, &em) == DB_OK)
		return;
	log_warn("archive: %s", em.text);
	if (archive_mark_write(path, (struct wal_pos){0}, &em) != DB_OK)
		log_warn("archive: %s", em.text);
}

/* The mark does not cover what the masters of other hosts, or of earlier releases, have archived with "async". */
static struct wal_pos find_discardable(const struct archiver *a, bool had_conflict)
{
	const struct wal_pos mark = archive_mark_read(ARCHIVE_MARK_DISCARDABLE);
	struct members members;

	if (a->env->config.durability != DURABILITY_ASYNC || had_conflict)
		return mark;
	members = roles_get_members(a->env->roles);
	if (mark.lsn == 0 || (members_name_hosts(&members) && mark.term + 1 != a->term))
		return (struct wal_pos){.term = a->term};
	return mark;
}

static enum db_err find_end(struct archiver *a, struct archive_end *end, struct errmsg *em)
{
	const struct wal_pos conflict = archive_mark_read(ARCHIVE_MARK_CONFLICT);
	const struct archive_search search = {.target = &a->target,
					      .store = a->env->own.store,
					      .term = a->term,
					      .expected_lsn = expected_end(a),
					      .discardable = find_discardable(a, conflict.lsn != 0),
					      .conflict_lsn = conflict.lsn};
	enum db_err err = archive_target_open(&a->target, true, em);

	if (err == DB_OK)
		err = archive_end_find(&search, end, em);
	if (err == DB_OK && conflict.lsn != 0)
		set_mark(ARCHIVE_MARK_CONFLICT, (struct wal_pos){0});
	/* A later term may also mean that this master is deposed. In that case, it does not try again. */
	if (err == DB_DIVERGED && conflict.lsn == 0 && (end->conflict.term <= a->term || a->retry_ms != 0))
		set_mark(ARCHIVE_MARK_CONFLICT, end->conflict);
	if (err == DB_DIVERGED) {
		a->began = false;
		atomic_store(&a->env->archived_lsn, 0);
	}
	atomic_store(&a->has_conflict, err == DB_DIVERGED || (err != DB_OK && conflict.lsn != 0));
	atomic_store(&a->listed_term, a->term);
	return err;
}

/* Finds the end of the archive, and moves past a hole. If a bucket has lost its last objects, they are sent again. */
static enum db_err begin(struct archiver *a, struct errmsg *em)
{
	struct store *store = a->env->own.store;
	const uint64_t known_lsn = atomic_load(&a->env->archived_lsn);
	struct archive_end end = {0};
	enum db_err err = find_end(a, &end, em);
	uint64_t end_lsn = end.lsn, first_lsn;

	if (err != DB_OK)
		return err;
	if (!archiver_has_bucket(a)) /* an earlier master may have left a hole that no backup follows */
		set_hole(a, MAX(a->status.hole_lsn, archive_gap_read(a->target.path)));
	if (end_lsn == 0 && a->knows_end && !archiver_has_bucket(a)) /* the operator prunes a directory */
		end_lsn = known_lsn;
	if (end.discards || !a->began || end_lsn < known_lsn)
		atomic_store(&a->urgent_lsn, store_visible_lsn(store));
	first_lsn = wal_first_lsn(store_wal(store));
	if (end_lsn + 1 < first_lsn) {
		/* An empty archive begins with the log, unless the log was trimmed while the first file failed. */
		if (end_lsn != 0 || (a->began && known_lsn + 1 < first_lsn)) {
			note_hole(a, end_lsn != 0 ? end_lsn : known_lsn, first_lsn);
			if (!archiver_has_bucket(a) &&
			    (err = archive_gap_write(a->target.path, first_lsn, em)) != DB_OK)
				return err;
		}
		end_lsn = first_lsn - 1;
	}
	if (!a->began || end_lsn != known_lsn)
		log_info("archive: goes on behind lsn=%" PRIu64 " in term %" PRIu64, end_lsn, a->term);
	a->bytes_archived = end_lsn >= store_visible_lsn(store) ? store_visible_log_bytes(store) : 0;
	a->began = a->knows_end = true;
	a->listed_ms = clock_mono_ms();
	a->listed_lsn = end_lsn;
	a->unlisted_files = 0;
	atomic_store(&a->env->archived_lsn, end_lsn);
	note_waiting(a);
	return DB_OK;
}

/* A node that gets a snapshot has no log before it, so as master it could not archive those records. */
static bool is_due(struct archiver *a, const struct store_status *store)
{
	const uint64_t archived_lsn = atomic_load(&a->env->archived_lsn);

	return atomic_load(&a->urgent_lsn) > archived_lsn || atomic_load(&a->env->snapshot_lsn) > archived_lsn ||
	       clock_mono_ms() - atomic_load(&a->waiting_since_ms) >= a->env->config.archive.interval_ms ||
	       store->visible_log_bytes - a->bytes_archived >= archive_target_batch_bytes(&a->target);
}

/* A copy of the cluster can continue the archive only while this master adds nothing to it. So constant writes need
 * few listings, which cost money in a bucket. */
static bool must_list(struct archiver *a, bool writes)
{
	const uint64_t pause_ms = MIN(a->env->config.archive.interval_ms, PAUSE_MS);

	if (atomic_exchange(&a->listing_wanted, false) || !a->knows_end ||
	    clock_mono_ms() - a->listed_ms >= a->env->config.archive.backup_interval_ms)
		return true;
	if (!writes) /* once after constant writes */
		return a->unlisted_files > 1 && atomic_load(&a->waiting_since_ms) == 0 &&
		       clock_mono_ms() - a->written_ms >= MIN(2 * a->env->config.archive.interval_ms, PAUSE_MS);
	return !archiver_has_bucket(a) || a->unlisted_files >= UNLISTED_FILES_MAX ||
	       atomic_load(&a->waiting_since_ms) >= a->written_ms + pause_ms;
}

enum db_err archiver_write_files(struct archiver *a, uint64_t term, const struct store_status *store, struct errmsg *em)
{
	struct archive_entry entry = {.last_lsn = atomic_load(&a->env->archived_lsn)};
	const struct wal_pos last = {.term = term, .lsn = store->visible_lsn};

	if (a->env->config.durability == DURABILITY_ASYNC && entry.last_lsn < last.lsn &&
	    wal_pos_cmp(last, archive_mark_read(ARCHIVE_MARK_DISCARDABLE)) > 0)
		set_mark(ARCHIVE_MARK_DISCARDABLE, last);
	while (entry.last_lsn < store->visible_lsn) {
		enum db_err err;

		entry = (struct archive_entry){.first_lsn = entry.last_lsn + 1, .last_lsn = last.lsn, .term = term};
		err = archive_target_put(&a->target, store_wal(a->env->own.store), &entry, em);
		if (err != DB_OK)
			return err;
		note_file(a, &entry);
	}
	a->bytes_archived = store->visible_log_bytes;
	a->retry_ms = 0;
	archiver_note_error(a, "");
	return DB_OK;
}

/* The pause doubles, so that a store that keeps failing gets about as many requests as one that works. */
static void pause_after_failure(struct archiver *a)
{
	const uint64_t interval_ms = a->env->config.archive.interval_ms;
	const uint64_t most_ms = archiver_has_bucket(a) && interval_ms < RETRY_MS_MAX ? interval_ms : RETRY_MS_MAX;

	a->retry_ms = MIN(2 * a->retry_ms, most_ms * (atomic_load(&a->has_conflict) ? CONFLICT_SLOWDOWN : 1));
	if (a->retry_ms < RETRY_MS_MIN || !archiver_has_bucket(a))
		a->retry_ms = RETRY_MS_MIN;
	a->not_before_ms = clock_mono_ms() + a->retry_ms;
	a->knows_end = false;
}

/* An old disk or a copy of a partition must not continue its original's archive. */
static bool is_fenced(struct archiver *a)
{
	const enum db_err err = a->fence(a->env);

	if (err != DB_DIVERGED)
		return err != DB_OK;
	archiver_note_error(a, ARCHIVE_FENCED);
	a->retry_ms = RETRY_MS_MIN; /* so the next attempt writes at once, which clears the error */
	return true;
}

/* last_time: the node stops, so all that is committed is due. */
void archiver_work_as_master(struct archiver *a, bool last_time)
{
	const struct store_status store = store_get_status(a->env->own.store);
	struct errmsg em = {0};
	enum db_err err = DB_OK;
	bool writes = store.visible_lsn > atomic_load(&a->env->archived_lsn);

	if (writes && atomic_load(&a->waiting_since_ms) == 0)
		note_waiting(a);
	if (is_fenced(a) || (!last_time && clock_mono_ms() < a->not_before_ms))
		return;
	writes = writes && (last_time || (a->began && is_due(a, &store)) || a->retry_ms != 0);
	if (must_list(a, writes)) {
		writes |= !a->began;
		err = begin(a, &em);
	}
	if (err == DB_OK && (writes || store.visible_lsn <= atomic_load(&a->env->archived_lsn)))
		err = archiver_write_files(a, a->term, &store, &em);
	if (err == DB_OK)
		return;
	pause_after_failure(a);
	if (err != DB_CLOSED)
		archiver_note_error(a, em.text);
}

/* ---- a replica */

/* A replica keeps its log from the end of the archive on. It lists a directory itself, because the master may write to
 * another host's directory. The end of a bucket arrives in COMMIT (roles.c). */
static void work_as_replica(struct archiver *a)
{
	struct errmsg em = {0};
	uint64_t lsn = 0;
	enum db_err err;

	if (archiver_has_bucket(a) || clock_mono_ms() < a->not_before_ms)
		return;
	a->not_before_ms = clock_mono_ms() + LIST_EVERY_MS;
	err = archive_target_open(&a->target, false, &em);
	if (err == DB_OK)
		err = archive_target_end(&a->target, (struct wal_pos){0}, &lsn, &em);
	if (err == DB_NOTFOUND) /* nothing was archived yet */
		return;
	if (err == DB_OK)
		atomic_store(&a->env->archived_lsn, lsn);
	archiver_note_error(a, err == DB_OK ? "" : em.text);
}

/* ---- the thread */

static void follow_term(struct archiver *a)
{
	const uint64_t term = roles_master_term(a->env->roles);

	if (term == a->term)
		return;
	a->term = term;
	a->began = a->knows_end = false;
	a->not_before_ms = a->retry_ms = a->written_ms = 0;
	atomic_store(&a->waiting_since_ms, 0);
	archiver_note_error(a, "");
	if (term != 0 && a->env->config.durability == DURABILITY_ASYNC)
		atomic_store(&a->env->archived_lsn,
			     0); /* the old master may have archived records that this one lacks */
}

/* Only the backup command knows that a backup was kept, so it removes a directory's mark of the hole. A mark that cannot
 * be read now is read again at the next listing. */
static void follow_gap_mark(struct archiver *a)
{
	if (!archiver_has_bucket(a) && a->status.hole_lsn != 0 && a->status.error[0] == '\0')
		set_hole(a, archive_gap_read(a->target.path));
}

/* Without this mark, a restore to the end of the directory is refused. The log itself does not depend on it. */
static void mark_host(struct archiver *a)
{
	const char *node = a->env->options.id;
	struct errmsg em = {0};
	struct members members;
	enum db_err err;

	if (archiver_has_bucket(a) || !a->env->is_original)
		return;
	members = roles_get_members(a->env->roles);
	if (members.version == 0)
		return;
	if (!members_name_hosts(&members)) /* After a recovery, an older mark would ask for the lost hosts for ever. */
		members = (struct members){.version = members.version};
	if (a->target.path != NULL && members.version == a->marked_version && host_mark_exists(a->target.path, node))
		return;
	err = archive_target_open(&a->target, true, &em);
	if (err == DB_OK)
		err = host_mark_write(a->target.path, node, &members, &em);
	if (err == DB_OK)
		a->marked_version = members.version;
	else if (!a->has_failed_to_mark)
		log_warn("archive: %s", em.text);
	a->has_failed_to_mark = err != DB_OK;
}

static void work(struct archiver *a)
{
	follow_term(a);
	mark_host(a);
	if (a->term != 0)
		archiver_work_as_master(a, false);
	else
		work_as_replica(a);
	follow_gap_mark(a);
}

static void work_last_time(struct archiver *a)
{
	follow_term(a);
	mark_host(a); /* The members may have changed since the last look. */
	if (a->must_finish)
		archiver_finish(a);
	else if (a->term != 0)
		archiver_work_as_master(a, true);
}

static uint64_t look_ms(const struct archiver *a)
{
	uint64_t ms = a->env->config.archive.interval_ms / 4;

	return ms < LOOK_MS_MIN ? LOOK_MS_MIN : ms > LOOK_MS_MAX ? LOOK_MS_MAX : ms;
}

static void run(void *arg)
{
	struct archiver *a = arg;

	do
		work(a);
	while (thread_wait(&a->thread, look_ms(a)));
	work_last_time(a);
	archive_target_close(&a->target);
}

/* ---- life */

struct archiver_status archiver_get_status(struct archiver *a)
{
	struct archiver_status status;
	const uint64_t since_ms = atomic_load(&a->waiting_since_ms);

	pthread_mutex_lock(&a->mutex);
	status = a->status;
	pthread_mutex_unlock(&a->mutex);
	status.archived_lsn = atomic_load(&a->env->archived_lsn);
	status.lag_ms = since_ms == 0 ? 0 : clock_mono_ms() - since_ms;
	status.has_failed = status.error[0] != '\0';
	if (!status.has_failed && a->env->is_original && status.lag_ms > archive_lag_limit_ms(&a->env->config))
		snprintf(status.error, sizeof(status.error),
			 "the writes after LSN %" PRIu64
			 " have waited too long, because the store is too slow or hangs",
			 status.archived_lsn);
	return status;
}

enum archiver_history archiver_history(struct archiver *a, uint64_t term)
{
	if (a->status.on && atomic_load(&a->listed_term) != term)
		return ARCHIVER_HISTORY_PENDING;
	return atomic_load(&a->has_conflict) ? ARCHIVER_HISTORY_OTHER : ARCHIVER_HISTORY_OWN;
}

void archiver_hurry(struct archiver *a, uint64_t lsn)
{
	if (atomic_load(&a->urgent_lsn) >= lsn)
		return;
	atomic_store(&a->urgent_lsn, lsn);
	thread_wake(&a->thread);
}

void archiver_on_backup(struct archiver *a, uint64_t lsn)
{
	if (!archiver_has_bucket(a))
		return;
	atomic_store(&a->urgent_lsn, lsn);
	atomic_store(&a->listing_wanted, true);
	thread_wake(&a->thread);
}

enum db_err archiver_create(struct archiver **out, struct node_env *env, archiver_fence *fence, struct errmsg *em)
{
	struct archiver *a = calloc(1, sizeof(*a));

	*out = a;
	if (a == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	a->env = env;
	a->fence = fence;
	a->target = (struct archive_target){
	    .config = &env->config, .node_id = env->options.id, .cancelled = archiver_is_cancelled, .arg = a};
	pthread_mutex_init(&a->mutex, NULL);
	a->status.on = archiver_has_bucket(a) || env->config.archive.dir[0] != '\0';
	if (env->config.archive.dir[0] != '\0' && env->config.archive.key_file[0] != '\0')
		log_warn("archive: archive.key_file encrypts only a bucket, not archive.dir");
	return a->status.on ? thread_start(&a->thread, "archiver", archiver_has_bucket(a) ? BUCKET_NICE : 0, run, a, em)
			    : DB_OK;
}

/* A failure is noted in advance, because the supervisor kills a node whose directory hangs. */
void archiver_stop(struct archiver *a)
{
	struct errmsg em = {0};
	int turn_fd;

	if (a == NULL || !a->thread.started)
		return;
	atomic_store(&a->stop_at_ms, clock_mono_ms() + (last_stop_has_begun() ? LAST_STOP_MS : RESTART_MS));
	a->must_finish = last_stop_await_turn(roles_master_term(a->env->roles) != 0, &turn_fd);
	if (a->must_finish && atomic_load(&a->env->archived_lsn) < archiver_last_write(a) &&
	    last_stop_fail(archiver_last_write(a), "the archive did not respond before the stop", &em) != DB_OK)
		log_error("archive: %s", em.text);
	thread_stop(&a->thread);
	if (a->must_finish)
		close(turn_fd);
}

void archiver_free(struct archiver *a)
{
	if (a == NULL)
		return;
	archiver_stop(a);
	pthread_mutex_destroy(&a->mutex);
	free(a);
}
