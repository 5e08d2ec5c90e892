/* drain_mark.c - see drain_mark.h. */
#include "common/wire/drain_mark.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/file/textfile.h"

#define PATH "run/draining"

enum db_err drain_mark_set(uint64_t drain_ms, struct errmsg *em)
{
	const struct textfile_options options = {.unsynced = true, .modified_us = clock_wall_us() + drain_ms * 1000};

	return textfile_write(PATH, &(struct buf){0}, &options, em);
}

enum db_err drain_mark_remove(struct errmsg *em)
{
	return unlink(PATH) == 0 || errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot remove \"" PATH "\"");
}

bool drain_mark_exists(void)
{
	return access(PATH, F_OK) == 0;
}

uint64_t drain_mark_left_ms(void)
{
	uint64_t now_ms = clock_wall_us() / 1000, end_ms;
	struct stat st;

	if (stat(PATH, &st) != 0)
		return 0;
	end_ms = (uint64_t)st.st_mtim.tv_sec * 1000 + (uint64_t)st.st_mtim.tv_nsec / 1000000;
	return end_ms > now_ms ? end_ms - now_ms : 0;
}
