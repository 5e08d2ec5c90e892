/* owner.c - see owner.h. */
#include "common/file/owner.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

bool owner_give(int fd, const char *dir)
{
	struct stat file, place;

	if (geteuid() != 0)
		return true;
	if (fstat(fd, &file) != 0 || stat(dir, &place) != 0)
		return false;
	return file.st_uid == place.st_uid || fchown(fd, place.st_uid, place.st_gid) == 0;
}

/* out->st_uid is 0 if there is nothing to do: the directory is root's, or the process is not. */
static enum db_err find(struct stat *out, const char *ran_file, struct errmsg *em)
{
	*out = (struct stat){0};
	if (geteuid() != 0 || lstat(ran_file, out) == 0 || stat(".", out) == 0)
		return DB_OK;
	return errmsg_errno(em, errno, "cannot see whom the data directory belongs to");
}

enum db_err owner_act(const char *ran_file, struct errmsg *em)
{
	struct stat owner;

	if (find(&owner, ran_file, em) != DB_OK)
		return em->err;
	if (owner.st_uid == 0 || (setegid(owner.st_gid) == 0 && seteuid(owner.st_uid) == 0))
		return DB_OK;
	return errmsg_errno(em, errno, "cannot act as user %u, whom the data directory belongs to",
			    (unsigned)owner.st_uid);
}

void owner_return(void)
{
	/* The real ids are still root's: this cannot fail, and going on as somebody else would be wrong. */
	if (getuid() == 0 && geteuid() != 0 && (seteuid(0) != 0 || setegid(getgid()) != 0))
		abort();
}

enum db_err owner_become(const char *ran_file, struct errmsg *em)
{
	const struct passwd *user;
	struct stat owner;
	int rc;

	owner_return();
	if (find(&owner, ran_file, em) != DB_OK)
		return em->err;
	if (owner.st_uid == 0)
		return DB_OK;
	user = getpwuid(owner.st_uid);
	rc = user != NULL ? initgroups(user->pw_name, owner.st_gid) : setgroups(0, NULL);
	if (rc != 0 || setresgid(owner.st_gid, owner.st_gid, owner.st_gid) != 0 ||
	    setresuid(owner.st_uid, owner.st_uid, owner.st_uid) != 0 ||
	    prctl(PR_SET_DUMPABLE, 1) != 0) /* that user may look at what it runs in /proc */
		return errmsg_errno(em, errno, "cannot become user %u, whom the data directory belongs to",
				    (unsigned)owner.st_uid);
	return DB_OK;
}
