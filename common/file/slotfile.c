/*
 * slotfile.c - see slotfile.h.
 *
 * Slot: magic u32, length u32, sequence u64, checksum u64 (XXH3 over the 16 bytes before it and the data), data.
 */
#include "common/file/slotfile.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/file/reserve.h"
#include "common/file/space.h"
#include "common/file/write_all.h"

#define SLOT_MAGIC       0x31537a47u /* "GzS1"; another format has another digit, and the same header */
#define SLOT_VERSION     1u
#define SLOT_HEADER_SIZE 24u
#define SLOT_BYTES_MAX   (SLOTFILE_SLOT_SIZE + SLOTFILE_OVERFLOW_SIZE) /* in memory, with its overflow */

static const uint8_t zeros[2 * SLOTFILE_SLOT_SIZE];

static uint64_t slot_checksum(const uint8_t *slot, size_t len)
{
	return XXH3_64bits_withSeed(slot + SLOT_HEADER_SIZE, len, XXH3_64bits(slot, 16));
}

/* Slot 0 takes the odd sequence numbers. One that stands in the wrong slot, or that no other can follow, is not ours:
 * the next write would go over the newest blob, or be taken for an older one. */
static bool slot_is_intact(const uint8_t *slot, int index)
{
	uint32_t len = load_u32le(slot + 4);
	uint64_t sequence = load_u64le(slot + 8);

	return load_u32le(slot) == SLOT_MAGIC && sequence % 2 == (uint64_t)(1 - index) && sequence != UINT64_MAX &&
	       len <= SLOTFILE_DATA_MAX && load_u64le(slot + 16) == slot_checksum(slot, len);
}

/* 0: it is none, or damaged: the checksum covers the magic. */
static unsigned newer_version(const uint8_t *slot)
{
	uint32_t len = load_u32le(slot + 4);

	if (memcmp(slot, "GzS", 3) != 0 || slot[3] <= '0' + SLOT_VERSION || slot[3] > '9' || len > SLOTFILE_DATA_MAX ||
	    load_u64le(slot + 16) != slot_checksum(slot, len))
		return 0;
	return slot[3] - '0';
}

static bool overflows(const uint8_t *slot)
{
	return load_u32le(slot + 4) > SLOTFILE_SLOT_SIZE - SLOT_HEADER_SIZE;
}

static off_t overflow_offset(int index)
{
	return 2 * SLOTFILE_SLOT_SIZE + (off_t)index * SLOTFILE_OVERFLOW_SIZE;
}

/* If the file ends early, the remaining bytes of slot are not changed. */
static bool read_slot(const struct slotfile *f, uint8_t *slot, int index)
{
	return pread(f->fd, slot, SLOTFILE_SLOT_SIZE, (off_t)index * SLOTFILE_SLOT_SIZE) >= 0 &&
	       (!overflows(slot) ||
		pread(f->fd, slot + SLOTFILE_SLOT_SIZE, SLOTFILE_OVERFLOW_SIZE, overflow_offset(index)) >= 0);
}

static enum db_err write_at(const struct slotfile *f, const uint8_t *bytes, size_t len, off_t at, struct errmsg *em)
{
	struct dirs_path path = dirs_path("%s", f->path);
	const char *dir = dirname(path.text);

	while (!write_all_at(f->fd, bytes, len, at))
		if (f->is_dispensable || !reserve_release(AT_FDCWD, dir))
			return errmsg_errno(em, errno, "cannot write \"%s\"", f->path);
	return DB_OK;
}

static enum db_err write_slot(const struct slotfile *f, const uint8_t *slot, int index, struct errmsg *em)
{
	enum db_err err = DB_OK;

	if (overflows(slot))
		err = write_at(f, slot + SLOTFILE_SLOT_SIZE, SLOTFILE_OVERFLOW_SIZE, overflow_offset(index), em);
	if (err == DB_OK)
		err = write_at(f, slot, SLOTFILE_SLOT_SIZE, (off_t)index * SLOTFILE_SLOT_SIZE, em);
	if (err == DB_OK && fdatasync(f->fd) != 0)
		err = errmsg_errno(em, errno, "cannot sync \"%s\"", f->path);
	return err;
}

static enum db_err read_newest(struct slotfile *f, bool settle, void *data, size_t size, size_t *len, struct errmsg *em)
{
	uint8_t slots[2][SLOT_BYTES_MAX];
	const uint8_t *best = NULL;
	int i;

	memset(slots, 0, sizeof(slots));
	if (!read_slot(f, slots[0], 0) || !read_slot(f, slots[1], 1))
		return errmsg_errno(em, errno, "cannot read \"%s\"", f->path);
	for (i = 0; i < 2; i++)
		if (newer_version(slots[i]) > 0)
			return errmsg_newer(em, f->path, newer_version(slots[i]), SLOT_VERSION);
	for (i = 0; i < 2; i++)
		if (slot_is_intact(slots[i], i) && (best == NULL || load_u64le(slots[i] + 8) > load_u64le(best + 8)))
			best = slots[i];
	*len = 0;
	if (best == NULL) {
		/* The very first write goes to slot 0 and may have been torn; later ones always leave an intact twin.
		 */
		if (memcmp(slots[1], zeros, SLOTFILE_SLOT_SIZE) != 0)
			return errmsg_set(em, DB_CORRUPT, "\"%s\": no intact slot", f->path);
		return DB_OK;
	}
	f->sequence = load_u64le(best + 8);
	*len = load_u32le(best + 4);
	if (*len > size)
		return errmsg_set(em, DB_CORRUPT,
				  "\"%s\": holds %zu bytes, at most %zu expected: is it of a newer version?", f->path,
				  *len, size);
	memcpy(data, best + SLOT_HEADER_SIZE, *len);
	/* The slot may be in the page cache only: when a sync fails, the writing process ends. So the same bytes are
	 * written again, in the same place: a torn write of them changes nothing. */
	return settle ? write_slot(f, best, best == slots[1], em) : DB_OK;
}

/* Both slots get their place at once: on a disk that has filled up meanwhile a term must still be promised. On one that
 * is full already the slots that are there have to do. */
static enum db_err reserve_slots(struct slotfile *f, off_t size, struct errmsg *em)
{
	size_t missing = size < (off_t)sizeof(zeros) ? sizeof(zeros) - (size_t)size : 0;
	ssize_t n = missing == 0 ? 0 : pwrite(f->fd, zeros, missing, size);

	if (n < 0 && !space_is_lacking(errno))
		return errmsg_errno(em, errno, "cannot write \"%s\"", f->path);
	return DB_OK;
}

enum db_err slotfile_open(struct slotfile *f, const char *path, void *data, size_t size, size_t *len, struct errmsg *em)
{
	struct stat st;
	bool created;
	enum db_err err;

	memset(f, 0, sizeof(*f));
	snprintf(f->path, sizeof(f->path), "%s", path);
	created = stat(path, &st) != 0;
	f->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (f->fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", path);
	err = created ? dirs_sync_parent(path, em) : DB_OK;
	if (err == DB_OK)
		err = reserve_slots(f, created ? 0 : st.st_size, em);
	if (err == DB_OK)
		err = read_newest(f, true, data, size, len, em);
	if (err != DB_OK)
		slotfile_close(f);
	return err;
}

enum db_err slotfile_peek(const char *path, void *data, size_t size, size_t *len, struct errmsg *em)
{
	struct slotfile f = {.fd = open(path, O_RDONLY | O_CLOEXEC)};
	enum db_err err;

	*len = 0;
	if (f.fd < 0)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot open \"%s\"", path);
	snprintf(f.path, sizeof(f.path), "%s", path);
	err = read_newest(&f, false, data, size, len, em);
	slotfile_close(&f);
	return err;
}

static void fill_slot(uint8_t slot[SLOT_BYTES_MAX], uint64_t sequence, const void *data, size_t len)
{
	memset(slot, 0, SLOT_BYTES_MAX);
	store_u32le(slot, SLOT_MAGIC);
	store_u32le(slot + 4, (uint32_t)len);
	store_u64le(slot + 8, sequence);
	memcpy(slot + SLOT_HEADER_SIZE, data, len);
	store_u64le(slot + 16, slot_checksum(slot, len));
}

enum db_err slotfile_write(struct slotfile *f, const void *data, size_t len, struct errmsg *em)
{
	uint8_t slot[SLOT_BYTES_MAX];
	uint64_t sequence = f->sequence + 1;
	enum db_err err;

	if (len > SLOTFILE_DATA_MAX)
		return errmsg_set(em, DB_TOO_LARGE, "\"%s\": %zu bytes do not fit a slot", f->path, len);
	fill_slot(slot, sequence, data, len);
	err = write_slot(f, slot, sequence % 2 == 0, em);
	if (err == DB_OK)
		f->sequence = sequence;
	return err;
}

/* The copy keeps the older sequence number. So the next write replaces it, and never the slot that was synced. */
enum db_err slotfile_write_mirrored(struct slotfile *f, const void *data, size_t len, struct errmsg *em)
{
	const enum db_err err = slotfile_write(f, data, len, em);
	const int index = f->sequence % 2 != 0;
	uint8_t slot[SLOT_BYTES_MAX];

	if (err != DB_OK)
		return err;
	fill_slot(slot, f->sequence - 1, data, len);
	if ((overflows(slot) &&
	     !write_all_at(f->fd, slot + SLOTFILE_SLOT_SIZE, SLOTFILE_OVERFLOW_SIZE, overflow_offset(index))) ||
	    !write_all_at(f->fd, slot, SLOTFILE_SLOT_SIZE, (off_t)index * SLOTFILE_SLOT_SIZE))
		log_warn("cannot write the second copy in \"%s\": %s", f->path, strerror(errno));
	return DB_OK;
}

void slotfile_close(struct slotfile *f)
{
	if (f->fd >= 0)
		close(f->fd);
	f->fd = -1;
}
