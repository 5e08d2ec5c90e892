/*
 * base_file.c - see base_file.h.
 *
 * A page of the mapping that the disk fails to deliver raises SIGBUS. That is a damaged page while it is being verified
 * (checksum.h), and ends the process at any other time.
 */
#include "common/store/base_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/file/write_all.h"
#include "common/store/checksum.h"

#define MAP_BYTES_MIN ((size_t)1 << 30)
#define WRITE_BATCH   256 /* pages of one pwritev() */
#define AROUND_PAGES  128 /* what the kernel reads around a page that is looked at through a mapping */
/* Reading around costs as much as dozens of misses. The first misses do it, which warms a small file; then few do. */
#define AROUND_FIRST 64
#define AROUND_EVERY 128

struct base_map {
	const uint8_t *addr;
	size_t len;
	struct base_map *older; /* kept for readers until close */
};

static enum db_err map_more(struct base_file *b, uint64_t bytes, struct errmsg *em)
{
	struct base_map *current = atomic_load_explicit(&b->map, memory_order_relaxed), *map;
	size_t len = MAP_BYTES_MIN;
	void *addr;

	if (current != NULL && current->len >= bytes)
		return DB_OK;
	while (len < 2 * bytes)
		len *= 2;
	map = malloc(sizeof(*map));
	if (map == NULL)
		return errmsg_set(em, DB_NOMEM, "cannot map \"%s\"", b->path);
	addr = mmap(NULL, len, PROT_READ, MAP_SHARED | MAP_NORESERVE, b->fd, 0);
	if (addr == MAP_FAILED) {
		free(map);
		return errmsg_errno(em, errno, "cannot map %zu bytes of \"%s\"", len, b->path);
	}
	map->addr = addr;
	map->len = len;
	map->older = current;
	atomic_store_explicit(&b->map, map, memory_order_release);
	return DB_OK;
}

enum db_err base_file_open(struct base_file *b, const char *path, struct errmsg *em)
{
	enum db_err err;

	memset(b, 0, sizeof(*b));
	b->fd = b->read_fd = -1;
	b->path = strdup(path);
	if (b->path == NULL)
		return errmsg_set(em, DB_NOMEM, "cannot open \"%s\"", path);
	b->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (b->fd >= 0 && flock(b->fd, LOCK_EX | LOCK_NB) != 0)
		err = errno == EWOULDBLOCK ? errmsg_set(em, DB_BUSY, "\"%s\" is in use by another process", path)
					   : errmsg_errno(em, errno, "cannot lock \"%s\"", path);
	else if (b->fd < 0 || (b->read_fd = open(path, O_RDONLY | O_CLOEXEC)) < 0)
		err = errmsg_errno(em, errno, "cannot open \"%s\"", path);
	else
		return DB_OK;
	base_file_close(b);
	return err;
}

void base_file_close(struct base_file *b)
{
	struct base_map *map = atomic_load(&b->map), *older;

	for (; map != NULL; map = older) {
		older = map->older;
		munmap((void *)(uintptr_t)map->addr, map->len);
		free(map);
	}
	atomic_store(&b->map, NULL);
	if (b->fd >= 0 && b->read_fd >= 0)
		close(b->read_fd);
	if (b->fd >= 0)
		close(b->fd);
	b->fd = -1;
	free(b->path);
	b->path = NULL;
}

enum db_err base_file_check(struct base_file *b, uint32_t size_pages, struct errmsg *em)
{
	uint8_t header[100];
	struct stat st;

	if (fstat(b->fd, &st) != 0)
		return errmsg_errno(em, errno, "cannot stat \"%s\"", b->path);
	if ((uint64_t)st.st_size < (uint64_t)size_pages * WAL_PAGE_SIZE)
		return errmsg_set(em, DB_CORRUPT, "\"%s\" has %lld bytes, %u pages were checkpointed to it", b->path,
				  (long long)st.st_size, size_pages);
	if (size_pages == 0)
		return DB_OK;
	if (!read_all_at(b->fd, header, sizeof(header), 0))
		return errmsg_errno(em, errno, "cannot read \"%s\"", b->path);
	if (memcmp(header, "SQLite format 3", 16) != 0)
		return errmsg_set(em, DB_CORRUPT, "\"%s\" is not a SQLite database", b->path);
	if ((header[16] << 8 | header[17]) != WAL_PAGE_SIZE)
		return errmsg_set(em, DB_INVALID, "\"%s\" has pages of %d bytes, only %u are supported", b->path,
				  header[16] << 8 | header[17], WAL_PAGE_SIZE);
	if (header[18] != 1 || header[19] != 1)
		return errmsg_set(em, DB_INVALID, "\"%s\" was set to WAL mode by another program", b->path);
	return DB_OK;
}

enum db_err base_file_attach(struct base_file *b, uint32_t size_pages, struct errmsg *em)
{
	enum db_err err = map_more(b, (uint64_t)size_pages * WAL_PAGE_SIZE, em);

	if (err == DB_OK)
		atomic_store(&b->size_pages, size_pages);
	return err;
}

enum db_err base_file_resize(struct base_file *b, uint32_t size_pages, struct errmsg *em)
{
	uint64_t bytes = (uint64_t)size_pages * WAL_PAGE_SIZE;
	struct stat st;
	enum db_err err;

	err = map_more(b, bytes, em);
	if (err != DB_OK)
		return err;
	if (fstat(b->fd, &st) != 0)
		return errmsg_errno(em, errno, "cannot stat \"%s\"", b->path);
	if (size_pages < atomic_load(&b->size_pages))
		atomic_store(&b->size_pages, size_pages); /* before the pages go */
	if ((uint64_t)st.st_size != bytes && ftruncate(b->fd, (off_t)bytes) != 0)
		return errmsg_errno(em, errno, "cannot resize \"%s\" to %u pages", b->path, size_pages);
	atomic_store(&b->size_pages, size_pages);
	return DB_OK;
}

const uint8_t *base_file_page(struct base_file *b, uint32_t pgno)
{
	struct base_map *map;

	if (pgno > atomic_load(&b->size_pages))
		return checksum_zero_page();
	map = atomic_load_explicit(&b->map, memory_order_acquire);
	return map->addr + (uint64_t)(pgno - 1) * WAL_PAGE_SIZE;
}

static void ask_for(struct base_file *b, uint32_t first_pgno, uint32_t count)
{
	/* Where it cannot be done, looking at the pages reads them. */
	(void)posix_fadvise(b->read_fd, (off_t)(first_pgno - 1) * WAL_PAGE_SIZE, (off_t)count * WAL_PAGE_SIZE,
			    POSIX_FADV_WILLNEED);
}

/* pgno is not in memory. The page itself comes first: somebody waits for it. */
static void ask_for_missing(struct base_file *b, uint32_t pgno)
{
	uint32_t misses = atomic_fetch_add(&b->misses, 1);

	ask_for(b, pgno, 1);
	if (atomic_load(&b->around_pages) > 0 && (misses < AROUND_FIRST || misses % AROUND_EVERY == 0)) {
		atomic_fetch_sub(&b->around_pages, AROUND_PAGES);
		ask_for(b, pgno - (pgno - 1) % AROUND_PAGES, AROUND_PAGES);
	}
}

/* -1 with EAGAIN: the page is not in memory, and the disk begins to read it. */
static ssize_t read_now(struct base_file *b, uint32_t pgno, uint8_t *out, size_t len)
{
	const struct iovec piece = {.iov_base = out, .iov_len = len};
	ssize_t n = preadv2(b->read_fd, &piece, 1, (off_t)(pgno - 1) * WAL_PAGE_SIZE, RWF_NOWAIT);

	if (n < 0 && errno == EAGAIN) {
		ask_for_missing(b, pgno);
		errno = EAGAIN;
	}
	return n;
}

static bool read_pages(int fd, uint32_t first_pgno, uint32_t count, uint8_t *out)
{
	size_t len = (size_t)count * WAL_PAGE_SIZE;

	return pread(fd, out, len, (off_t)(first_pgno - 1) * WAL_PAGE_SIZE) == (ssize_t)len;
}

enum db_err base_file_read(struct base_file *b, uint32_t pgno, bool wait, uint8_t *out)
{
	ssize_t n;

	if (pgno > atomic_load(&b->size_pages)) {
		memset(out, 0, WAL_PAGE_SIZE);
		return DB_OK;
	}
	n = read_now(b, pgno, out, WAL_PAGE_SIZE);
	if (n < 0 && errno == EAGAIN && !wait)
		return DB_BUSY;
	return n == WAL_PAGE_SIZE || read_pages(b->read_fd, pgno, 1, out) ? DB_OK : DB_IO;
}

uint8_t *base_file_read_disk(struct base_file *b, uint32_t first_pgno, uint32_t most, uint32_t *count)
{
	uint32_t size = atomic_load(&b->size_pages), left = first_pgno > size ? 0 : size - first_pgno + 1, i;
	uint8_t *pages = aligned_alloc(WAL_PAGE_SIZE, (size_t)most * WAL_PAGE_SIZE), *page;
	char path[32];
	int fd;

	*count = pages == NULL ? 0 : left < most ? left : most;
	snprintf(path, sizeof(path), "/proc/self/fd/%d", b->fd); /* this very file, whatever has its name now */
	fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
	if (!read_pages(fd, first_pgno, *count, pages))
		for (i = 0, page = pages; i < *count; i++, page += WAL_PAGE_SIZE)
			if (!read_pages(fd, first_pgno + i, 1, page) &&
			    ((fd >= 0 && errno != EINVAL) || !read_pages(b->read_fd, first_pgno + i, 1, page)))
				memset(page, 0, WAL_PAGE_SIZE);
	if (fd >= 0)
		close(fd);
	return pages;
}

void base_file_prefetch(struct base_file *b, uint32_t pgno)
{
	uint8_t byte;

	if (pgno <= atomic_load(&b->size_pages))
		(void)read_now(b, pgno, &byte, sizeof(byte));
}

void base_file_prefetch_run(struct base_file *b, uint32_t first_pgno)
{
	ask_for(b, first_pgno, BASE_FILE_RUN_PAGES);
}

static enum db_err write_run(struct base_file *b, const struct iovec *iov, int count, uint32_t pgno, struct errmsg *em)
{
	const off_t at = (off_t)(pgno - 1) * WAL_PAGE_SIZE;
	const ssize_t written = TEMP_FAILURE_RETRY(pwritev(b->fd, iov, count, at));
	bool ok = written >= 0;

	for (off_t i = written / WAL_PAGE_SIZE; ok && i < count; i++) /* the rest of a short write */
		ok = write_all_at(b->fd, iov[i].iov_base, WAL_PAGE_SIZE, at + i * WAL_PAGE_SIZE);
	return ok ? DB_OK : errmsg_errno(em, errno, "cannot write page %u of \"%s\"", pgno, b->path);
}

enum db_err base_file_write(struct base_file *b, const struct base_write *pages, size_t count, struct errmsg *em)
{
	struct iovec iov[WRITE_BATCH];
	size_t i, run;
	enum db_err err;

	for (i = 0; i < count; i += run) {
		for (run = 0; run < WRITE_BATCH && i + run < count && pages[i + run].pgno == pages[i].pgno + run;
		     run++) {
			iov[run].iov_base = (void *)(uintptr_t)pages[i + run].data;
			iov[run].iov_len = WAL_PAGE_SIZE;
		}
		err = write_run(b, iov, (int)run, pages[i].pgno, em);
		if (err != DB_OK)
			return err;
	}
	return DB_OK;
}

enum db_err base_file_sync(struct base_file *b, struct errmsg *em)
{
	if (fdatasync(b->fd) != 0)
		return errmsg_errno(em, errno, "cannot sync \"%s\"", b->path);
	return DB_OK;
}

static enum db_err sync_range(struct base_file *b, uint32_t first_pgno, uint32_t count, unsigned how, struct errmsg *em)
{
	off_t from = (off_t)(first_pgno - 1) * WAL_PAGE_SIZE, len = (off_t)count * WAL_PAGE_SIZE;

	if (count > 0 && sync_file_range(b->fd, from, len, how) != 0)
		return errmsg_errno(em, errno, "cannot write %u pages of \"%s\" to the disk", count, b->path);
	return DB_OK;
}

enum db_err base_file_write_begin(struct base_file *b, uint32_t first_pgno, uint32_t count, struct errmsg *em)
{
	return sync_range(b, first_pgno, count, SYNC_FILE_RANGE_WRITE, em);
}

enum db_err base_file_write_wait(struct base_file *b, uint32_t first_pgno, uint32_t count, struct errmsg *em)
{
	return sync_range(b, first_pgno, count, SYNC_FILE_RANGE_WAIT_BEFORE, em);
}
