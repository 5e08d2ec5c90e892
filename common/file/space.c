/* space.c - see space.h. */
#include "common/file/space.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/file/spill.h"

#define POLL_MS     5
#define DEMAND_MS   50                  /* between two looks during a demand */
#define SLACK_BYTES ((uint64_t)2 << 20) /* stays free for the small files of others */
#define STEP_BYTES  ((uint64_t)1 << 20) /* less than this is no progress */

/* The state of one space_reclaim(). */
struct reclaim {
	const char *dir;
	int file_fd, demand_fd; /* -1: not open */
	uint64_t occupied;      /* by the file */
};

bool space_is_lacking(int error)
{
	return error == ENOSPC || error == EDQUOT;
}

uint64_t space_free_bytes(const char *dir)
{
	struct statvfs fs;

	return statvfs(dir, &fs) == 0 && fs.f_blocks > 0 ? (uint64_t)fs.f_bavail * fs.f_frsize : UINT64_MAX;
}

static bool could_fit(const struct space_request *r, uint64_t bytes)
{
	struct statvfs fs;

	if (statvfs(r->dir, &fs) != 0 || fs.f_blocks == 0)
		return true;
	if (r->shortfall_max != 0 && bytes > (uint64_t)fs.f_bavail * fs.f_frsize + r->shortfall_max)
		return false;
	return bytes <= (uint64_t)fs.f_blocks * fs.f_frsize;
}

/* Applies a lock command to the byte of the working directory that stands for dir's file system. A lock needs no space,
 * and ends with its process. Returns the descriptor, or -1. */
static int lock_device(const char *dir, int command, struct flock *lock)
{
	struct stat st;
	int fd;

	if (stat(dir, &st) != 0 || (fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
		return -1;
	lock->l_start = (off_t)st.st_dev;
	lock->l_len = 1;
	if (fcntl(fd, command, lock) == 0)
		return fd;
	close(fd);
	return -1;
}

int space_demand(const char *dir)
{
	return lock_device(dir, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK});
}

bool space_is_demanded(const char *dir)
{
	struct flock lock = {.l_type = F_WRLCK};
	const int fd = lock_device(dir, F_OFD_GETLK, &lock);

	if (fd < 0)
		return false;
	close(fd);
	return lock.l_type != F_UNLCK;
}

static void demand(struct reclaim *c)
{
	if (c->demand_fd < 0)
		c->demand_fd = space_demand(c->dir);
}

/* ZFS either leaves the file sparse, or refuses because it wants a margin. */
static void occupy(struct reclaim *c, uint64_t bytes)
{
	struct stat st;

	if (c->file_fd < 0 && spill_open_unlinked(c->dir, &c->file_fd, NULL) != DB_OK)
		return;
	if (posix_fallocate(c->file_fd, (off_t)c->occupied, (off_t)bytes) == 0 && fstat(c->file_fd, &st) == 0 &&
	    (uint64_t)st.st_blocks * S_BLKSIZE >= c->occupied + bytes)
		c->occupied += bytes;
	else
		demand(c);
}

/* Only an attempt can tell. */
static bool exceeds_quota(const char *dir, uint64_t bytes)
{
	bool exceeds;
	int fd;
	const enum db_err err = spill_open_unlinked(dir, &fd, NULL);

	if (err != DB_OK)
		return err == DB_FULL;
	exceeds = fallocate(fd, 0, 0, (off_t)bytes) != 0 && errno == EDQUOT;
	close(fd);
	return exceeds;
}

/* True: the space is there. Otherwise it presses the nodes for more. */
static bool press(struct reclaim *c, const struct space_request *r, uint64_t free_bytes)
{
	const uint64_t missing = r->bytes - c->occupied, untouched = r->reserve_bytes + SLACK_BYTES;

	if (r->is_needless != NULL && r->is_needless(r->arg))
		return true;
	if (free_bytes >= missing + r->reserve_bytes) {
		if (!exceeds_quota(c->dir, missing))
			return true;
		demand(c);
	} else if (free_bytes >= untouched + STEP_BYTES) {
		occupy(c, free_bytes - untouched);
	}
	return false;
}

bool space_reclaim(const struct space_request *r)
{
	struct reclaim c = {.dir = r->dir, .file_fd = -1, .demand_fd = -1};
	uint64_t most_bytes = 0, progress_ms = clock_mono_ms();
	bool has_space;

	if (!could_fit(r, r->bytes + r->reserve_bytes))
		return false;
	for (;;) {
		const bool is_overdue = clock_mono_ms() - progress_ms >= SPACE_PATIENCE_MS;
		const uint64_t free_bytes = space_free_bytes(r->dir), bytes = free_bytes + c.occupied;

		has_space = press(&c, r, free_bytes);
		if (has_space || is_overdue)
			break;
		if (bytes > most_bytes && bytes - most_bytes >= STEP_BYTES) {
			most_bytes = bytes;
			progress_ms = clock_mono_ms();
		}
		poll(NULL, 0, c.demand_fd >= 0 ? DEMAND_MS : POLL_MS);
	}
	if (c.file_fd >= 0)
		close(c.file_fd);
	if (c.demand_fd >= 0)
		close(c.demand_fd);
	return has_space;
}

int space_allocate(const char *dir, int fd, uint64_t offset, uint64_t bytes)
{
	int failed = posix_fallocate(fd, (off_t)offset, (off_t)bytes);

	/* Some file systems keep the part that they could allocate. */
	if (space_is_lacking(failed) && ftruncate(fd, (off_t)offset) == 0 &&
	    space_reclaim(&(struct space_request){.dir = dir, .bytes = bytes}))
		failed = posix_fallocate(fd, (off_t)offset, (off_t)bytes);
	return failed;
}
