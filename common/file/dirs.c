/* dirs.c - see dirs.h. */
#include "common/file/dirs.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file/write_all.h"

#define OPEN_DIRS_MAX 16
#define OUTGOING      "%s.outgoing"

struct dirs_path dirs_path(const char *fmt, ...)
{
	struct dirs_path path;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(path.text, sizeof(path.text), fmt, ap);
	va_end(ap);
	return path;
}

const char *dirs_temporary(void)
{
	const char *dir = getenv("TMPDIR");

	if (dir != NULL && dir[0] != '\0')
		return dir;
	return access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp"; /* /tmp is often in memory */
}

static int remove_entry(const char *path, const struct stat *, int, struct FTW *)
{
	return remove(path);
}

enum db_err dirs_remove(const char *path, struct errmsg *em)
{
	if (nftw(path, remove_entry, OPEN_DIRS_MAX, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT)
		return errmsg_errno(em, errno, "cannot remove \"%s\"", path);
	return DB_OK;
}

bool dirs_next(DIR *dir, const char **name)
{
	if (dir == NULL)
		return false;
	for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
		*name = entry->d_name;
		if (strcmp(*name, ".") != 0 && strcmp(*name, "..") != 0)
			return true;
	}
	closedir(dir);
	return false;
}

enum db_err dirs_clear(const char *path, const char *except, struct errmsg *em)
{
	DIR *dir = opendir(path);
	enum db_err err = DB_OK;

	if (dir == NULL)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot read \"%s\"", path);
	for (const char *name; dirs_next(dir, &name);)
		if (err == DB_OK && strcmp(name, except) != 0)
			err = dirs_remove(dirs_path("%s/%s", path, name).text, em);
	return err;
}

bool dirs_has_files(const char *path)
{
	const char *name;
	bool found = false;

	for (DIR *dir = opendir(path); dirs_next(dir, &name);)
		found |= name[0] != '.';
	return found;
}

enum db_err dirs_sync(const char *path, struct errmsg *em)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	enum db_err err = DB_OK;

	if (fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", path);
	if (fsync(fd) != 0)
		err = errmsg_errno(em, errno, "cannot sync \"%s\"", path);
	close(fd);
	return err;
}

enum db_err dirs_sync_parent(const char *path, struct errmsg *em)
{
	struct dirs_path copy = dirs_path("%s", path);

	return dirs_sync(dirname(copy.text), em);
}

static enum db_err copy_bytes(int in, int out, const char *name, struct errmsg *em)
{
	char bytes[16384];
	ssize_t got;

	while ((got = read(in, bytes, sizeof(bytes))) > 0)
		if (!write_all(out, bytes, (size_t)got))
			return errmsg_errno(em, errno, "cannot copy \"%s\"", name);
	if (got < 0)
		return errmsg_errno(em, errno, "cannot read \"%s\"", name);
	if (fsync(out) != 0)
		return errmsg_errno(em, errno, "cannot sync the copy of \"%s\"", name);
	return DB_OK;
}

enum db_err dirs_copy_file(const char *from, const char *to, const char *name, struct errmsg *em)
{
	const struct dirs_path source = dirs_path("%s/%s", from, name), target = dirs_path("%s/%s", to, name);
	int in = open(source.text, O_RDONLY | O_CLOEXEC), out;
	enum db_err err;

	if (in < 0)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot open \"%s\"", source.text);
	out = open(target.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	err = out < 0 ? errmsg_errno(em, errno, "cannot create \"%s\"", target.text)
		      : copy_bytes(in, out, source.text, em);
	close(in);
	if (out >= 0)
		close(out);
	return err;
}

static enum db_err move(const char *from, const char *to, struct errmsg *em)
{
	if (rename(from, to) != 0)
		return errmsg_errno(em, errno, "cannot rename \"%s\" to \"%s\"", from, to);
	return dirs_sync_parent(to, em);
}

/* Each step is durable before the next, so that dirs_finish_exchange() can tell from the names how far it went. */
static enum db_err exchange_by_steps(const char *fresh, const char *dir, struct errmsg *em)
{
	const struct dirs_path outgoing = dirs_path(OUTGOING, fresh);
	enum db_err err = dirs_remove(outgoing.text, em);

	if (err == DB_OK)
		err = move(dir, outgoing.text, em);
	if (err != DB_OK)
		return err == DB_NOTFOUND ? move(fresh, dir, em) : err;
	err = move(fresh, dir, em);
	if (err == DB_OK)
		return move(outgoing.text, fresh, em);
	if (rename(outgoing.text, dir) != 0) /* at the next start */
		errmsg_context(em, "\"%s\" is \"%s\" for now", dir, outgoing.text);
	return err;
}

enum db_err dirs_exchange(const char *fresh, const char *dir, struct errmsg *em)
{
	if (renameat2(AT_FDCWD, fresh, AT_FDCWD, dir, RENAME_EXCHANGE) == 0)
		return dirs_sync_parent(dir, em);
	if (errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP)
		return exchange_by_steps(fresh, dir, em);
	if (errno != ENOENT || rename(fresh, dir) != 0)
		return errmsg_errno(em, errno, "cannot put \"%s\" in the place of \"%s\"", fresh, dir);
	return dirs_sync_parent(dir, em);
}

enum db_err dirs_finish_exchange(const char *fresh, const char *dir, struct errmsg *em)
{
	const struct dirs_path outgoing = dirs_path(OUTGOING, fresh);

	if (access(outgoing.text, F_OK) != 0)
		return DB_OK;
	if (access(dir, F_OK) != 0)
		return move(outgoing.text, dir, em);
	if (access(fresh, F_OK) != 0)
		return move(outgoing.text, fresh, em);
	return dirs_remove(outgoing.text, em); /* another attempt has begun since */
}

enum db_err dirs_create(const char *path, struct errmsg *em)
{
	if (mkdir(path, 0700) == 0)
		return dirs_sync_parent(path, em);
	return errno == EEXIST ? DB_OK : errmsg_errno(em, errno, "cannot create \"%s\"", path);
}
