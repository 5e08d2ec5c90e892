/* spill.c - see spill.h. */
#include "common/file/spill.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/file/space.h"

enum db_err spill_open_unlinked(const char *dir, int *fd, struct errmsg *em)
{
	char path[4096];

	*fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	if (*fd >= 0)
		return DB_OK;
	if (errno != EOPNOTSUPP && errno != EISDIR && errno != EINVAL)
		return errmsg_errno(em, errno, "cannot create a scratch file in \"%s\"", dir);
	/* The file system knows no O_TMPFILE. */
	snprintf(path, sizeof(path), "%s/scratch-XXXXXX", dir);
	*fd = mkostemp(path, O_CLOEXEC);
	if (*fd < 0)
		return errmsg_errno(em, errno, "cannot create \"%s\"", path);
	if (unlink(path) != 0) {
		enum db_err err = errmsg_errno(em, errno, "cannot unlink \"%s\"", path);

		close(*fd);
		*fd = -1;
		return err;
	}
	return DB_OK;
}

enum db_err spill_open(struct spill *s, const char *dir, size_t size, struct errmsg *em)
{
	enum db_err err;
	void *at;
	int fd, rc;

	*s = (struct spill){0};
	err = spill_open_unlinked(dir, &fd, em);
	if (err != DB_OK)
		return err;
	rc = space_allocate(dir, fd, 0, size); /* a full disk shows here and not as SIGBUS later */
	if (rc != 0)
		err = errmsg_errno(em, rc, "cannot allocate %zu bytes of scratch space in \"%s\"", size, dir);
	else if ((at = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
		err = errmsg_errno(em, errno, "cannot map a scratch file");
	else
		*s = (struct spill){at, size};
	close(fd);
	return err;
}

void spill_close(struct spill *s)
{
	if (s->data != NULL)
		munmap(s->data, s->size);
	*s = (struct spill){0};
}
