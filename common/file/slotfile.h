/*
 * slotfile.h - a small blob that survives a crash at any instant, rewritten in place with one fdatasync.
 *
 * The file holds two slots of SLOTFILE_SLOT_SIZE bytes; writes alternate, each with a growing sequence number and an
 * XXH3 checksum, so a torn write leaves the other slot. Much cheaper than write-rename-fsync, which is why terms and
 * checkpoint positions live in one. Not thread-safe. The idea is the pair of meta pages of LMDB.
 *
 * A blob that does not fit its slot continues in that slot's overflow area. The two areas follow the slots, and exist
 * only once they were needed.
 */
#ifndef GRIZZLY_COMMON_FILE_SLOTFILE_H
#define GRIZZLY_COMMON_FILE_SLOTFILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

#define SLOTFILE_SLOT_SIZE     4096u
#define SLOTFILE_OVERFLOW_SIZE 8192u
#define SLOTFILE_DATA_MAX      (SLOTFILE_SLOT_SIZE - 24u + SLOTFILE_OVERFLOW_SIZE)

struct slotfile {
	int fd; /* -1: closed */
	uint64_t sequence;
	char path[256];      /* for messages, cut when longer */
	bool is_dispensable; /* set by the owner: on a full disk, a write fails instead of using reserve.h */
};

/* Opens path, creating an empty file (mode 0600, directory synced) when there is none. Copies the newest intact blob to
 * data and its length to *len; *len is 0 when nothing was ever written. DB_CORRUPT: both slots were written and neither
 * is intact, or the blob is longer than size. DB_INVALID: a newer format. What is read is durable when this returns,
 * whatever became of the sync of whoever wrote it. */
enum db_err slotfile_open(struct slotfile *f, const char *path, void *data, size_t size, size_t *len,
			  struct errmsg *em);
/* Reads as slotfile_open() does, but writes nothing, so another process may have the file open. No file: *len is 0. */
enum db_err slotfile_peek(const char *path, void *data, size_t size, size_t *len, struct errmsg *em);
/* Durable when it returns DB_OK; on an error the blob written before still stands. len <= SLOTFILE_DATA_MAX. */
enum db_err slotfile_write(struct slotfile *f, const void *data, size_t len, struct errmsg *em);
/* The same for a blob that must never go back, such as a term. It also overwrites the older slot, without a further
 * sync, so that later damage to one slot loses nothing. */
enum db_err slotfile_write_mirrored(struct slotfile *f, const void *data, size_t len, struct errmsg *em);
void slotfile_close(struct slotfile *f);

#endif
