/* disk_watch.c - see disk_watch.h. */
#include "node/health/disk_watch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/file/reserve.h"
#include "common/file/space.h"

#define LOOK_MS     200u
#define RESERVE_MS  2000u
#define STOP_S      1                   /* how long the end of the thread is waited for */
#define PROBE_BYTES 512u                /* one sector: overwritten in place it needs no space and no metadata */
#define FREED_BYTES ((uint64_t)1 << 20) /* with so much more room, a log that was full may be able to grow */
#define DELETED_TEXT                                                                                                   \
	"the node's files were deleted, so it takes no more writes; if no other node has the data, save it now "       \
	"with GET /backup?noleader"

struct disk_watch {
	char dir[512];
	uint64_t probe_ms;
	uint64_t low_space_bytes;
	struct disk_pulse pulse;
	int probe_fd; /* the thread's; -1: not open */
	uint64_t probes;
	uint64_t room_ms;    /* the thread's: when the space was last above the mark; 0: never */
	uint64_t reserve_ms; /* the thread's: when the reserves are checked next */
	atomic_bool low, probe_full, is_deleted;
	_Atomic uint64_t log_full_bytes; /* the log counts as full while fewer bytes are free */
	_Atomic uint64_t free_bytes;
	struct thread thread;
	pthread_mutex_t mutex; /* guards what follows; never held over I/O */
	uint64_t looked_ms;    /* when a report was last asked for */
	char failure[ERRMSG_TEXT_MAX];
};

enum db_err disk_watch_create(struct disk_watch **out, const struct disk_watch_options *options, struct errmsg *em)
{
	struct disk_watch *w = calloc(1, sizeof(*w));

	*out = w;
	if (w == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	snprintf(w->dir, sizeof(w->dir), "%s", options->dir);
	w->probe_ms = options->probe_ms;
	w->low_space_bytes = options->low_space_bytes;
	w->probe_fd = -1;
	disk_pulse_init(&w->pulse, clock_mono_ms());
	atomic_init(&w->free_bytes, UINT64_MAX);
	pthread_mutex_init(&w->mutex, NULL);
	return DB_OK;
}

/* ---- space */

/* Below the mark it is low; it is so until there is an eighth of the mark more, or writes would come and go with every
 * log file. The nodes on the disk first get time to remove old log, which cannot grow meanwhile. */
static void note_space(struct disk_watch *w, uint64_t free_bytes)
{
	bool was_low = atomic_load(&w->low);
	uint64_t enough = w->low_space_bytes + (was_low ? w->low_space_bytes / 8 : 0);
	uint64_t now_ms = clock_mono_ms();
	bool low = free_bytes < enough && (w->room_ms == 0 || now_ms - w->room_ms >= SPACE_PATIENCE_MS);

	if (free_bytes >= enough)
		w->room_ms = now_ms;
	atomic_store(&w->free_bytes, free_bytes);
	atomic_store(&w->low, low);
	if (low && !was_low)
		log_warn("the disk is low on space: %" PRIu64 " bytes are free, the low-space mark is %" PRIu64
			 ": no more writes are taken",
			 free_bytes, w->low_space_bytes);
	else if (was_low && !low)
		log_info("the disk has room again, %" PRIu64 " bytes are free: writes are taken", free_bytes);
}

static enum db_err look_at_space(struct disk_watch *w, struct errmsg *em)
{
	struct statvfs fs;
	int slot = disk_pulse_begin(&w->pulse); /* a dead file server does not answer this either */
	int failed = statvfs(w->dir, &fs) != 0 ? errno : 0;

	disk_pulse_end(&w->pulse, slot, false);
	if (failed != 0)
		return errmsg_errno(em, failed, "cannot tell how much space is left in \"%s\"", w->dir);
	note_space(w, (uint64_t)fs.f_bavail * fs.f_frsize);
	return DB_OK;
}

/* The nodes also fill the reserve of the data directory, because the supervisor's loop must not wait for that. */
static void fill_reserves(struct disk_watch *w)
{
	struct errmsg em = {0};

	if (clock_mono_ms() < w->reserve_ms || disk_watch_is_log_full(w) || atomic_load(&w->probe_full))
		return;
	if (reserve_fill(w->dir, &em) != DB_OK || reserve_fill(".", &em) != DB_OK)
		log_debug("%s", em.text); /* the probe will say what is wrong */
	w->reserve_ms = clock_mono_ms() + RESERVE_MS;
}

/* ---- probing */

static enum db_err write_probe(struct disk_watch *w, struct errmsg *em)
{
	char sector[PROBE_BYTES], path[sizeof(w->dir) + 8];
	ssize_t n;

	snprintf(path, sizeof(path), "%s/probe", w->dir);
	if (w->probe_fd < 0 && (w->probe_fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", path);
	memset(sector, '\n', sizeof(sector));
	snprintf(sector, sizeof(sector), "probe %" PRIu64,
		 ++w->probes); /* other bytes each time, or nothing is written */
	n = pwrite(w->probe_fd, sector, sizeof(sector), 0);
	if (n != (ssize_t)sizeof(sector))
		return errmsg_errno(em, n < 0 ? errno : ENOSPC, "cannot write \"%s\"", path);
	if (fdatasync(w->probe_fd) != 0)
		return errmsg_errno(em, errno, "cannot sync \"%s\"", path);
	return DB_OK;
}

static void probe(struct disk_watch *w)
{
	struct errmsg em = {0};
	int slot = disk_pulse_begin(&w->pulse);
	enum db_err err = write_probe(w, &em);
	bool was_full = atomic_load(&w->probe_full), said;

	disk_pulse_end(&w->pulse, slot, err == DB_OK);
	atomic_store(&w->probe_full, err == DB_FULL);
	if (err != DB_OK && w->probe_fd >= 0) {
		close(w->probe_fd);
		w->probe_fd = -1;
	}
	pthread_mutex_lock(&w->mutex);
	said = strcmp(w->failure, em.text) == 0 || (was_full && err == DB_FULL);
	memcpy(w->failure, err == DB_FULL ? "" : em.text, err == DB_FULL ? 1 : sizeof(em.text));
	pthread_mutex_unlock(&w->mutex);
	if (err != DB_OK && !said)
		log_error("the disk fails: %s", em.text);
}

static void run(void *arg)
{
	struct disk_watch *w = arg;
	struct errmsg em = {0};

	do {
		if (look_at_space(w, &em) != DB_OK)
			log_debug("%s", em.text); /* the probe will say what is wrong */
		if (disk_pulse_age_ms(&w->pulse, clock_mono_ms()) >= w->probe_ms || atomic_load(&w->probe_full))
			probe(w);
		fill_reserves(w);
	} while (thread_tick(&w->thread, LOOK_MS));
}

enum db_err disk_watch_start(struct disk_watch *w, bool has_old_log, struct errmsg *em)
{
	enum db_err err;

	w->room_ms = has_old_log ? clock_mono_ms() : 0;
	err = look_at_space(w, em);
	return err == DB_OK ? thread_start(&w->thread, "disk-watch", 0, run, w, em) : err;
}

void disk_watch_free(struct disk_watch *w)
{
	struct timespec until;

	if (w == NULL)
		return;
	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += STOP_S;
	thread_request_stop(&w->thread);
	if (w->thread.started && pthread_timedjoin_np(w->thread.id, NULL, &until) != 0) {
		log_error("the disk hangs: the thread that watches it is left behind");
		thread_detach(&w->thread);
		return;
	}
	if (w->probe_fd >= 0)
		close(w->probe_fd);
	pthread_mutex_destroy(&w->mutex);
	free(w);
}

/* ---- looking */

struct disk_pulse *disk_watch_pulse(struct disk_watch *w)
{
	return &w->pulse;
}

bool disk_watch_is_low(struct disk_watch *w)
{
	return atomic_load_explicit(&w->low, memory_order_relaxed) ||
	       atomic_load_explicit(&w->is_deleted, memory_order_relaxed);
}

bool disk_watch_is_log_full(struct disk_watch *w)
{
	return atomic_load(&w->free_bytes) < atomic_load(&w->log_full_bytes);
}

struct disk_report disk_watch_get_report(struct disk_watch *w)
{
	struct disk_report report;
	uint64_t now_ms = clock_mono_ms();

	pthread_mutex_lock(&w->mutex);
	if (w->looked_ms != 0 && now_ms > w->looked_ms + PULSE_UNSEEN_MS)
		disk_pulse_forgive(&w->pulse, now_ms - w->looked_ms - PULSE_UNSEEN_MS);
	w->looked_ms = now_ms;
	memcpy(report.failure, w->failure, sizeof(report.failure));
	pthread_mutex_unlock(&w->mutex);
	report.age_ms = disk_pulse_age_ms(&w->pulse, now_ms);
	report.busy_ms = disk_pulse_busy_ms(&w->pulse, now_ms);
	report.free_bytes = atomic_load(&w->free_bytes);
	report.low_space_bytes = w->low_space_bytes;
	report.low_space = disk_watch_is_low(w);
	report.is_deleted = atomic_load(&w->is_deleted);
	report.full = atomic_load(&w->probe_full) || disk_watch_is_log_full(w);
	return report;
}

void disk_watch_set_log_full(struct disk_watch *w, bool full)
{
	atomic_store(&w->log_full_bytes, full ? atomic_load(&w->free_bytes) + FREED_BYTES : 0);
}

void disk_watch_set_deleted(struct disk_watch *w, bool is_deleted)
{
	if (!atomic_exchange(&w->is_deleted, is_deleted) && is_deleted)
		log_error(DELETED_TEXT);
}

void disk_watch_say_low(const struct disk_report *report, char *text, size_t size)
{
	if (report->is_deleted) {
		snprintf(text, size, DELETED_TEXT);
		return;
	}
	snprintf(text, size,
		 "no space left for writes: %" PRIu64 " bytes are free on the disk, and the low-space mark is %" PRIu64
		 "; reads go on, writes are taken again once there is room",
		 report->free_bytes, report->low_space_bytes);
}
