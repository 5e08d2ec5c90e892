/* file.c - see file.h. */
#include "common/wal/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file/reserve.h"

#define BATCH_PIECES 256u /* iovecs of one pwritev(); well below IOV_MAX */
/* The kernel keeps what one call writes together, and counts all of it as written when a later call changes a byte of
 * it: a record of some hundred bytes must not pass for one of 256 KiB. */
#define ZERO_CHUNK ((size_t)8 << 10)

/* Asks the tests' hook; 0 outside of tests. The result is in errno, too. */
static int fault(const struct wal_dir *d, enum wal_op op, const char *name, size_t *len)
{
	errno = d->faults.before == NULL ? 0 : d->faults.before(d->faults.ctx, op, name, len);
	return errno;
}

enum db_err wal_dir_open(struct wal_dir *d, const char *path, const struct wal_faults *faults, struct errmsg *em)
{
	memset(d, 0, sizeof(*d));
	d->uses_reserve = true;
	if (faults != NULL)
		d->faults = *faults;
	d->fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (d->fd < 0)
		return errmsg_errno(em, errno, "cannot open directory \"%s\"", path);
	return DB_OK;
}

void wal_dir_close(struct wal_dir *d)
{
	if (d->fd >= 0)
		close(d->fd);
	d->fd = -1;
}

enum db_err wal_file_create(const struct wal_dir *d, const char *name, int *fd, struct errmsg *em)
{
	*fd = fault(d, WAL_OP_CREATE, name, NULL) != 0
		  ? -1
		  : openat(d->fd, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	return *fd < 0 ? errmsg_errno(em, errno, "cannot create \"%s\"", name) : DB_OK;
}

/* Writes one batch, in as many calls as the kernel wants. Consumes batch. */
static int write_batch(const struct wal_dir *d, int fd, const char *name, uint64_t *offset, struct iovec *batch,
		       size_t count)
{
	size_t len = 0, i, allowed;
	ssize_t n;
	int injected, slot;

	for (i = 0; i < count; i++)
		len += batch[i].iov_len;
	allowed = len;
	injected = fault(d, WAL_OP_WRITE, name, &allowed);
	if (injected != 0) { /* a torn write: so many bytes, then the error */
		for (i = 0; i < count && allowed > 0; allowed -= batch[i++].iov_len)
			batch[i].iov_len = MIN(batch[i].iov_len, allowed);
		if (i > 0 && pwritev(fd, batch, (int)i, (off_t)*offset) < 0)
			return errno;
		return injected;
	}
	for (i = 0; i < count;) {
		slot = disk_pulse_begin(d->pulse);
		n = pwritev(fd, batch + i, (int)(count - i), (off_t)*offset);
		disk_pulse_end(d->pulse, slot, false);
		if (n < 0 && (errno == EINTR || (d->uses_reserve && reserve_release(d->fd, ".."))))
			continue;
		if (n < 0)
			return errno;
		if (n == 0 && len > 0)
			return EIO; /* POSIX leaves it open; it must not become an endless loop */
		*offset += (uint64_t)n;
		len -= (size_t)n;
		for (; i < count && (size_t)n >= batch[i].iov_len; i++)
			n -= (ssize_t)batch[i].iov_len;
		if (i < count) {
			batch[i].iov_base = (uint8_t *)batch[i].iov_base + n;
			batch[i].iov_len -= (size_t)n;
		}
	}
	return 0;
}

enum db_err wal_file_writev(const struct wal_dir *d, int fd, const char *name, uint64_t offset,
			    const struct iovec *pieces, size_t piece_count, struct errmsg *em)
{
	struct iovec batch[BATCH_PIECES];
	size_t i, count;
	int error;

	for (i = 0; i < piece_count; i += count) {
		count = piece_count - i < BATCH_PIECES ? piece_count - i : BATCH_PIECES;
		memcpy(batch, pieces + i, count * sizeof(*batch));
		error = write_batch(d, fd, name, &offset, batch, count);
		if (error != 0)
			return errmsg_errno(em, error, "cannot write \"%s\"", name);
	}
	return DB_OK;
}

enum db_err wal_file_write(const struct wal_dir *d, int fd, const char *name, uint64_t offset, const void *bytes,
			   size_t len, struct errmsg *em)
{
	struct iovec piece = {.iov_base = (void *)(uintptr_t)bytes, .iov_len = len}; /* iovec knows no const */

	return wal_file_writev(d, fd, name, offset, &piece, 1, em);
}

/* Waits until the disk has taken the portion that ends at `end`. That does not make it durable. */
static enum db_err write_portion(const struct wal_dir *d, int fd, const char *name, uint64_t end, struct errmsg *em)
{
	int slot = disk_pulse_begin(d->pulse);
	int failed = 0;

	if (sync_file_range(fd, (off_t)(end - WAL_PORTION_BYTES), WAL_PORTION_BYTES,
			    SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) != 0)
		failed = errno;
	disk_pulse_end(d->pulse, slot, false);
	return failed == 0 ? DB_OK : errmsg_errno(em, failed, "cannot write \"%s\"", name);
}

enum db_err wal_file_zero(const struct wal_dir *d, int fd, const char *name, uint64_t offset, uint64_t len,
			  struct errmsg *em)
{
	static const uint8_t zeros[ZERO_CHUNK];
	enum db_err err = DB_OK;
	size_t n;

	for (; len > 0 && err == DB_OK; offset += n, len -= n) {
		n = len < sizeof(zeros) ? (size_t)len : sizeof(zeros);
		err = wal_file_write(d, fd, name, offset, zeros, n, em);
		if (err == DB_OK && n < len && (offset + n) % WAL_PORTION_BYTES == 0)
			err = write_portion(d, fd, name, offset + n, em);
	}
	return err;
}

void wal_file_start_writeback(const struct wal_dir *d, int fd, uint64_t offset, uint64_t len)
{
	const uint64_t from = offset - offset % WAL_PORTION_BYTES;
	const uint64_t to = offset + len - (offset + len) % WAL_PORTION_BYTES;
	int slot;

	if (to == from)
		return;
	slot = disk_pulse_begin(d->pulse);
	(void)sync_file_range(fd, (off_t)from, (off_t)(to - from), SYNC_FILE_RANGE_WRITE);
	disk_pulse_end(d->pulse, slot, false);
}

bool wal_file_allocate(const struct wal_dir *d, int fd, uint64_t len)
{
	const int slot = disk_pulse_begin(d->pulse);
	const int failed = posix_fallocate(fd, 0, (off_t)len);
	struct stat st;

	disk_pulse_end(d->pulse, slot, false);
	/* Some file systems, such as ZFS, only set the size. */
	return failed == 0 && fstat(fd, &st) == 0 && (uint64_t)st.st_blocks * S_BLKSIZE >= len;
}

enum db_err wal_file_load(const struct wal_dir *d, int fd, const char *name, size_t len, struct errmsg *em)
{
	uint8_t bytes[32 << 10];
	int failed = fault(d, WAL_OP_READ, name, NULL);
	ssize_t n = 1;
	size_t at;

	for (at = 0; at < len && n > 0 && failed == 0; at += (size_t)n)
		if ((n = pread(fd, bytes, sizeof(bytes), (off_t)at)) < 0)
			failed = errno;
	return failed == 0 ? DB_OK : errmsg_errno(em, failed, "cannot read the log segment \"%s\"", name);
}

enum db_err wal_file_sync(const struct wal_dir *d, int fd, const char *name, struct errmsg *em)
{
	int failed = fault(d, WAL_OP_SYNC, name, NULL);
	int slot = disk_pulse_begin(d->pulse);

	if (failed == 0 && fdatasync(fd) != 0)
		failed = errno;
	disk_pulse_end(d->pulse, slot, failed == 0);
	return failed == 0 ? DB_OK : errmsg_errno(em, failed, "cannot sync \"%s\"", name);
}

enum db_err wal_file_rename(const struct wal_dir *d, const char *from, const char *to, struct errmsg *em)
{
	if (fault(d, WAL_OP_RENAME, to, NULL) != 0 || renameat(d->fd, from, d->fd, to) != 0)
		return errmsg_errno(em, errno, "cannot rename \"%s\" to \"%s\"", from, to);
	return DB_OK;
}

enum db_err wal_file_unlink(const struct wal_dir *d, const char *name, struct errmsg *em)
{
	if (fault(d, WAL_OP_UNLINK, name, NULL) != 0 || (unlinkat(d->fd, name, 0) != 0 && errno != ENOENT))
		return errmsg_errno(em, errno, "cannot remove \"%s\"", name);
	return DB_OK;
}

enum db_err wal_dir_sync(const struct wal_dir *d, struct errmsg *em)
{
	int failed = fault(d, WAL_OP_SYNC_DIR, ".", NULL);
	int slot = disk_pulse_begin(d->pulse);

	if (failed == 0 && fsync(d->fd) != 0)
		failed = errno;
	disk_pulse_end(d->pulse, slot, failed == 0);
	return failed == 0 ? DB_OK : errmsg_errno(em, failed, "cannot sync the log's directory");
}
