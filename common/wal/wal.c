/*
 * wal.c - see wal.h: opening, syncing and reading. append.c, recover.c, cut.c, trim.c and cursor.c hold the rest.
 */
#include "common/wal/wal.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/array.h"
#include "common/base/log.h"
#include "common/wal/log.h"
#include "common/wal/segment.h"

struct segment *log_find(const struct wal *w, uint64_t lsn)
{
	size_t low = 0, high = w->segment_count, middle;

	while (low < high) { /* the first segment that begins after lsn */
		middle = low + (high - low) / 2;
		if (w->segments[middle]->first_lsn <= lsn)
			low = middle + 1;
		else
			high = middle;
	}
	if (low == 0 || lsn - w->segments[low - 1]->first_lsn >= w->segments[low - 1]->count)
		return NULL;
	return w->segments[low - 1];
}

uint64_t log_first_lsn(const struct wal *w)
{
	return w->segment_count == 0 ? w->last.lsn + 1 : w->segments[0]->first_lsn;
}

bool log_reserve_segment(struct wal *w)
{
	/* The trimmer may put a segment back after the appender has reserved its place, and before it fills it. */
	return ARRAY_RESERVE(w->segments, w->segment_cap, w->segment_count + 2);
}

bool log_reserve_term(struct wal *w)
{
	return ARRAY_RESERVE(w->terms, w->term_cap, w->term_count + 1);
}

void log_note_term(struct wal *w, struct wal_pos pos)
{
	if (w->term_count > 0 && w->terms[w->term_count - 1].term == pos.term)
		return;
	assert(w->term_count < w->term_cap);
	w->terms[w->term_count++] = pos;
}

void log_unpin(struct wal *w, struct segment *s)
{
	bool is_gone;

	pthread_mutex_lock(&w->lock);
	assert(s->pins > 0);
	is_gone = --s->pins == 0 && s->detached;
	pthread_mutex_unlock(&w->lock);
	if (is_gone)
		segment_free(s);
}

struct segment *log_detach(struct segment *s)
{
	s->detached = true;
	return s->pins == 0 ? s : NULL;
}

void log_fail(struct wal *w, const struct errmsg *em)
{
	log_error("log: refuses further writes until it is reopened: %s", em == NULL ? "?" : em->text);
	pthread_mutex_lock(&w->lock);
	w->failed = true;
	pthread_mutex_unlock(&w->lock);
}

enum db_err log_failed_error(struct errmsg *em)
{
	return errmsg_set(em, DB_IO, "the log failed earlier and must be reopened");
}

enum db_err wal_open(struct wal **out, const struct wal_options *options, struct errmsg *em)
{
	struct wal *w;
	enum db_err err;

	*out = NULL;
	if (options->segment_size_bytes < WAL_SEGMENT_SIZE_MIN)
		return errmsg_set(em, DB_INVALID, "a log segment of %zu bytes is too small",
				  options->segment_size_bytes);
	w = (struct wal *)calloc(1, sizeof(*w));
	if (w == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the log");
	w->segment_size_bytes = options->segment_size_bytes & ~(size_t)7;
	w->low_space_bytes = options->low_space_bytes;
	w->repair = options->repair;
	w->known_lsn = options->known_lsn;
	w->base = options->base;
	w->base_checksum = options->base_checksum;
	pthread_mutex_init(&w->sync_lock, NULL); /* cannot fail with default attributes */
	pthread_mutex_init(&w->index_lock, NULL);
	pthread_mutex_init(&w->lock, NULL);
	err = wal_dir_open(&w->dir, options->dir, options->faults, em);
	w->dir.pulse = options->pulse;
	if (err == DB_OK && (w->path = strdup(options->dir)) == NULL)
		err = errmsg_set(em, DB_NOMEM, "no memory for the log");
	if (err == DB_OK)
		err = log_recover(w, em);
	if (err != DB_OK) {
		wal_close(w);
		errmsg_context(em, "log \"%s\"", options->dir);
		return err;
	}
	*out = w;
	return DB_OK;
}

void wal_close(struct wal *w)
{
	size_t i;

	if (w == NULL)
		return;
	for (i = 0; i < w->segment_count; i++) {
		assert(w->segments[i]->pins == 0); /* every cursor must have been freed */
		segment_free(w->segments[i]);
	}
	for (i = 0; i < w->spare_count; i++)
		segment_free(w->spares[i]);
	free(w->segments);
	free(w->terms);
	free(w->path);
	wal_dir_close(&w->dir);
	pthread_mutex_destroy(&w->lock);
	pthread_mutex_destroy(&w->index_lock);
	pthread_mutex_destroy(&w->sync_lock);
	free(w);
}

struct wal_pos wal_last(struct wal *w)
{
	struct wal_pos last;

	pthread_mutex_lock(&w->lock);
	last = w->last;
	pthread_mutex_unlock(&w->lock);
	return last;
}

uint64_t wal_last_checksum(struct wal *w)
{
	return w->last_checksum;
}

uint64_t wal_durable_lsn(struct wal *w)
{
	return w->durable_lsn;
}

uint64_t wal_first_lsn(struct wal *w)
{
	uint64_t lsn;

	pthread_mutex_lock(&w->lock);
	lsn = log_first_lsn(w);
	pthread_mutex_unlock(&w->lock);
	return lsn;
}

uint64_t wal_size_bytes(struct wal *w)
{
	uint64_t bytes = 0;
	size_t i;

	pthread_mutex_lock(&w->lock);
	for (i = 0; i < w->segment_count; i++)
		bytes += w->segments[i]->size;
	for (i = 0; i < w->spare_count; i++)
		bytes += w->spares[i]->size;
	pthread_mutex_unlock(&w->lock);
	return bytes;
}

size_t wal_terms(struct wal *w, struct wal_pos *out, size_t max)
{
	size_t n;

	pthread_mutex_lock(&w->lock);
	n = w->term_count < max ? w->term_count : max;
	if (n > 0)
		memcpy(out, w->terms + (w->term_count - n), n * sizeof(*out));
	pthread_mutex_unlock(&w->lock);
	return n;
}

/* Syncs the segments that hold durable_lsn + 1 to target one after another; lock is held on entry and on return. */
static enum db_err sync_segments(struct wal *w, uint64_t target, struct errmsg *em)
{
	uint64_t done = w->durable_lsn;
	struct segment *s;
	enum db_err err = DB_OK;

	while (done < target && err == DB_OK) {
		s = log_find(w, done + 1);
		if (s == NULL) { /* trimmed meanwhile: nobody needs it any more */
			done = log_first_lsn(w) - 1;
			continue;
		}
		done = segment_last_lsn(s);
		s->pins++;
		pthread_mutex_unlock(&w->lock);
		err = wal_file_sync(&w->dir, s->fd, s->name, em);
		pthread_mutex_lock(&w->lock);
		s->pins--;
		assert(!s->detached); /* a pinned segment is not trimmed, and a cut waits for sync_lock */
	}
	return err;
}

enum db_err log_sync_locked(struct wal *w, uint64_t *durable_lsn, struct errmsg *em)
{
	struct errmsg own = {0};
	uint64_t target;
	enum db_err err = DB_OK;
	bool dir_dirty;

	pthread_mutex_lock(&w->lock);
	if (w->failed) {
		pthread_mutex_unlock(&w->lock);
		return log_failed_error(em);
	}
	target = w->last.lsn;
	dir_dirty = w->dir_dirty;
	w->dir_dirty = false; /* a rename from here on belongs to records behind target */
	if (dir_dirty) {
		pthread_mutex_unlock(&w->lock);
		err = wal_dir_sync(&w->dir, &own);
		pthread_mutex_lock(&w->lock);
	}
	if (err == DB_OK)
		err = sync_segments(w, target, &own);
	if (err == DB_OK && w->failed)
		err = log_failed_error(&own); /* an append failed meanwhile, for good */
	if (err == DB_OK && target > w->durable_lsn)
		w->durable_lsn = target;
	if (err == DB_OK && durable_lsn != NULL)
		*durable_lsn = w->durable_lsn;
	pthread_mutex_unlock(&w->lock);
	if (err == DB_OK)
		return DB_OK;
	log_fail(w, &own);
	return errmsg_set(em, DB_IO, "%s", own.text);
}

enum db_err wal_sync(struct wal *w, uint64_t *durable_lsn, struct errmsg *em)
{
	enum db_err err;

	pthread_mutex_lock(&w->sync_lock);
	err = log_sync_locked(w, durable_lsn, em);
	pthread_mutex_unlock(&w->sync_lock);
	return err;
}

bool wal_is_deleted(struct wal *w)
{
	const struct segment *last;
	struct stat st;
	bool is_deleted;

	pthread_mutex_lock(&w->lock);
	last = w->segment_count > 0 ? w->segments[w->segment_count - 1] : NULL;
	/* An append may just be replacing an empty file by a larger one of the same name. */
	is_deleted = last != NULL && last->count > 0 && fstat(last->fd, &st) == 0 && st.st_nlink == 0;
	pthread_mutex_unlock(&w->lock);
	return is_deleted;
}

static enum db_err read_record(struct wal *w, uint64_t lsn, bool verify, struct wal_record *out, struct errmsg *em)
{
	struct segment *s;
	uint64_t offset;
	enum db_err err;

	pthread_mutex_lock(&w->lock);
	err = log_locate(w, lsn, &s, &offset, em);
	if (s == NULL)
		err = errmsg_set(em, DB_NOTFOUND, "record %" PRIu64 " is not in the log (%" PRIu64 " to %" PRIu64 ")",
				 lsn, log_first_lsn(w), w->last.lsn);
	pthread_mutex_unlock(&w->lock);
	if (s == NULL)
		return err;
	if (err == DB_OK)
		err = log_record(w, s, lsn, offset, verify, out, em);
	log_unpin(w, s);
	return err;
}

enum db_err wal_read(struct wal *w, uint64_t lsn, struct wal_record *out, struct errmsg *em)
{
	return read_record(w, lsn, true, out, em);
}

enum db_err wal_peek(struct wal *w, uint64_t lsn, struct wal_record *out, struct errmsg *em)
{
	return read_record(w, lsn, false, out, em);
}

enum db_err wal_describe(struct wal *w, uint64_t lsn, uint64_t *term, uint64_t *checksum, struct errmsg *em)
{
	struct wal_record r;
	enum db_err err = wal_read(w, lsn, &r, em) == DB_OK ? DB_OK : wal_read(w, lsn + 1, &r, em);

	if (err == DB_OK) {
		*term = r.term;
		*checksum = r.lsn == lsn ? r.checksum : r.prev_checksum;
	}
	return err;
}

bool wal_take_damage(struct wal *w)
{
	return atomic_exchange(&w->saw_damage, false);
}

enum db_err log_note_write(struct wal *w, enum db_err err)
{
	if (err == DB_FULL)
		atomic_store(&w->saw_full, true);
	return err;
}

bool wal_take_full(struct wal *w)
{
	return atomic_exchange(&w->saw_full, false);
}

enum db_err wal_patch_page(struct wal *w, uint64_t lsn, const uint8_t *place, const uint8_t *page, struct errmsg *em)
{
	const struct segment *s;

	pthread_mutex_lock(&w->lock);
	s = log_find(w, lsn);
	pthread_mutex_unlock(&w->lock);
	assert(s != NULL && place > s->map && place + WAL_PAGE_SIZE <= s->map + s->size);
	atomic_store(&w->saw_damage, true); /* it may reach beyond this page */
	return wal_file_write(&w->dir, s->fd, s->name, (uint64_t)(place - s->map), page, WAL_PAGE_SIZE, em);
}

void wal_release(struct wal *w, uint64_t below_lsn)
{
	for (uint64_t lsn = 0;;) {
		struct segment *s;

		pthread_mutex_lock(&w->lock);
		s = log_find(w, lsn > log_first_lsn(w) ? lsn : log_first_lsn(w));
		if (s == NULL || segment_last_lsn(s) >= below_lsn)
			break;
		s->pins++;
		lsn = segment_last_lsn(s) + 1;
		pthread_mutex_unlock(&w->lock);
		segment_release(s);
		log_unpin(w, s);
	}
	pthread_mutex_unlock(&w->lock);
}

const uint8_t *wal_record_bytes(const struct wal_record *r, size_t *len)
{
	*len = (size_t)(WAL_RECORD_HEADER_SIZE + r->payload_len);
	return r->payload - WAL_RECORD_HEADER_SIZE;
}
