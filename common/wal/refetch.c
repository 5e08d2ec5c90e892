/*
 * refetch.c - replaces damaged records in place by copies from other nodes, and hands out such copies.
 *
 * A copy counts only if it is the very record that this log held: another node may have a different history at that
 * LSN. The proof is a checksum that has survived here: in the record's own header or frame, or in a later record, whose
 * chain of checksums covers all before it. Nothing is written without that proof.
 *
 * If every node's copy of a record is damaged, in different places, each byte is decided by a majority of three.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/file/dirs.h"
#include "common/wal/log.h"

#define RUN_MAX 512u /* damaged records in a row that are fetched; a snapshot is faster than more of them */

/* The search for one record. */
struct search {
	uint64_t lsn;
	uint64_t prev_checksum;
	const struct segment *segment;
	size_t at; /* of its frame */
	struct buf copies[COPY_NODES];
	struct wal_record found; /* in one of the copies */
};

static bool is_wanted(struct search *f, const struct buf *copy)
{
	struct wal_record *r = &f->found;

	return wal_record_decode(r, copy->data, copy->len, NULL) == DB_OK && r->lsn == f->lsn &&
	       r->prev_checksum == f->prev_checksum &&
	       (!segment_has_frame(f->segment, f->at) || segment_frame_names(f->segment, f->at, r->checksum));
}

static enum copy_verdict take_piece(void *arg, unsigned node, const uint8_t *bytes, size_t len)
{
	struct search *f = arg;

	buf_put(&f->copies[node], bytes, len);
	return is_wanted(f, &f->copies[node]) ? COPY_ENOUGH : COPY_NEXT;
}

/* Makes a the bitwise majority of a, b and our own bytes. */
static bool vote(struct search *f, struct buf *a, const struct buf *b)
{
	const uint8_t *own = f->segment->map + f->at + FRAME_SIZE;
	size_t i;

	if (a->len == 0 || a->len != b->len || f->at + FRAME_SIZE + a->len > f->segment->size)
		return false;
	for (i = 0; i < a->len; i++)
		a->data[i] = (a->data[i] & b->data[i]) | (own[i] & (a->data[i] | b->data[i]));
	return is_wanted(f, a);
}

static bool fetch(const struct repair_io *io, struct search *f)
{
	struct copy_request request = {COPY_RECORD, f->lsn, 0};
	uint32_t nodes = COPY_ALL_NODES;
	unsigned n, k;

	for (n = 0; n < COPY_NODES; n++)
		buf_clear(&f->copies[n]);
	while (nodes != 0 && request.detail < f->segment->size) {
		if (io->ask(io->arg, &request, nodes, take_piece, f))
			return true;
		request.detail += COPY_BYTES_MAX;
		for (n = 0; n < COPY_NODES; n++)
			if (f->copies[n].len != request.detail)
				nodes &= ~(1u << n);
	}
	for (n = 0; n < COPY_NODES; n++)
		for (k = n + 1; k < COPY_NODES; k++)
			if (vote(f, &f->copies[n], &f->copies[k]))
				return true;
	return false;
}

/* Collects frames and records up to the first one that is proved to be ours. */
static bool fetch_run(struct wal *w, struct search *f, struct log_end end, struct buf *run)
{
	const struct segment *s = f->segment;
	const struct wal_record *r = &f->found;
	uint8_t frame[FRAME_SIZE];
	const uint8_t *bytes;
	size_t len, next;
	unsigned i;

	for (i = 0; i < RUN_MAX && fetch(&w->repair, f); i++) {
		bytes = wal_record_bytes(r, &len);
		next = f->at + FRAME_SIZE + len;
		segment_put_frame(s, frame, s->synced_lsn, r->checksum);
		buf_put(run, frame, sizeof(frame));
		buf_put(run, bytes, len);
		if (run->failed || next > s->size)
			return false;
		if (segment_frame_names(s, f->at, r->checksum) || segment_frame_follows(s, next, r->checksum) ||
		    (r->lsn == end.lsn && r->checksum == end.checksum))
			return true;
		f->at = next;
		f->lsn++;
		f->prev_checksum = r->checksum;
	}
	return false;
}

enum db_err log_refetch(struct wal *w, const struct segment *s, size_t at, struct log_end before, struct log_end end,
			struct errmsg *em)
{
	struct search f = {.lsn = before.lsn + 1, .prev_checksum = before.checksum, .segment = s, .at = at};
	char what[ERRMSG_TEXT_MAX];
	struct buf run = {0};
	enum db_err err;
	unsigned n;

	snprintf(what, sizeof(what), "record %" PRIu64 " of %s/%s", f.lsn, w->path, s->name);
	if (w->repair.ask != NULL && fetch_run(w, &f, end, &run))
		err = wal_file_write(&w->dir, s->fd, s->name, at, run.data, run.len, em);
	else
		err = errmsg_set(em, DB_CORRUPT, "%s is damaged, and no other node has sent it", what);
	if (err == DB_OK)
		err = log_sync_repair(w, s, what, em);
	for (n = 0; n < COPY_NODES; n++)
		buf_fini(&f.copies[n]);
	buf_fini(&run);
	return err;
}

enum db_err log_sync_repair(struct wal *w, const struct segment *s, const char *what, struct errmsg *em)
{
	struct errmsg own = {0};

	if (wal_file_sync(&w->dir, s->fd, s->name, &own) != DB_OK) {
		log_fail(w, &own); /* the error may have been about appended records, and is reported only once */
		return errmsg_set(em, DB_IO, "%s", own.text);
	}
	if (w->repair.on_repaired != NULL)
		w->repair.on_repaired(w->repair.arg, what);
	return DB_OK;
}

/* ---- copies for other nodes */

/* The name of the last segment that begins at or before lsn. If there is none, no file has that name. */
static void find_file(const char *path, uint64_t lsn, char name[SEGMENT_NAME_MAX])
{
	const char *entry;
	uint64_t best = 0;
	char *rest;

	for (DIR *dir = opendir(path); dirs_next(dir, &entry);) {
		uint64_t first = strtoull(entry, &rest, 10);

		if (strcmp(rest, ".wal") == 0 && first <= lsn && first > best)
			best = first;
	}
	snprintf(name, SEGMENT_NAME_MAX, "%020" PRIu64 ".wal", best);
}

void wal_copy_record(const char *path, uint64_t lsn, uint64_t offset, struct buf *out)
{
	char name[SEGMENT_NAME_MAX];
	struct segment *s = NULL;
	struct wal_record r;
	struct wal_dir dir;
	size_t at, len = 0;

	find_file(path, lsn, name);
	if (wal_dir_open(&dir, path, NULL, NULL) != DB_OK || segment_open(&s, &dir, name, NULL) != DB_OK)
		goto close_dir;
	segment_read_ahead(s);
	/* A search, not a walk: damage before the record must not hide it. */
	for (at = SEGMENT_HEADER_SIZE + FRAME_SIZE; len == 0 && at + WAL_RECORD_HEADER_SIZE <= s->size; at += 8)
		if (load_u32le(s->map + at) == WAL_RECORD_MAGIC && segment_record(s, lsn, at, &r, NULL) == DB_OK) {
			const uint8_t *bytes = wal_record_bytes(&r, &len);

			if (offset < len)
				buf_put(out, bytes + offset,
					len - offset < COPY_BYTES_MAX ? len - offset : COPY_BYTES_MAX);
		}
	segment_free(s);
close_dir:
	wal_dir_close(&dir);
}
