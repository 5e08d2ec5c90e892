/* readable.c - see readable.h. */
#include "node/health/readable.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/file/dirs.h"
#include "common/file/textfile.h"

#define MARK_PATH   "%s.unreadable"
#define CHUNK_BYTES ((size_t)256 << 10)

bool readable_is_doubted(const char *dir, char *why)
{
	const struct dirs_path path = dirs_path(MARK_PATH, dir);

	return textfile_read_start(why, ERRMSG_TEXT_MAX, path.text) > 0 || access(path.text, R_OK) == 0;
}

/* What a disk or a file system says of bytes that it has lost. */
static bool is_damage(int error)
{
	return error == EIO || error == EBADMSG || error == EUCLEAN;
}

static enum db_err read_whole(const char *path, uint8_t *chunk, struct errmsg *em)
{
	enum db_err err = DB_OK;
	off_t at = 0;
	ssize_t n;
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return DB_OK; /* that says nothing about its content; whoever opens it for use will say why it cannot */
	while ((n = TEMP_FAILURE_RETRY(pread(fd, chunk, CHUNK_BYTES, at))) > 0)
		at += n;
	if (n < 0 && is_damage(errno))
		err = errmsg_errno(em, errno, "cannot read \"%s\" from byte %lld on", path, (long long)at);
	close(fd);
	return err;
}

enum db_err readable_check(const char *dir, struct errmsg *em)
{
	uint8_t *chunk = malloc(CHUNK_BYTES);
	const char *name;
	enum db_err err;

	if (chunk == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	err = read_whole(dirs_path("%s/main.db", dir).text, chunk, em);
	for (DIR *log = opendir(dirs_path("%s/wal", dir).text); dirs_next(log, &name);)
		if (err == DB_OK && name[0] != '.')
			err = read_whole(dirs_path("%s/wal/%s", dir, name).text, chunk, em);
	free(chunk);
	return err;
}

enum db_err readable_settle(const char *dir, struct errmsg *em)
{
	const struct dirs_path path = dirs_path(MARK_PATH, dir);

	if (unlink(path.text) != 0)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot remove \"%s\"", path.text);
	return dirs_sync_parent(path.text, em);
}
