/* scratch.c - see scratch.h. */
#include "common/store/scratch.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/file/space.h"
#include "common/file/spill.h"
#include "common/file/write_all.h"

#define MEMORY_MIN ((size_t)16 << 10)

void scratch_init(struct scratch *s, const char *dir)
{
	*s = (struct scratch){.dir = dir, .fd = -1};
}

void scratch_fini(struct scratch *s)
{
	if (s->fd >= 0)
		close(s->fd);
	free(s->memory);
	scratch_init(s, NULL);
}

static enum db_err write_at(struct scratch *s, const uint8_t *bytes, size_t len, uint64_t at, struct errmsg *em)
{
	int failed = write_all_at(s->fd, bytes, len, (off_t)at) ? 0 : errno;

	if (space_is_lacking(failed) && space_reclaim(&(struct space_request){.dir = s->dir, .bytes = len}))
		failed = write_all_at(s->fd, bytes, len, (off_t)at) ? 0 : errno;
	if (failed != 0)
		return errmsg_errno(em, failed, "cannot write a scratch file in \"%s\"", s->dir);
	return DB_OK;
}

static enum db_err flush_window(struct scratch *s, struct errmsg *em)
{
	enum db_err err = write_at(s, s->memory, (size_t)(s->size - s->window_start), s->window_start, em);

	if (err == DB_OK)
		s->window_start = s->size;
	return err;
}

static enum db_err grow_memory(struct scratch *s, size_t need, struct errmsg *em)
{
	if (!ARRAY_RESERVE(s->memory, s->memory_cap, need > MEMORY_MIN ? need : MEMORY_MIN))
		return errmsg_set(em, DB_NOMEM, "no memory for a scratch file");
	return DB_OK;
}

/* A read never flushes the window: on a full disk, SQLite would report that failure as an I/O error. */
enum db_err scratch_read(struct scratch *s, void *out, size_t len, uint64_t at, size_t *got, struct errmsg *em)
{
	uint8_t *p = out;
	size_t from_file = 0;

	*got = at >= s->size ? 0 : (size_t)(s->size - at < len ? s->size - at : len);
	memset(p + *got, 0, len - *got);
	if (at < s->window_start)
		from_file = s->window_start - at < *got ? (size_t)(s->window_start - at) : *got;
	if (from_file < *got)
		memcpy(p + from_file, s->memory + (at + from_file - s->window_start), *got - from_file);
	if (!read_all_at(s->fd, p, from_file, (off_t)at))
		return errmsg_errno(em, errno, "cannot read a scratch file in \"%s\"", s->dir);
	return DB_OK;
}

/* Memory is no longer enough: everything held so far goes to a new file. */
static enum db_err move_to_file(struct scratch *s, struct errmsg *em)
{
	enum db_err err = spill_open_unlinked(s->dir, &s->fd, em);

	if (err != DB_OK)
		return err;
	err = flush_window(s, em);
	if (err == DB_OK)
		err = grow_memory(s, SCRATCH_MEMORY_MAX, em);
	if (err != DB_OK && s->window_start == 0) {
		close(s->fd);
		s->fd = -1;
	}
	return err;
}

static bool fits_window(const struct scratch *s, size_t len, uint64_t at)
{
	return at >= s->window_start && at <= s->size && at + len - s->window_start <= s->memory_cap;
}

/* Into the window when the bytes lie in it or continue it, else past it into the file. */
enum db_err scratch_write(struct scratch *s, const void *bytes, size_t len, uint64_t at, struct errmsg *em)
{
	enum db_err err = DB_OK;

	if (s->fd < 0)
		err = at + len > SCRATCH_MEMORY_MAX ? move_to_file(s, em) : grow_memory(s, (size_t)(at + len), em);
	if (err == DB_OK && s->fd >= 0 && !fits_window(s, len, at))
		err = flush_window(s, em); /* the window is now empty and at the end of the file */
	if (err != DB_OK)
		return err;
	if (s->fd >= 0 && !fits_window(s, len, at)) {
		err = write_at(s, bytes, len, at, em);
		if (err == DB_OK && at + len > s->size)
			s->window_start = s->size = at + len;
		return err;
	}
	if (at > s->size) /* only without a file */
		memset(s->memory + s->size, 0, (size_t)(at - s->size));
	memcpy(s->memory + (at - s->window_start), bytes, len);
	if (at + len > s->size)
		s->size = at + len;
	return DB_OK;
}

enum db_err scratch_truncate(struct scratch *s, uint64_t size, struct errmsg *em)
{
	if (size >= s->size)
		return DB_OK;
	if (size == 0 && s->fd >= 0) {
		close(s->fd);
		s->fd = -1;
		s->window_start = 0;
	}
	if (s->fd >= 0 && size < s->window_start) {
		if (ftruncate(s->fd, (off_t)size) != 0)
			return errmsg_errno(em, errno, "cannot cut a scratch file in \"%s\"", s->dir);
		s->window_start = size;
	}
	s->size = size;
	return DB_OK;
}
