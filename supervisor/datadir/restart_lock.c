/* restart_lock.c - see restart_lock.h. */
#include "supervisor/datadir/restart_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "supervisor/datadir/datadir.h"

enum db_err restart_lock_take(int *fd, struct errmsg *em)
{
	enum db_err err;

	*fd = open(DATADIR_RUN, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (*fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", DATADIR_RUN);
	if (flock(*fd, LOCK_SH) == 0)
		return DB_OK;
	err = errmsg_errno(em, errno, "cannot lock \"%s\"", DATADIR_RUN);
	close(*fd);
	return err;
}

bool restart_lock_is_held(void)
{
	int fd = open(DATADIR_RUN, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool is_held;

	if (fd < 0)
		return false;
	is_held = flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
	close(fd);
	return is_held;
}
