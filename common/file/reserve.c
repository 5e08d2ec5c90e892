/* reserve.c - see reserve.h. */
#include "common/file/reserve.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/file/space.h"
#include "common/file/write_all.h"

#define FOLDER_FORMAT "%s/" RESERVE_FOLDER
#define FILE_FORMAT   FOLDER_FORMAT "/%u"
#define FILES         16u
#define FILE_BYTES    (256 << 10) /* two records of ZFS */
#define AMPLE_BYTES   ((uint64_t)4 * FILES * FILE_BYTES)

#define TYPE_BTRFS    0x9123683eu
#define TYPE_ZFS      0x2fc12fc1u
#define TYPE_BCACHEFS 0xca451a4eu

static bool is_copy_on_write(uint32_t type)
{
	return type == TYPE_BTRFS || type == TYPE_ZFS || type == TYPE_BCACHEFS;
}

/* The bytes are random, because the file system may compress or deduplicate them. */
static bool write_random(int fd)
{
	uint8_t block[16 << 10];

	for (size_t done = 0; done < FILE_BYTES; done += sizeof(block))
		if (getrandom(block, sizeof(block), 0) < 0 || !write_all(fd, block, sizeof(block)))
			return false;
	return true;
}

static enum db_err fill_file(const char *path, struct errmsg *em)
{
	enum db_err err = DB_OK;
	struct stat st;
	int fd;

	if (stat(path, &st) == 0 && st.st_size == FILE_BYTES)
		return DB_OK;
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return errmsg_errno(em, errno, "cannot create \"%s\"", path);
	if (!write_random(fd))
		err = errmsg_errno(em, errno, "cannot write \"%s\"", path);
	close(fd);
	return err;
}

enum db_err reserve_fill(const char *dir, struct errmsg *em)
{
	const struct dirs_path folder = dirs_path(FOLDER_FORMAT, dir);
	enum db_err err = DB_OK;
	struct statfs fs;

	if (statfs(dir, &fs) != 0)
		return errmsg_errno(em, errno, "cannot tell the file system of \"%s\"", dir);
	if (!is_copy_on_write((uint32_t)fs.f_type) || space_free_bytes(dir) < AMPLE_BYTES)
		return DB_OK;
	if (access(folder.text, F_OK) != 0)
		err = dirs_create(folder.text, em);
	for (unsigned i = 0; i < FILES && err == DB_OK; i++)
		err = fill_file(dirs_path(FILE_FORMAT, dir, i).text, em);
	return err;
}

/* The blocks of a deleted file become free when the file system commits its transaction. */
static void commit_deletion(int dir_fd, const char *dir)
{
	const int fd = openat(dir_fd, dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0 || syncfs(fd) != 0)
		log_warn("the disk is full, and the space of a reserve file may not be free yet");
	if (fd >= 0)
		close(fd);
}

bool reserve_release(int dir_fd, const char *dir)
{
	const int failure = errno;
	bool is_released = false;

	if (!space_is_lacking(failure))
		return false;
	for (unsigned i = 0; i < FILES && !is_released; i++)
		is_released = unlinkat(dir_fd, dirs_path(FILE_FORMAT, dir, i).text, 0) == 0;
	if (is_released)
		commit_deletion(dir_fd, dir);
	errno = failure;
	return is_released;
}
