/* rebuild_lock.c - see rebuild_lock.h. */
#include "supervisor/datadir/rebuild_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/file/dirs.h"
#include "common/store/standing.h"
#include "supervisor/datadir/datadir.h"

#define LOCK_PATH DATADIR_RUN "/rebuild.lock"

enum db_err rebuild_lock_take(int *fd, struct errmsg *em)
{
	enum db_err err;

	*fd = open(LOCK_PATH, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (*fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", LOCK_PATH);
	if (flock(*fd, LOCK_EX | LOCK_NB) == 0)
		return DB_OK;
	if (errno == EWOULDBLOCK)
		err = errmsg_set(em, DB_BUSY, "another rebuild is under way: wait until it has ended");
	else
		err = errmsg_errno(em, errno, "cannot lock \"%s\"", LOCK_PATH);
	close(*fd);
	*fd = -1;
	return err;
}

/* The lock comes first, because an interrupted command has left its mark by the time that it releases the lock. */
enum db_err rebuild_lock_check(unsigned number, struct errmsg *em)
{
	enum standing standing;
	int fd;
	enum db_err err = rebuild_lock_take(&fd, em);

	if (err != DB_OK)
		return err;
	close(fd);
	err = standing_read(dirs_path("node%u", number).text, &standing, em);
	if (err == DB_OK && !standing_counts(standing))
		return errmsg_set(em, DB_UNAVAILABLE, "node%u is being rebuilt: wait until it is up", number);
	return err;
}
