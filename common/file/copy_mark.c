/* copy_mark.c - see copy_mark.h. */
#include "common/file/copy_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file/dirs.h"
#include "common/file/write_all.h"

#define TEXT_MAX      64
#define NO_BIRTH_TIME " 0.000000000\n"

/* The device number is left out, because it can change with each mount. Not all file systems have a birth time. */
static bool describe(char text[TEXT_MAX], int fd)
{
	struct statx st;

	if (statx(fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st) != 0)
		return false;
	if ((st.stx_mask & STATX_BTIME) == 0)
		st.stx_btime = (struct statx_timestamp){0};
	snprintf(text, TEXT_MAX, "%llu %lld.%09u\n", (unsigned long long)st.stx_ino, (long long)st.stx_btime.tv_sec,
		 st.stx_btime.tv_nsec);
	return true;
}

/* A new kernel or another mount can add or hide the birth time of the same file, so it counts only if both have one. */
static bool is_same_file(const char *actual, const char *recorded)
{
	if (strstr(actual, NO_BIRTH_TIME) != NULL || strstr(recorded, NO_BIRTH_TIME) != NULL)
		return strncmp(actual, recorded, strcspn(actual, " ") + 1) == 0;
	return strcmp(actual, recorded) == 0;
}

enum db_err copy_mark_check(const char *dir, struct errmsg *em)
{
	const struct dirs_path path = dirs_path("%s/" COPY_MARK_PATH, dir);
	const int fd = open(path.text, O_RDONLY | O_CLOEXEC);
	char actual[TEXT_MAX], recorded[TEXT_MAX] = "";
	enum db_err err = DB_OK;

	if (fd < 0)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot open \"%s\"", path.text);
	if (!describe(actual, fd) || read(fd, recorded, sizeof(recorded) - 1) < 0)
		err = errmsg_errno(em, errno, "cannot read \"%s\"", path.text);
	else if (!is_same_file(actual, recorded))
		err = errmsg_set(em, DB_DIVERGED, COPY_MARK_TEXT);
	close(fd);
	return err;
}

/* textfile_write() cannot do this, because the content depends on the temporary file. */
enum db_err copy_mark_create(struct errmsg *em)
{
	const struct dirs_path temporary = dirs_path(COPY_MARK_PATH ".new.%d", (int)getpid());
	char text[TEXT_MAX];
	enum db_err err = DB_OK;
	int fd;

	if (access(COPY_MARK_PATH, F_OK) == 0)
		return DB_OK;
	fd = open(temporary.text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
	if (fd < 0 || !describe(text, fd) || !write_all(fd, text, strlen(text)) || fsync(fd) != 0 ||
	    (link(temporary.text, COPY_MARK_PATH) != 0 && errno != EEXIST))
		err = errmsg_errno(em, errno, "cannot create \"" COPY_MARK_PATH "\"");
	if (fd >= 0)
		close(fd);
	unlink(temporary.text);
	return err == DB_OK ? dirs_sync(".", em) : err;
}
