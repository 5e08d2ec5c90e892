/* datadir_lock.c - run/supervisor.lock: at most one supervisor for a data directory, see datadir.h. */
#include "supervisor/datadir/datadir.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/archive/last_stop.h"
#include "common/base/clock.h"
#include "common/base/integer.h"
#include "common/file/dirs.h"
#include "common/file/lock.h"
#include "common/json/json.h"
#include "common/wire/drain_mark.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/process/launcher.h"
#include "supervisor/process/procfs.h"

#define DEAD_HOLDER_MS 2000u /* how long to wait for a dead supervisor's lock, see holder_is_dead() */
#define LOOK_MS        10
#define ASK_MS         500u                       /* a supervisor that ends may not answer any more */
#define HANG_MS        5000u                      /* without an answer */
#define PATIENCE_MS    (CLUSTER_STOP_MS + LAST_STOP_MS + 10000u) /* an orderly end takes less */

static pid_t read_pid(int fd)
{
	char text[32] = "";
	uint64_t pid;

	return pread(fd, text, sizeof(text) - 1, 0) > 0 && integer_take(text, 1, INT_MAX, &pid) ? (pid_t)pid : 0;
}

/* True: the supervisor that took the lock was killed. A process that it was just starting has the lock, too, until it
 * executes a node's program. */
static bool holder_is_dead(int fd)
{
	pid_t pid = read_pid(fd);
	struct process p;
	enum db_err err;

	if (pid == 0)
		return false;
	err = process_adopt(&p, pid, 0, NULL);
	if (err == DB_OK)
		process_close(&p);
	return err == DB_NOTFOUND;
}

/* False: errno says why. */
static bool lock_now_or_soon(int fd)
{
	unsigned waited_ms = 0;
	int error;

	while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
		error = errno;
		if (error != EWOULDBLOCK || waited_ms >= DEAD_HOLDER_MS || !holder_is_dead(fd)) {
			errno = error;
			return false;
		}
		poll(NULL, 0, LOOK_MS);
		waited_ms += LOOK_MS;
	}
	return true;
}

enum db_err datadir_lock(int *out, pid_t *holder, struct errmsg *em)
{
	enum db_err err;
	char text[32];
	int fd;
	int n;

	*out = -1;
	*holder = 0;
	fd = open(DATADIR_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", DATADIR_LOCK);
	if (!lock_now_or_soon(fd)) {
		err = errno == EWOULDBLOCK ? errmsg_set(em, DB_BUSY, "a supervisor runs already")
					   : errmsg_errno(em, errno, "cannot lock \"%s\"", DATADIR_LOCK);
		*holder = err == DB_BUSY ? read_pid(fd) : 0;
		close(fd);
		return err;
	}
	n = snprintf(text, sizeof(text), "%d\n", (int)getpid());
	if (ftruncate(fd, 0) != 0 || pwrite(fd, text, (size_t)n, 0) != n) {
		err = errmsg_errno(em, errno, "cannot write \"%s\"", DATADIR_LOCK);
		close(fd);
		return err;
	}
	*out = fd;
	return DB_OK;
}

pid_t datadir_lock_holder(void)
{
	pid_t pid = 0;
	int fd = open(DATADIR_LOCK, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return 0;
	if (flock(fd, LOCK_SH | LOCK_NB) != 0)
		pid = read_pid(fd);
	close(fd);
	return pid;
}

/* ---- a supervisor that starts */

enum datadir_holder datadir_judge_holder(enum db_err err, const struct json *status)
{
	if (err != DB_OK)
		return err == DB_TIMEOUT ? DATADIR_HOLDER_HANGS : DATADIR_HOLDER_PASSES;
	return json_get_bool(status, "stopping") ? DATADIR_HOLDER_PASSES : DATADIR_HOLDER_RUNS;
}

enum db_err datadir_claim(int *fd, struct errmsg *em)
{
	uint64_t begun_ms = clock_mono_ms(), heard_ms = begun_ms, now_ms;
	enum datadir_holder verdict;
	struct json *status;
	pid_t holder;
	enum db_err err;

	while ((err = datadir_lock(fd, &holder, em)) == DB_BUSY) {
		now_ms = clock_mono_ms();
		if (now_ms - heard_ms >= HANG_MS || now_ms - begun_ms >= PATIENCE_MS)
			return errmsg_set(
			    em, DB_BUSY,
			    "a supervisor (pid %d) has this data directory, but %s: kill -9 %d and run this "
			    "again; the nodes go on meanwhile",
			    (int)holder, now_ms - heard_ms >= HANG_MS ? "does not answer" : "neither serves nor ends",
			    (int)holder);
		err = datadir_ask(0, "{\"command\":\"status\"}", ASK_MS, &status, NULL);
		if (err == DB_TOO_OLD)
			return errmsg_set(em, err, "the supervisor (pid %d) " PEER_TOO_OLD, (int)holder);
		verdict = datadir_judge_holder(err, status);
		json_free(status);
		if (verdict == DATADIR_HOLDER_RUNS)
			return errmsg_set(em, DB_EXISTS, "already running, pid %d", (int)holder);
		if (verdict == DATADIR_HOLDER_PASSES)
			heard_ms = clock_mono_ms();
		if (drain_mark_left_ms() > 0)
			begun_ms = clock_mono_ms();
		poll(NULL, 0, LOOK_MS);
	}
	return err;
}

enum db_err datadir_check_lost_lock(struct errmsg *em)
{
	char who[ERRMSG_TEXT_MAX];
	struct resident r;

	if (!resident_left_behind(NULL, &r))
		return DB_OK;
	resident_explain(&r, 0, who, sizeof(who));
	return errmsg_set(em, DB_BUSY, "\"%s\" was removed while a supervisor had it: %s", DATADIR_LOCK, who);
}

enum db_err datadir_check_restore(const char *path, struct errmsg *em)
{
	char working[PATH_MAX + 16];
	size_t len = strlen(path);

	while (len > 1 && path[len - 1] == '/')
		len--;
	snprintf(working, sizeof(working), "%.*s.restoring", (int)(len < PATH_MAX ? len : PATH_MAX), path);
	if (file_is_locked(working, LOCK_SH))
		return errmsg_set(em, DB_BUSY,
				  "a restore into \"%s\" is under way: start the cluster when it has ended", path);
	if (access(dirs_path("%s/", working).text, R_OK) == 0 &&
	    access(dirs_path("%s/" DATADIR_CONFIG, path).text, F_OK) != 0 && errno == ENOENT)
		return errmsg_set(em, DB_INVALID,
				  "a restore into \"%s\" has not finished: repeat it, or remove \"%s\" to start empty",
				  path, working);
	return DB_OK;
}
