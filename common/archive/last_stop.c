/* last_stop.c - see last_stop.h. */
#include "common/archive/last_stop.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/file/dirs.h"
#include "common/file/owner.h"
#include "common/file/textfile.h"

#define STOPPING_PATH "run/stopping"      /* the master's last commit; the nodes lock it */
#define LAST_PATH     "run/stopping.last" /* replicas archive too, until a master has finished or a node has failed */
#define FAILED_PATH   "run/unarchived"    /* the LSN and the message, if the disk had room for them */
#define UNATTENDED    "no node of this host has archived the last ones"

static enum db_err create(const char *path, const char *text, struct errmsg *em)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	const bool is_written = fd >= 0 && owner_give(fd, ".") && dprintf(fd, "%s", text) >= 0;
	const enum db_err err = is_written ? DB_OK : errmsg_errno(em, errno, "cannot write \"%s\"", path);

	if (fd >= 0)
		close(fd);
	return err;
}

enum db_err last_stop_begin(bool is_last, uint64_t committed_lsn, struct errmsg *em)
{
	enum db_err err = last_stop_forget(em);
	char text[24] = "";

	if (committed_lsn != 0)
		snprintf(text, sizeof(text), "%" PRIu64, committed_lsn);
	if (err == DB_OK && is_last)
		err = create(LAST_PATH, "", em);
	if (err == DB_OK && is_last && committed_lsn != 0)
		err = last_stop_fail(committed_lsn, UNATTENDED, em);
	/* A full disk has room for empty files, and the nodes must take their turns then too. */
	return create(STOPPING_PATH, text, em) == DB_OK ? err : em->err;
}

enum db_err last_stop_forget(struct errmsg *em)
{
	const enum db_err err = dirs_remove(STOPPING_PATH, em);

	return err == DB_OK ? last_stop_end_turn(true, true, em) : err;
}

enum db_err last_stop_result(uint64_t *lsn, struct errmsg *em)
{
	char text[ERRMSG_TEXT_MAX], *why;
	uint64_t last_lsn;

	if (access(FAILED_PATH, F_OK) != 0)
		return DB_OK;
	textfile_read_start(text, sizeof(text), FAILED_PATH);
	last_lsn = strtoull(text, &why, 10);
	if (lsn != NULL)
		*lsn = last_lsn;
	return errmsg_set(em, DB_GAP, "a restore would lose writes, so keep the data directory:%s",
			  why[0] != '\0' ? why : " the last ones are not archived");
}

bool last_stop_is_unattended(void)
{
	char text[ERRMSG_TEXT_MAX];

	return textfile_read_start(text, sizeof(text), FAILED_PATH) > 0 && strstr(text, UNATTENDED) != NULL;
}

bool last_stop_has_begun(void)
{
	return access(STOPPING_PATH, F_OK) == 0;
}

uint64_t last_stop_committed_lsn(void)
{
	char text[24];

	return textfile_read_start(text, sizeof(text), STOPPING_PATH) > 0 ? strtoull(text, NULL, 10) : 0;
}

bool last_stop_await_turn(bool is_master, int *fd)
{
	*fd = open(STOPPING_PATH, O_RDONLY | O_CLOEXEC);
	if (*fd < 0)
		return false;
	while (flock(*fd, LOCK_EX) != 0 && errno == EINTR)
		continue;
	if (is_master || access(LAST_PATH, F_OK) == 0)
		return true;
	close(*fd);
	return false;
}

enum db_err last_stop_fail(uint64_t lsn, const char *why, struct errmsg *em)
{
	char text[ERRMSG_TEXT_MAX];

	snprintf(text, sizeof(text), "%" PRIu64 " %s", lsn, why);
	return create(FAILED_PATH, text, em);
}

enum db_err last_stop_end_turn(bool is_master, bool has_succeeded, struct errmsg *em)
{
	const enum db_err err = is_master || !has_succeeded ? dirs_remove(LAST_PATH, em) : DB_OK;

	return err == DB_OK && has_succeeded ? dirs_remove(FAILED_PATH, em) : err;
}
