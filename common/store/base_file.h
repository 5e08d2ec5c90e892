/*
 * base_file.h - main.db: every page as of the checkpoint, an ordinary SQLite file, read through one mapping.
 *
 * The mapping reaches far beyond the end of the file, so that the file can grow under it; when it outgrows even that, a
 * larger one is made and the old one stays until close, for readers hold pointers into it. A page is only written while
 * nobody can reach it (store/checkpoint.c says why), or to repair it. The file is locked against a second process (flock).
 *
 * A look through the mapping at a page that is not in memory has the kernel read half a megabyte around it. That warms
 * the cache for readers, who look at many pages. Writes change pages scattered over the file, one each: where the
 * database is larger than the memory they would spend the disk's time on neighbours. So the thread that writes copies
 * its pages with base_file_read(), and asks for those that it will look at with base_file_prefetch(). These read
 * neighbours only now and then, and only as far as around_pages allows.
 *
 * Threads: page, read, read_disk, prefetch, write: any; everything else: the checkpointer, or open and close.
 */
#ifndef GRIZZLY_COMMON_STORE_BASE_FILE_H
#define GRIZZLY_COMMON_STORE_BASE_FILE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

struct base_map;

struct base_file {
	int fd;      /* -1: closed */
	int read_fd; /* for base_file_read(): the kernel judges by descriptor whether pages are read in order */
	char *path;  /* owned, for messages */
	struct base_map *_Atomic map; /* the newest mapping */
	_Atomic uint32_t size_pages;  /* pages that may be read */
	_Atomic int64_t around_pages; /* so many more may be read because their neighbours are needed */
	_Atomic uint32_t misses;      /* reads of a page that was not in memory */
};

struct base_write {
	uint32_t pgno;
	const uint8_t *data;
};

/* Opens or creates path. DB_BUSY: another process (or store) has it open. On error nothing is held. */
enum db_err base_file_open(struct base_file *b, const char *path, struct errmsg *em);
void base_file_close(struct base_file *b); /* fine on a closed one */

/* Checks that an existing file is what the checkpoint says: at least size_pages long and a SQLite database of our page
 * size. DB_INVALID: another page size or in WAL mode; DB_CORRUPT: anything else. */
enum db_err base_file_check(struct base_file *b, uint32_t size_pages, struct errmsg *em);

/* Makes the first size_pages of a file that is long enough readable, without changing it. */
enum db_err base_file_attach(struct base_file *b, uint32_t size_pages, struct errmsg *em);
/* Makes the first size_pages readable, growing or cutting the file to them, and mapping more when that is needed. */
enum db_err base_file_resize(struct base_file *b, uint32_t size_pages, struct errmsg *em);

/* The page, zeros beyond the end of the file. Borrowed until base_file_close(); its content is stable while the
 * caller's pin lasts. */
const uint8_t *base_file_page(struct base_file *b, uint32_t pgno);

/* Copies the page, as base_file_page() has it. DB_BUSY: wait is false and the page is not in memory; the disk begins to
 * read it. Waits where the file system cannot tell. DB_IO: the disk did not deliver it. */
enum db_err base_file_read(struct base_file *b, uint32_t pgno, bool wait, uint8_t *out);
/* Reads up to `most` pages from the disk, not from the page cache, where the file system allows that. Pages that the disk
 * does not deliver are zeros. The caller frees the result. *count is 0 beyond the end, and when memory is short. */
uint8_t *base_file_read_disk(struct base_file *b, uint32_t first_pgno, uint32_t most, uint32_t *count);
/* Has the disk begin to read the page if it is not in memory. Does not wait. */
void base_file_prefetch(struct base_file *b, uint32_t pgno);
/* The same for BASE_FILE_RUN_PAGES consecutive pages, in one system call. */
#define BASE_FILE_RUN_PAGES 32u
void base_file_prefetch_run(struct base_file *b, uint32_t first_pgno);

/* Writes count pages given in ascending order; neighbours go in one system call. Not durable before base_file_sync().
 */
enum db_err base_file_write(struct base_file *b, const struct base_write *pages, size_t count, struct errmsg *em);
enum db_err base_file_sync(struct base_file *b, struct errmsg *em);
/* Has the disk begin to write count pages from first_pgno, or waits until it has written what it had begun of them.
 * Neither makes anything durable (no metadata, no flush of the disk's cache): it leaves less to base_file_sync().
 * DB_IO, DB_FULL. */
enum db_err base_file_write_begin(struct base_file *b, uint32_t first_pgno, uint32_t count, struct errmsg *em);
enum db_err base_file_write_wait(struct base_file *b, uint32_t first_pgno, uint32_t count, struct errmsg *em);

#endif
