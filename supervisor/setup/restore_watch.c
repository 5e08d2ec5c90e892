/* restore_watch.c - see restore_watch.h. */
#include "supervisor/setup/restore_watch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/archive/later_writes.h"
#include "common/archive/target.h"
#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/thread.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/origin_file.h"

#define TICK_MS       1000u
#define INTERVAL_MS   86400000u
#define RETRY_MS      1000u /* is added to the pause with each repetition */
#define RETRY_MAX_MS  30000u
#define NOTICE_MAX_MS 600000u
#define TIMEOUT_MS    5000u /* for the first listing, which is short */
#define ID_LEN        32u

/* The other clusters at archive.url. */
struct place {
	struct bucket *bucket;
	struct json *ids;
};

struct restore_watch {
	struct thread thread;

	/* Only the thread uses these. */
	struct cluster_config config;
	uint64_t deadline_ms; /* of the current request */
	uint64_t due_ms;
	unsigned repeats;
	struct catalog_origin origin;
	bool knows_origin;         /* it may know that there is none */
	struct errmsg later;       /* the last result of later_writes.h that was no error */
	char later_id[ID_LEN + 1]; /* the cluster that it is about */
	uint64_t measured_ms;      /* when that was; 0: never */
	struct errmsg unread;      /* why there is no such result yet */

	pthread_mutex_t mutex; /* guards what follows */
	struct json *faults;
};

static bool is_notice(const struct restore_watch *w)
{
	return w->later.err != DB_OK && (w->origin.has_target || w->later.err == DB_EXISTS);
}

/* A notice may stay for good, so its checks become rare. */
static void schedule_next(struct restore_watch *w, bool soon)
{
	const unsigned max_ms = is_notice(w) ? NOTICE_MAX_MS : RETRY_MAX_MS;

	w->repeats = soon ? MIN(w->repeats + 1, max_ms / RETRY_MS) : 0;
	w->due_ms = clock_mono_ms() + (soon ? w->repeats * RETRY_MS : INTERVAL_MS);
}

/* ---- listing the clusters */

static bool is_cancelled(void *arg)
{
	const struct restore_watch *w = arg;

	return atomic_load(&w->thread.stopping) || clock_mono_ms() > w->deadline_ms;
}

static void add_if_other(struct json *ids, const char *name, const uint8_t own_id[16])
{
	char id[ID_LEN + 1];
	uint8_t bytes[ID_LEN / 2];

	snprintf(id, sizeof(id), "%s", name);
	if (strcspn(name, "/") == ID_LEN && hex_parse(bytes, sizeof(bytes), id) &&
	    memcmp(bytes, own_id, sizeof(bytes)) != 0)
		json_add_string(ids, NULL, id);
}

/* Call close_place() also after an error. */
static enum db_err open_place(struct place *p, struct restore_watch *w, struct errmsg *em)
{
	struct bucket_options options = archive_bucket_options(&w->config);
	struct bucket_listing listing = {0};
	enum db_err err;

	options.attempts = 3;
	options.cancelled = is_cancelled;
	options.arg = w;
	*p = (struct place){.ids = json_new_array()};
	w->deadline_ms = clock_mono_ms() + TIMEOUT_MS;
	err = bucket_open(&p->bucket, &options, em);
	if (err == DB_OK)
		err = bucket_list(p->bucket, &(struct bucket_query){.folders = true}, &listing, em);
	w->deadline_ms = UINT64_MAX;
	for (size_t i = 0; i < listing.count; i++)
		add_if_other(p->ids, listing.entries[i].name, w->config.cluster_id);
	bucket_listing_fini(&listing);
	return err == DB_CLOSED ? errmsg_set(em, DB_TIMEOUT, "the store does not respond") : err;
}

static void close_place(struct place *p)
{
	bucket_close(p->bucket);
	json_free(p->ids);
}

/* ---- searching */

static enum db_err search_others(struct restore_watch *w, const struct place *archive, struct errmsg *em)
{
	enum db_err err = DB_OK;

	for (const struct json *v = json_first(archive->ids); v != NULL && err == DB_OK; v = json_next(v))
		if ((err = later_writes_check_other(&w->origin, archive->bucket, json_as_string(v), em)) == DB_EXISTS)
			snprintf(w->later_id, sizeof(w->later_id), "%s", json_as_string(v));
	return err;
}

/* The results are those of later_writes.h. DB_BUSY: the last one stands. */
static enum db_err search_bucket(struct restore_watch *w, const struct place *archive, struct errmsg *em)
{
	char id[ID_LEN + 1];
	enum db_err err;

	if (json_count(archive->ids) == 0)
		return DB_OK;
	if (!w->knows_origin &&
	    (err = later_writes_read_origin(&w->origin, archive->bucket, w->config.cluster_id, em)) != DB_OK)
		return err;
	w->knows_origin = true;
	if (w->origin.lsn == 0)
		return DB_OK;
	if (w->later.err != DB_OK && setup_list_has(archive->ids, w->later_id) &&
	    clock_mono_ms() - w->measured_ms < INTERVAL_MS)
		return DB_BUSY;
	hex_format(id, w->origin.cluster_id, sizeof(w->origin.cluster_id));
	if (!setup_list_has(archive->ids, id))
		return search_others(w, archive, em);
	if ((err = later_writes_check_bucket(&w->origin, archive->bucket, em)) == DB_DIVERGED)
		memcpy(w->later_id, id, sizeof(id));
	return err;
}

static void check_last_restore(struct restore_watch *w)
{
	struct place archive = {0};
	struct errmsg em = {0};
	bool is_listed = false;
	enum db_err err = DB_OK;

	if (!w->knows_origin) /* a host that has joined under an older release reads it from the backups instead */
		w->knows_origin = origin_file_read(&w->origin);
	if (w->config.archive.dir[0] != '\0' && w->knows_origin) {
		err = later_writes_check_dir(&w->origin, w->config.archive.dir, &em);
	} else if (w->config.archive.url[0] != '\0') {
		is_listed = (err = open_place(&archive, w, &em)) == DB_OK;
		if (is_listed)
			err = search_bucket(w, &archive, &em);
		close_place(&archive);
	}
	em.err = err;
	w->unread.err = DB_OK;
	if (err == DB_OK || err == DB_DIVERGED || err == DB_EXISTS) {
		w->later = em;
		w->measured_ms = clock_mono_ms();
	} else if (w->measured_ms == 0 && err != DB_NOTFOUND && (is_listed || w->knows_origin)) {
		/* Otherwise the cluster may not be a restored one, and bucket_probe.h reports the store. */
		w->unread = em;
	}
	schedule_next(w, err != DB_OK);
}

/* ---- the thread */

static void publish(struct restore_watch *w)
{
	struct json *faults = json_new_array();
	const char *setting = w->config.archive.dir[0] != '\0' ? "archive.dir" : "archive.url";

	if (w->later.err != DB_OK)
		setup_add_cluster_fault(faults, is_notice(w) ? "archive_forked" : "archive_has_later_writes", setting,
					"%s", w->later.text);
	if (w->unread.err != DB_OK)
		setup_add_fault(faults, "archive_unchecked", setting,
				"%s may have later writes than this cluster was restored with, but cannot be read: %s",
				setting, w->unread.text);
	pthread_mutex_lock(&w->mutex);
	json_free(w->faults);
	w->faults = faults;
	pthread_mutex_unlock(&w->mutex);
}

static bool may_be_restored(void)
{
	return access(DATADIR_ORIGIN, F_OK) == 0 || access(DATADIR_HOSTS_KEY, F_OK) == 0;
}

static void run(void *arg)
{
	struct restore_watch *w = arg;

	do {
		if (clock_mono_ms() >= w->due_ms && may_be_restored()) {
			check_last_restore(w);
			publish(w);
		}
	} while (thread_tick(&w->thread, TICK_MS));
}

void restore_watch_add_faults(struct restore_watch *w, struct json *faults)
{
	pthread_mutex_lock(&w->mutex);
	for (const struct json *fault = json_first(w->faults); fault != NULL; fault = json_next(fault))
		json_add(faults, NULL, json_copy(fault));
	pthread_mutex_unlock(&w->mutex);
}

enum db_err restore_watch_create(struct restore_watch **out, const struct cluster_config *config, struct errmsg *em)
{
	struct restore_watch *w = *out = calloc(1, sizeof(*w));

	if (w == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory to check the archive");
	pthread_mutex_init(&w->mutex, NULL);
	w->config = *config;
	return thread_start(&w->thread, "restore-watch", 0, run, w, em);
}

void restore_watch_free(struct restore_watch *w)
{
	if (w == NULL)
		return;
	thread_stop(&w->thread);
	json_free(w->faults);
	pthread_mutex_destroy(&w->mutex);
	free(w);
}
