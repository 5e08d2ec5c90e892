/* restore_watch.c - see restore_watch.h. */
#include "supervisor/setup/restore_watch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/api/known_messages.h"
#include "common/archive/cluster_record.h"
#include "common/archive/marks.h"
#include "common/archive/restore_point.h"
#include "common/archive/round_state.h"
#include "common/archive/stored_tokens.h"
#include "common/archive/target.h"
#include "common/base/clock.h"
#include "common/base/known_texts.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/origin_file.h"
#include "supervisor/datadir/owner_identity.h"
#include "supervisor/datadir/positions_file.h"
#include "supervisor/setup/files.h"

#define TICK_MS      250u
#define RETRY_MS     1000u /* is added to the pause with each repetition */
#define RETRY_MAX_MS 30000u
#define FINISH_MS    4000u /* the service manager's watchdog is not served meanwhile */
#define ATTEMPTS     3

struct task {
	int64_t stamp;    /* of what it depends on; a change makes it due */
	bool has_changed; /* the stamp, since the last success */
	uint64_t due_ms;
	unsigned repeats;
	uint64_t failing_ms; /* since when it has had no result; 0: it has one */
	struct errmsg error;
};

struct restore_watch {
	struct thread thread;
	struct thread *reader;
	struct cluster_config config;
	const char *token_file;
	atomic_uint_fast64_t term;         /* of the last master that has served */
	atomic_uint_fast64_t hole_lsn;     /* that it has reported */
	atomic_uint_fast64_t archived_lsn; /* likewise */
	atomic_bool is_writer;             /* it is on this host, and archives */
	bool is_local;                     /* it is on this host; only the loop thread uses this */
	uint64_t committed_lsn;            /* that it has reported; only for the loop thread */
	bool has_conflict;                 /* it has found another history in the archive; only for the loop thread */
	int64_t first_tokens_stamp;        /* at the start */

	/* Only the thread uses these, and after its end restore_watch_finish(). */
	struct bucket *bucket;
	uint64_t deadline_ms; /* 0: the requests end with the thread */
	struct task upload, check;
	struct errmsg obstacle, later_writes; /* the last result of the check */

	pthread_mutex_t mutex; /* guards what follows */
	struct json *faults;
};

static bool is_cancelled(void *arg)
{
	const struct restore_watch *w = arg;

	return w->deadline_ms != 0 ? clock_mono_ms() > w->deadline_ms : atomic_load(&w->thread.stopping);
}

static enum db_err open_bucket(struct restore_watch *w, struct errmsg *em)
{
	struct bucket_options options = archive_bucket_options(&w->config);

	options.attempts = ATTEMPTS;
	options.cancelled = is_cancelled;
	options.arg = w;
	return w->bucket != NULL ? DB_OK : bucket_open(&w->bucket, &options, em);
}

/* ---- the record and the tokens */

/* Returns true if the record has changed. */
static bool add_members(struct catalog *own)
{
	char place[CONFIG_ADDRESS_MAX];
	struct coordinator_state stored;
	bool has_changed = false;

	if (coordinator_read(DATADIR_TERM, &stored, NULL) != DB_OK || !members_name_hosts(&stored.members))
		return false;
	for (const struct members_entry *e = stored.members.entries; e < stored.members.entries + MEMBERS_MAX; e++) {
		config_host_address(e->host, e->endpoint_port, place);
		has_changed |=
		    members_present(e->state) && owner_hashes_add_place(&own->record.owner, own->cluster_id, place);
	}
	return has_changed;
}

/* A host that has joined under an older release finds the origin only in the backups. */
static enum db_err create_record(struct catalog *own, struct errmsg *em)
{
	enum db_err err = DB_OK;

	if (!origin_file_read(&own->record.origin) && (err = catalog_list(own, em)) == DB_OK &&
	    (err = catalog_load_intact(own, false, em)) == DB_OK && catalog_origin_of(own) != NULL)
		own->record.origin = *catalog_origin_of(own);
	own->record.loaded = true;
	return err;
}

/* DB_STALE_TERM: a later master's host has taken over, and may know of revocations that this one lacks. */
static enum db_err upload_record(const struct restore_watch *w, struct catalog *own, struct errmsg *em)
{
	const uint64_t term = w->term;
	struct owner owner;
	bool has_changed;
	enum db_err err = owner_identity_read(&owner, &w->config, w->token_file, NULL, em);

	if (err == DB_OK)
		err = cluster_record_load(own, em);
	if (err == DB_OK && !own->record.loaded)
		err = create_record(own, em);
	if (err != DB_OK || own->record.term > term)
		return err != DB_OK ? err : DB_STALE_TERM;
	has_changed = owner_hashes_add(&own->record.owner, own->cluster_id, &owner) || own->record.term < term;
	own->record.term = term;
	return add_members(own) || has_changed ? cluster_record_store(own, em) : DB_OK;
}

/* Without a file, an empty list replaces the stored one. If nothing has changed, only a lost object is sent again. */
static enum db_err upload_tokens(const struct restore_watch *w, const struct catalog *own, struct errmsg *em)
{
	struct token_file tokens = {0};
	struct object_keys keys;
	enum db_err err = object_keys_load(&keys, w->config.archive.key_file, em);

	if (err != DB_OK)
		return err;
	err = w->upload.has_changed ? DB_DIVERGED : stored_tokens_compare(own, &keys, DATADIR_TOKENS, em);
	if (err == DB_DIVERGED &&
	    ((err = token_file_load(&tokens, DATADIR_TOKENS, own->cluster_id, em)) == DB_OK || err == DB_NOTFOUND))
		err = stored_tokens_put(own, &keys, &tokens, em);
	token_file_fini(&tokens);
	return err;
}

static enum db_err upload(struct restore_watch *w, struct errmsg *em)
{
	struct catalog own = {.bucket = w->bucket};
	enum db_err err;

	memcpy(own.cluster_id, w->config.cluster_id, sizeof(own.cluster_id));
	if ((err = upload_record(w, &own, em)) == DB_OK)
		err = upload_tokens(w, &own, em);
	catalog_fini(&own);
	return err == DB_STALE_TERM ? DB_OK : err;
}

static int64_t upload_stamp(const struct restore_watch *w)
{
	return setup_file_stamp(DATADIR_TOKEN) ^ setup_file_stamp(DATADIR_TOKENS) / 2 ^
	       setup_file_stamp(DATADIR_TERM) / 4 ^ setup_file_stamp(w->config.archive.key_file) / 8;
}

/* ---- the check */

static enum db_err read_clusters(const struct restore_watch *w, struct catalogs *all, struct errmsg *em)
{
	struct bucket_listing folders = {0};
	enum db_err err = bucket_list(all->bucket, &(struct bucket_query){.folders = true}, &folders, em);

	if (err == DB_OK)
		err = catalogs_take_listing(all, &folders, em);
	bucket_listing_fini(&folders);
	if (err == DB_OK)
		err = catalogs_add(all, w->config.cluster_id, em);
	return err == DB_OK ? catalogs_read(all, false, em) : err;
}

/* A new cluster stores its first objects, and adds a new host to its record, within moments. */
static bool is_early(const struct restore_watch *w, const struct catalog *own, const struct owner *asker)
{
	const bool is_empty = !own->has_log && own->backups.count == 0 && own->record.started_us == 0;

	if (w->deadline_ms != 0) /* The nodes have stopped, and said so if they had anything to store. */
		return is_empty && w->archived_lsn == 0;
	return (is_empty || !owner_hashes_have_place(&own->record.owner, own->cluster_id, asker->place)) &&
	       clock_mono_ms() - w->check.failing_ms < archive_lag_limit_ms(&w->config) / 2;
}

/* archived_lsn was reported before the listing. */
static enum db_err find_obstacle(const struct catalogs *all, const struct restore_query *query, uint64_t archived_lsn,
				 struct errmsg *em)
{
	struct restore_point point;
	const enum db_err err = restore_point_check(all, query, &point, em);

	if (err != DB_OK || point.lsn >= archived_lsn)
		return err;
	return errmsg_set(em, DB_GAP, "the bucket has lost the log from LSN %" PRIu64 " to %" PRIu64, point.lsn + 1,
			  archived_lsn);
}

static enum db_err check(struct restore_watch *w, struct errmsg *em)
{
	const uint64_t archived_lsn = w->archived_lsn;
	struct catalogs all = {.bucket = w->bucket};
	struct owner asker;
	const struct restore_query query = {&asker, w->config.cluster_id, {.until = REPLAY_TO_END}};
	struct errmsg obstacle = {0};
	enum db_err err = owner_identity_read(&asker, &w->config, w->token_file, NULL, em);

	if (err == DB_OK)
		err = read_clusters(w, &all, em);
	if (err == DB_OK && find_obstacle(&all, &query, archived_lsn, &obstacle) != DB_OK &&
	    is_early(w, catalogs_find(&all, w->config.cluster_id), &asker))
		err = errmsg_set(em, DB_BUSY, "%s", obstacle.text);
	if (err == DB_OK) {
		w->obstacle = obstacle;
		w->later_writes.err = restore_point_check_origin(&all, w->config.cluster_id, &w->later_writes);
	}
	catalogs_fini(&all);
	return err;
}

static bool has_findings(const struct restore_watch *w)
{
	return w->obstacle.err != DB_OK || w->later_writes.err != DB_OK;
}

/* A backup may end a finding. */
static int64_t check_stamp(const struct restore_watch *w)
{
	return (int64_t)(w->term << 32 ^ w->hole_lsn) ^ (has_findings(w) ? setup_file_stamp(ROUND_STATE_PATH) : 0);
}

/* ---- the thread */

static void run_task(struct restore_watch *w, struct task *t,
		     enum db_err (*work)(struct restore_watch *, struct errmsg *))
{
	bool repeats;

	if (t->failing_ms == 0)
		t->failing_ms = clock_mono_ms();
	t->error.err = open_bucket(w, &t->error) == DB_OK ? work(w, &t->error) : t->error.err;
	if (t->error.err == DB_CLOSED)
		errmsg_set(&t->error, DB_TIMEOUT, "the store does not respond");
	if (t->error.err == DB_OK)
		t->failing_ms = 0;
	t->has_changed &= t->error.err != DB_OK;
	repeats = t->error.err != DB_OK || (t == &w->check && has_findings(w));
	t->repeats = repeats ? MIN(t->repeats + 1, RETRY_MAX_MS / RETRY_MS) : 0;
	t->due_ms =
	    clock_mono_ms() + MIN(repeats ? t->repeats * RETRY_MS : UINT64_MAX, w->config.archive.backup_interval_ms);
}

static bool is_due(struct task *t, int64_t stamp)
{
	const bool has_changed = stamp != t->stamp;

	t->stamp = stamp;
	t->has_changed |= has_changed;
	return has_changed || clock_mono_ms() >= t->due_ms;
}

static bool has_failed_long(const struct restore_watch *w, const struct task *t)
{
	return t->error.err != DB_OK && clock_mono_ms() - t->failing_ms > archive_lag_limit_ms(&w->config);
}

static const char *remedy_of(const struct errmsg *obstacle)
{
	return obstacle->err == DB_EXISTS ? ". Stop the other cluster, and move its folder out of the archive" : "";
}

static void publish(struct restore_watch *w)
{
	struct json *faults = json_new_array();
	bool has_changed;

	if (w->obstacle.err != DB_OK)
		setup_add_cluster_fault(faults, "not_restorable", "archive.url",
					"this cluster cannot be restored: %s%s", w->obstacle.text,
					remedy_of(&w->obstacle));
	if (w->is_writer && has_failed_long(w, &w->upload))
		setup_add_cluster_fault(faults, "not_restorable", "tokens",
					"the tokens cannot be stored in the bucket: %s", w->upload.error.text);
	if (w->later_writes.err != DB_OK)
		setup_add_cluster_fault(faults, "archive_has_later_writes", "archive.url", "%s", w->later_writes.text);
	if (has_failed_long(w, &w->check))
		setup_add_fault(faults, "archive_unchecked", "archive.url", "cannot tell what a restore would give: %s",
				w->check.error.text);
	pthread_mutex_lock(&w->mutex);
	has_changed = json_count(faults) != json_count(w->faults);
	json_free(w->faults);
	w->faults = faults;
	pthread_mutex_unlock(&w->mutex);
	if (has_changed)
		thread_wake(w->reader);
}

static void run(void *arg)
{
	struct restore_watch *w = arg;

	do {
		if (w->is_writer && is_due(&w->upload, upload_stamp(w)))
			run_task(w, &w->upload, upload);
		if (is_due(&w->check, check_stamp(w)))
			run_task(w, &w->check, check);
		publish(w);
	} while (thread_tick(&w->thread, TICK_MS));
}

/* ---- the loop thread */

/* A master that archives has found that the bucket holds its own history. */
void restore_watch_follow(struct restore_watch *w, const struct cluster *cluster, uint64_t now_ms)
{
	const struct cluster_view view = cluster_view(cluster);
	struct cluster_node_view master;

	if (view.master == CLUSTER_NOBODY || !(master = cluster_node_view(cluster, view.master, now_ms)).status.ready)
		return;
	w->term = view.term;
	w->is_local = master.local;
	w->committed_lsn = master.status.committed_lsn;
	w->has_conflict = message_is(master.status.archive.error, MESSAGE_ARCHIVE_CONFLICT);
	w->archived_lsn = master.status.archive.archived_lsn;
	w->hole_lsn = master.status.archive.hole_lsn;
	w->is_writer =
	    master.local && master.status.archive.error[0] == '\0' && master.status.archive.archived_lsn != 0;
}

/* The commit marks have the last commit even of a node that was just killed. */
static uint64_t last_commit(const struct restore_watch *w)
{
	return MAX(w->committed_lsn, ledger_lacked_lsn((struct wal_pos){.term = w->term}));
}

uint64_t restore_watch_unarchived_lsn(const struct restore_watch *w)
{
	const uint64_t lsn = last_commit(w);

	return config_has_archive(&w->config) && lsn > w->archived_lsn ? lsn : 0;
}

static bool has_passed(void *deadline_ms)
{
	return clock_mono_ms() > *(uint64_t *)deadline_ms;
}

enum db_err restore_watch_find_last_commit(const struct restore_watch *w, struct errmsg *em)
{
	uint64_t deadline_ms = clock_mono_ms() + FINISH_MS, end_lsn;
	struct archive_target t = {.config = &w->config, .cancelled = has_passed, .arg = &deadline_ms};
	const uint64_t lsn = last_commit(w);
	enum db_err err = archive_target_open(&t, false, em);

	if (err == DB_OK)
		err = archive_target_end(&t, (struct wal_pos){w->term, lsn - 1}, &end_lsn, em);
	if (err == DB_OK && (end_lsn < lsn || (t.path != NULL && archive_gap_read(t.path) != 0)))
		err = errmsg_set(em, DB_GAP, "a restore does not reach LSN %" PRIu64, lsn);
	archive_target_close(&t);
	return err;
}

void restore_watch_add_faults(struct restore_watch *w, struct json *faults)
{
	pthread_mutex_lock(&w->mutex);
	for (const struct json *fault = json_first(w->faults); fault != NULL; fault = json_next(fault))
		json_add(faults, NULL, json_copy(fault));
	pthread_mutex_unlock(&w->mutex);
}

/* The master's host may have failed to store them. A cluster that has only run 0.8.0 has no record. */
static enum db_err compare_tokens(const struct restore_watch *w, struct errmsg *em)
{
	struct catalog own = {.bucket = w->bucket};

	memcpy(own.cluster_id, w->config.cluster_id, sizeof(own.cluster_id));
	if (cluster_record_load(&own, em) != DB_OK || !own.record.loaded)
		return DB_OK;
	return stored_tokens_await(&own, w->config.archive.key_file, DATADIR_TOKENS, em) == DB_DIVERGED ? DB_GAP
													: DB_OK;
}

/* If the store does not respond, the last result stands. Tokens may have been changed before the master was seen to
 * archive. */
enum db_err restore_watch_finish(struct restore_watch *w, bool is_last, struct errmsg *em)
{
	if (is_last && w->has_conflict)
		return errmsg_set(em, DB_GAP, ARCHIVE_CONFLICT);
	if (!w->thread.started)
		return DB_OK;
	thread_stop(&w->thread);
	w->deadline_ms = clock_mono_ms() + FINISH_MS;
	w->is_writer |= is_last && w->is_local && setup_file_stamp(DATADIR_TOKENS) != w->first_tokens_stamp;
	if (w->is_writer && (is_due(&w->upload, upload_stamp(w)) || w->upload.has_changed || is_last))
		run_task(w, &w->upload, upload);
	if (!is_last)
		return DB_OK;
	if (w->is_writer && w->upload.has_changed)
		return errmsg_set(em, DB_GAP, "the tokens cannot be stored in the bucket: %s", w->upload.error.text);
	run_task(w, &w->check, check);
	if (w->obstacle.err != DB_OK)
		return errmsg_set(em, DB_GAP, "%s", w->obstacle.text);
	return w->is_writer || w->bucket == NULL ? DB_OK : compare_tokens(w, em);
}

/* ---- life */

enum db_err restore_watch_create(struct restore_watch **out, const struct supervisor_env *env, struct errmsg *em)
{
	struct restore_watch *w = *out = calloc(1, sizeof(*w));

	if (w == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory to check the archive");
	pthread_mutex_init(&w->mutex, NULL);
	w->config = env->config;
	w->token_file = env->token_file;
	w->first_tokens_stamp = setup_file_stamp(DATADIR_TOKENS);
	return DB_OK;
}

enum db_err restore_watch_start(struct restore_watch *w, struct thread *reader, struct errmsg *em)
{
	w->reader = reader;
	return w->config.archive.url[0] != '\0' ? thread_start(&w->thread, "restore-watch", 0, run, w, em) : DB_OK;
}

void restore_watch_free(struct restore_watch *w)
{
	if (w == NULL)
		return;
	thread_stop(&w->thread);
	bucket_close(w->bucket);
	json_free(w->faults);
	pthread_mutex_destroy(&w->mutex);
	free(w);
}
