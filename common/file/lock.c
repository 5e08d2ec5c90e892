/* lock.c - see lock.h. */
#include "common/file/lock.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

enum db_err file_lock(int *fd, const char *path, int flags, int operation, struct errmsg *em)
{
	struct stat locked, named;
	enum db_err err;

	if ((*fd = open(path, flags | O_CLOEXEC, 0600)) < 0)
		return errmsg_errno(em, errno, "cannot %s \"%s\"", (flags & O_CREAT) != 0 ? "create" : "open", path);
	if (TEMP_FAILURE_RETRY(flock(*fd, operation)) != 0)
		err = errno == EWOULDBLOCK ? errmsg_set(em, DB_BUSY, "\"%s\" is in use", path)
					   : errmsg_errno(em, errno, "cannot lock \"%s\"", path);
	else if (fstat(*fd, &locked) != 0 ||
		 fstatat(AT_FDCWD, path, &named, (flags & O_NOFOLLOW) != 0 ? AT_SYMLINK_NOFOLLOW : 0) != 0 ||
		 locked.st_dev != named.st_dev || locked.st_ino != named.st_ino)
		err = errmsg_set(em, DB_BUSY, "\"%s\" was removed or replaced", path);
	else
		return DB_OK;
	close(*fd);
	*fd = -1;
	return err;
}

bool file_is_locked(const char *path, int operation)
{
	int fd;
	const enum db_err err = file_lock(&fd, path, O_RDONLY | O_NONBLOCK, operation | LOCK_NB, NULL);

	if (err == DB_OK)
		close(fd);
	return err == DB_BUSY;
}
