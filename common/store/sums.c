/* sums.c - see sums.h. */
#include "common/store/sums.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/file/dirs.h"
#include "common/file/write_all.h"

#define ENTRY_SIZE 8u
#define FACTOR     0x9E3779B97F4A7C15ULL
#define INVERSE    0xF1DE83E19937733DULL /* of FACTOR, modulo 2^64 */

/* mix(mix(x, FACTOR), INVERSE) == x */
static uint64_t mix(uint64_t x, uint64_t factor)
{
	x = (x ^ x >> 32) * factor;
	x = (x ^ x >> 32) * factor;
	return x ^ x >> 32;
}

void sums_fini(struct sums *s)
{
	for (uint32_t pgno = 1; sums_has(s, pgno); pgno += SUMS_LEAF_PAGES)
		free(s->leaves[pgno / SUMS_LEAF_PAGES]);
}

bool sums_has(const struct sums *s, uint32_t pgno)
{
	return pgno >= 1 && pgno <= PAGE_INDEX_PGNO_MAX && s->leaves[(pgno - 1) / SUMS_LEAF_PAGES] != NULL;
}

bool sums_reserve(struct sums *s, uint32_t size_pages)
{
	uint32_t i;

	if (size_pages > PAGE_INDEX_PGNO_MAX)
		return false;
	for (i = 0; size_pages > 0 && !sums_has(s, size_pages); i++) {
		if (s->leaves[i] == NULL)
			s->leaves[i] = calloc(1, sizeof(struct sums_leaf));
		if (s->leaves[i] == NULL)
			return false;
	}
	return true;
}

static int open_file(const char *dir, int flags)
{
	return open(dirs_path("%s/main.sums", dir).text, flags | O_CLOEXEC, 0600);
}

bool sums_load(struct sums *s, const char *dir, uint32_t size_pages)
{
	uint8_t block[SUMS_BLOCK_PAGES * ENTRY_SIZE];
	int fd = open_file(dir, O_RDONLY);
	uint32_t done, i;
	bool complete = true;

	if (fd < 0)
		return false;
	for (done = 0; complete && done < size_pages; done += SUMS_BLOCK_PAGES) {
		uint32_t count = MIN(size_pages - done, SUMS_BLOCK_PAGES);

		complete = read(fd, block, count * ENTRY_SIZE) == (ssize_t)(count * ENTRY_SIZE);
		for (i = 0; complete && i < count; i++)
			sums_set(s, done + i + 1, mix(load_u64le(block + i * ENTRY_SIZE) - (done + i + 1), INVERSE));
	}
	close(fd);
	return complete;
}

static bool write_block(struct sums *s, int fd, uint32_t done, uint32_t count)
{
	uint8_t block[SUMS_BLOCK_PAGES * ENTRY_SIZE];
	uint32_t i;

	for (i = 0; i < count; i++)
		store_u64le(block + i * ENTRY_SIZE, mix(sums_get(s, done + i + 1), FACTOR) + (done + i + 1));
	return write_all_at(fd, block, count * ENTRY_SIZE, (off_t)done * ENTRY_SIZE);
}

enum db_err sums_save(struct sums *s, const char *dir, uint32_t size_pages, const bool *blocks, struct errmsg *em)
{
	int fd = open_file(dir, O_WRONLY | O_CREAT);
	enum db_err err = DB_OK;
	bool ok = fd >= 0;
	uint32_t done;

	for (done = 0; ok && done < size_pages; done += SUMS_BLOCK_PAGES)
		if (blocks == NULL || blocks[done / SUMS_BLOCK_PAGES])
			ok = write_block(s, fd, done, MIN(size_pages - done, SUMS_BLOCK_PAGES));
	if (!ok || ftruncate(fd, (off_t)size_pages * ENTRY_SIZE) != 0 || fdatasync(fd) != 0)
		err = errmsg_errno(em, errno, "cannot write \"%s/main.sums\"", dir);
	if (fd >= 0)
		close(fd);
	return err;
}
