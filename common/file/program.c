/* program.c - see program.h. */
#include "common/file/program.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool program_exists(const char *path)
{
	struct stat st;

	errno = EACCES;
	return stat(path, &st) == 0 && S_ISREG(st.st_mode) && access(path, X_OK) == 0;
}

static bool find_in(char out[PATH_MAX], const char *dir, size_t dir_len, const char *name)
{
	int n = snprintf(out, PATH_MAX, "%.*s/%s", (int)dir_len, dir, name);

	return n > 0 && n < PATH_MAX && program_exists(out);
}

enum db_err program_find(char out[PATH_MAX], const char *name, struct errmsg *em)
{
	char self[PATH_MAX];
	const char *path = getenv("PATH");
	const char *slash;
	ssize_t len;

	len = readlink("/proc/self/exe", self, sizeof(self) - 1);
	self[len > 0 ? len : 0] = '\0';
	slash = strrchr(self, '/');
	if (slash != NULL && find_in(out, self, (size_t)(slash - self), name))
		return DB_OK;
	while (path != NULL && *path != '\0') {
		size_t dir_len = strcspn(path, ":");

		if (dir_len > 0 && find_in(out, path, dir_len, name))
			return DB_OK;
		path += dir_len + (path[dir_len] == ':');
	}
	out[0] = '\0';
	return errmsg_set(em, DB_NOTFOUND, "program \"%s\" is neither beside \"%s\" nor in PATH", name, self);
}

bool program_is_on_path(const char *name)
{
	const char *dirs = getenv("PATH");
	char path[PATH_MAX];

	for (dirs = dirs != NULL ? dirs : "/bin:/usr/bin"; *dirs != '\0'; dirs += *dirs == ':') {
		int len = (int)strcspn(dirs, ":");

		snprintf(path, sizeof(path), "%.*s%s%s", len, dirs, len > 0 ? "/" : "", name);
		if (program_exists(path))
			return true;
		dirs += len;
	}
	return false;
}
