/* append.c - see wal.h: appending records. Runs on the appender's thread. */
#include <inttypes.h>
#include <string.h>

#include "common/base/log.h"
#include "common/wal/log.h"

/* A large record's segment has this part of a normal one to spare, for the writes that wait behind the record. They
 * would otherwise wait for another segment too, and the next spare would be filled meanwhile. */
#define SLACK_DIVISOR 64

/* The header of a record that comes in pieces, and whether the pieces are as long as it says. */
static enum db_err decode_pieces(struct wal_record *r, const struct iovec *pieces, size_t count, struct errmsg *em)
{
	uint8_t header[WAL_RECORD_HEADER_SIZE];
	uint64_t total = 0;
	size_t have = 0, n, i;

	for (i = 0; i < count; i++) {
		n = sizeof(header) - have < pieces[i].iov_len ? sizeof(header) - have : pieces[i].iov_len;
		if (n > 0)
			memcpy(header + have, pieces[i].iov_base, n);
		have += n;
		total += pieces[i].iov_len;
	}
	if (have < sizeof(header))
		return errmsg_set(em, DB_INVALID, "a record of %zu bytes cannot be appended", have);
	if (wal_record_decode_header(r, header, em) != DB_OK) {
		errmsg_context(em, "a bad record cannot be appended");
		if (em != NULL)
			em->err = DB_INVALID; /* DB_CORRUPT would say that the log is damaged */
		return DB_INVALID;
	}
	if (total != WAL_RECORD_HEADER_SIZE + r->payload_len)
		return errmsg_set(em, DB_INVALID,
				  "record %" PRIu64 ": %" PRIu64 " bytes given, its header says %" PRIu64, r->lsn,
				  total, WAL_RECORD_HEADER_SIZE + r->payload_len);
	return DB_OK;
}

/* Invariants (1) and (2): the record continues the log. */
static enum db_err check_continues(const struct wal *w, const struct wal_record *r, struct errmsg *em)
{
	if (r->lsn != w->last.lsn + 1)
		return errmsg_set(em, DB_INVALID, "record %" PRIu64 " cannot follow record %" PRIu64, r->lsn,
				  w->last.lsn);
	if (r->prev_checksum != w->last_checksum)
		return errmsg_set(em, DB_INVALID, "record %" PRIu64 " does not continue this log", r->lsn);
	if (r->term < w->last.term)
		return errmsg_set(em, DB_INVALID,
				  "record %" PRIu64 " is of term %" PRIu64 ", the log is in term %" PRIu64, r->lsn,
				  r->term, w->last.term);
	return DB_OK;
}

/* Makes a new last segment for r. Nothing changes in w unless it is DB_OK. */
static enum db_err begin_segment(struct wal *w, const struct wal_record *r, struct errmsg *em)
{
	const uint64_t record_size = WAL_RECORD_HEADER_SIZE + r->payload_len;
	const bool is_large = segment_size_for(record_size) > w->segment_size_bytes;
	uint64_t number, size;
	uint64_t synced_lsn;
	struct segment *s = NULL, *old = NULL;
	enum db_err err = DB_OK;

	pthread_mutex_lock(&w->lock);
	if (!log_reserve_segment(w))
		err = errmsg_set(em, DB_NOMEM, "no memory for another log segment");
	else if (w->spare_count > 0 && !is_large)
		s = w->spares[--w->spare_count];
	number = ++w->file_number;
	synced_lsn = w->durable_lsn;
	pthread_mutex_unlock(&w->lock);
	size = is_large ? segment_size_for(record_size + w->segment_size_bytes / SLACK_DIVISOR) : w->segment_size_bytes;
	if (s == NULL && err == DB_OK && r->payload_len > 0)
		err = log_check_space(w, size, em);
	if (s == NULL && err == DB_OK)
		err = log_note_write(w, segment_create(&s, &w->dir, number, (size_t)size, is_large, em));
	w->lacking_bytes = err == DB_FULL ? size : 0;
	if (err != DB_OK)
		return err;
	w->refused_bytes = 0;
	err = log_note_write(w, segment_begin(s, &w->dir, r, synced_lsn, em));
	if (err != DB_OK) {
		if (wal_file_unlink(&w->dir, s->name, NULL) != DB_OK)
			log_warn("log: unused file \"%s\" stays until the next start", s->name);
		segment_free(s);
		return err;
	}
	pthread_mutex_lock(&w->lock);
	/* A last segment that is still empty has the same name: the new file has just replaced it. */
	if (w->segment_count > 0 && w->segments[w->segment_count - 1]->count == 0)
		old = log_detach(w->segments[--w->segment_count]);
	w->segments[w->segment_count++] = s;
	w->dir_dirty = true;
	pthread_mutex_unlock(&w->lock);
	segment_free(old);
	return DB_OK;
}

/* After a failed write: the record may have reached the file whole but for bytes that were there before. As long as its
 * frame stands in the file a crash could bring it back, so the frame goes. */
static void undo_write(struct wal *w, const struct segment *s)
{
	struct errmsg em = {0};
	enum db_err err;

	if (!segment_has_frame(s, s->used))
		return;
	err = wal_file_zero(&w->dir, s->fd, s->name, s->used, FRAME_SIZE + WAL_RECORD_HEADER_SIZE, &em);
	if (err == DB_OK)
		err = wal_file_sync(&w->dir, s->fd, s->name, &em);
	if (err != DB_OK)
		log_fail(w, &em);
}

static bool takes(struct wal *w, const struct segment *s, const struct wal_record *r)
{
	/* The segment of a large record cannot be trimmed while it is the last one. */
	if (r->payload_len == 0 && wal_can_end_large_segment(w))
		return false;
	return segment_fits(s, WAL_RECORD_HEADER_SIZE + r->payload_len) &&
	       (!r->has_deltas || s->version != SEGMENT_VERSION_WHOLE);
}

static enum db_err prepare_append(struct wal *w, const struct wal_record *r, struct segment **out, uint64_t *synced_lsn,
				  struct errmsg *em)
{
	struct segment *s;
	enum db_err err;

	pthread_mutex_lock(&w->lock);
	err = w->failed ? log_failed_error(em) : check_continues(w, r, em);
	s = w->segment_count == 0 ? NULL : w->segments[w->segment_count - 1];
	pthread_mutex_unlock(&w->lock);
	if (err == DB_OK && (s == NULL || !takes(w, s, r)))
		err = begin_segment(w, r, em);
	if (err != DB_OK)
		return err;
	pthread_mutex_lock(&w->lock);
	*out = w->segments[w->segment_count - 1];
	*synced_lsn = w->durable_lsn;
	if (!segment_reserve(*out) || !log_reserve_term(w))
		err = errmsg_set(em, DB_NOMEM, "no memory to append record %" PRIu64, r->lsn);
	pthread_mutex_unlock(&w->lock);
	return err;
}

/* Writes the frame and the pieces behind it, which complete r, and publishes the record. */
static enum db_err finish_append(struct wal *w, struct segment *s, uint64_t synced_lsn, struct wal_record *r,
				 const struct iovec *pieces, size_t piece_count, struct errmsg *em)
{
	const struct wal_dir dir = r->payload_len == 0 ? w->dir : wal_dir_without_reserve(w->dir);
	const enum db_err err = segment_write(s, &dir, synced_lsn, r->checksum, pieces, piece_count, em);

	if (err != DB_OK) {
		undo_write(w, s);
		return log_note_write(w, err);
	}
	r->payload = s->map + segment_next_payload(s);
	pthread_mutex_lock(&w->lock);
	segment_publish(s, WAL_RECORD_HEADER_SIZE + r->payload_len);
	log_note_term(w, (struct wal_pos){.term = r->term, .lsn = r->lsn});
	w->last = (struct wal_pos){.term = r->term, .lsn = r->lsn};
	w->last_checksum = r->checksum;
	pthread_mutex_unlock(&w->lock);
	return DB_OK;
}

enum db_err wal_append(struct wal *w, const struct iovec *pieces, int piece_count, struct wal_record *out,
		       struct errmsg *em)
{
	struct wal_record r;
	struct segment *s;
	uint64_t synced_lsn;
	enum db_err err;

	if (piece_count <= 0)
		return errmsg_set(em, DB_INVALID, "an empty record cannot be appended");
	err = decode_pieces(&r, pieces, (size_t)piece_count, em);
	if (err == DB_OK)
		err = prepare_append(w, &r, &s, &synced_lsn, em);
	if (err == DB_OK)
		err = finish_append(w, s, synced_lsn, &r, pieces, (size_t)piece_count, em);
	if (err == DB_OK)
		*out = r;
	return err;
}

enum db_err wal_append_piece(struct wal *w, struct wal_record *r, uint64_t offset, const uint8_t *piece, size_t len,
			     struct errmsg *em)
{
	const struct wal_dir dir = wal_dir_without_reserve(w->dir);
	struct wal_record verified = *r;
	uint8_t header[WAL_RECORD_HEADER_SIZE];
	struct segment *s;
	uint64_t synced_lsn;
	enum db_err err;

	if (offset > r->payload_len || len > r->payload_len - offset)
		return errmsg_set(em, DB_INVALID, "a piece lies outside record %" PRIu64, r->lsn);
	err = prepare_append(w, r, &s, &synced_lsn, em);
	if (err != DB_OK)
		return err;
	err = wal_file_write(&dir, s->fd, s->name, segment_next_payload(s) + offset, piece, len, em);
	if (err != DB_OK)
		return log_note_write(w, err);
	wal_file_start_writeback(&dir, s->fd, segment_next_payload(s) + offset, len);
	if (offset + len < r->payload_len)
		return DB_OK;
	err = wal_record_decode_payload(&verified, s->map + segment_next_payload(s), em);
	if (err != DB_OK)
		return err;
	wal_record_encode_header(r, header);
	return finish_append(w, s, synced_lsn, r, &(struct iovec){header, sizeof(header)}, 1, em);
}
