/* space.c - see space.h. */
#include "common/file/space.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/file/spill.h"

#define POLL_MS     5
#define SLACK_BYTES ((uint64_t)2 << 20) /* stays free for the small files of others */
#define STEP_BYTES  ((uint64_t)1 << 20) /* less than this is no progress */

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

/* A failure usually means that another process was faster. It only counts as a round without progress. */
static bool occupy(const char *dir, int *fd, uint64_t offset, uint64_t bytes)
{
	if (*fd < 0 && spill_open_unlinked(dir, fd, NULL) != DB_OK)
		return false;
	return posix_fallocate(*fd, (off_t)offset, (off_t)bytes) == 0;
}

bool space_reclaim(const struct space_request *r)
{
	const uint64_t wanted = r->bytes + r->reserve_bytes, untouched = r->reserve_bytes + SLACK_BYTES;
	uint64_t occupied = 0, progress_ms = clock_mono_ms();
	bool has_space;
	int fd = -1;

	if (!could_fit(r, wanted))
		return false;
	for (;;) {
		const bool is_overdue = clock_mono_ms() - progress_ms >= SPACE_PATIENCE_MS;
		const uint64_t free_bytes = space_free_bytes(r->dir);

		has_space = free_bytes >= wanted - occupied || (r->is_needless != NULL && r->is_needless(r->arg));
		if (has_space || is_overdue)
			break;
		if (free_bytes >= untouched + STEP_BYTES && occupy(r->dir, &fd, occupied, free_bytes - untouched)) {
			occupied += free_bytes - untouched;
			progress_ms = clock_mono_ms();
		}
		poll(NULL, 0, POLL_MS);
	}
	if (fd >= 0)
		close(fd);
	return has_space;
}

int space_allocate(const char *dir, int fd, uint64_t offset, uint64_t bytes)
{
	int failed = posix_fallocate(fd, (off_t)offset, (off_t)bytes);

	/* Some file systems keep the part that they could allocate. */
	if (failed == ENOSPC && ftruncate(fd, (off_t)offset) == 0 &&
	    space_reclaim(&(struct space_request){.dir = dir, .bytes = bytes}))
		failed = posix_fallocate(fd, (off_t)offset, (off_t)bytes);
	return failed;
}
