/* rebuild_lock.c - see rebuild_lock.h. */
#include "supervisor/datadir/rebuild_lock.h"

#include <unistd.h>

#include "common/file/dirs.h"
#include "common/file/lock.h"
#include "common/store/standing.h"
#include "supervisor/datadir/datadir.h"

#define LOCK_PATH DATADIR_RUN "/rebuild.lock"

enum db_err rebuild_lock_take(int *fd, struct errmsg *em)
{
	const enum db_err err = file_lock(fd, LOCK_PATH, O_RDWR | O_CREAT, LOCK_EX | LOCK_NB, em);

	return err == DB_BUSY ? errmsg_set(em, err, "another rebuild is under way: wait until it has ended") : err;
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
