/* restart_lock.c - see restart_lock.h. */
#include "supervisor/datadir/restart_lock.h"

#include "common/file/lock.h"
#include "supervisor/datadir/datadir.h"

enum db_err restart_lock_take(int *fd, struct errmsg *em)
{
	return file_lock(fd, DATADIR_RUN, O_RDONLY | O_DIRECTORY, LOCK_SH, em);
}

bool restart_lock_is_held(void)
{
	return file_is_locked(DATADIR_RUN, LOCK_EX);
}
