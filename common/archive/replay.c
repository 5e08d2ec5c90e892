/* replay.c - see replay.h. */
#include "common/archive/replay.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/archive/host_marks.h"
#include "common/file/write_all.h"
#include "common/store/checksum.h"
#include "common/wal/page_delta.h"

#define UNDO_BYTES ((off_t)256 << 20)

struct replay_state replay_state_of(const struct backup_info *info, int fd)
{
	return (struct replay_state){.fd = fd,
				     .pos = info->pos,
				     .record_checksum = info->record_checksum,
				     .db_checksum = info->db_checksum,
				     .time_us = info->time_us,
				     .db_size_pages = (uint32_t)(info->size_bytes / WAL_PAGE_SIZE)};
}

/* ---- one record onto the file */

/* The page as the file has it, zeros beyond the database's end; takes it out of the checksum. */
static enum db_err take_page(const struct replay_state *s, uint32_t pgno, uint8_t *page, uint64_t *checksum,
			     struct errmsg *em)
{
	ssize_t n = 0;

	if (pgno <= s->db_size_pages)
		n = pread(s->fd, page, WAL_PAGE_SIZE, (off_t)(pgno - 1) * WAL_PAGE_SIZE);
	if (n < 0)
		return errmsg_errno(em, errno, "cannot read page %" PRIu32 " of the copy", pgno);
	memset(page + n, 0, WAL_PAGE_SIZE - (size_t)n); /* a hole at the end: zeros */
	*checksum ^= checksum_page(pgno, page);
	return DB_OK;
}

static enum db_err put_page(const struct replay_state *s, uint32_t pgno, const uint8_t *page, struct errmsg *em)
{
	if (!write_all_at(s->fd, page, WAL_PAGE_SIZE, (off_t)(pgno - 1) * WAL_PAGE_SIZE))
		return errmsg_errno(em, errno, "cannot write page %" PRIu32 " of the copy", pgno);
	return DB_OK;
}

/* An entry of the undo log is a page, a delta, or with pgno 0 the state before a record. Its pgno and length follow it.
 * archive_replay_undo() checks for write errors. */
static void put_undo(const struct replay_state *s, uint32_t pgno, const void *bytes, size_t len)
{
	if (s->undo != NULL && fwrite(bytes, 1, len, s->undo) == len)
		fwrite((uint32_t[]){pgno, (uint32_t)len}, sizeof(uint32_t), 2, s->undo);
}

static bool read_backwards(FILE *file, void *out, size_t len)
{
	return fseeko(file, -(off_t)len, SEEK_CUR) == 0 && fread(out, 1, len, file) == len &&
	       fseeko(file, -(off_t)len, SEEK_CUR) == 0;
}

enum db_err archive_replay_undo(struct replay_state *s, struct errmsg *em)
{
	uint8_t bytes[WAL_PAGE_SIZE], image[WAL_PAGE_SIZE];
	const uint32_t size_pages = s->db_size_pages;
	uint64_t checksum = s->db_checksum;
	struct {
		uint32_t pgno, len;
	} entry;

	if (s->undo == NULL || ftello(s->undo) == 0)
		return errmsg_set(em, DB_NOTFOUND, "the undo log is empty");
	for (;;) {
		if (ferror(s->undo) || !read_backwards(s->undo, &entry, sizeof(entry)) || entry.len > sizeof(bytes) ||
		    !read_backwards(s->undo, bytes, entry.len))
			return errmsg_set(em, DB_IO, "cannot use the undo log; the disk may be full");
		if (entry.pgno == 0)
			break;
		if (take_page(s, entry.pgno, image, &checksum, em) != DB_OK)
			return em->err;
		if (entry.len == sizeof(image))
			memcpy(image, bytes, sizeof(image));
		else
			page_delta_apply(image, bytes, entry.len);
		checksum ^= checksum_page(entry.pgno, image);
		if (put_page(s, entry.pgno, image, em) != DB_OK)
			return em->err;
	}
	memcpy(s, bytes, sizeof(*s));
	if (s->db_size_pages != size_pages && ftruncate(s->fd, (off_t)s->db_size_pages * WAL_PAGE_SIZE) != 0)
		return errmsg_errno(em, errno, "cannot resize the copy");
	return checksum == s->db_checksum ? DB_OK : errmsg_set(em, DB_CORRUPT, "the undo log is damaged");
}

static enum db_err apply(struct replay_state *s, const struct wal_record *r, struct errmsg *em)
{
	uint64_t checksum = s->db_checksum;
	uint8_t image[WAL_PAGE_SIZE], old[WAL_PAGE_SIZE], delta[PAGE_DELTA_MAX];
	struct wal_pages pages;
	struct wal_page page;
	enum db_err err = DB_OK;
	uint32_t pgno;
	size_t len;

	if (s->undo != NULL && ftello(s->undo) > MAX(UNDO_BYTES, (off_t)s->db_size_pages * WAL_PAGE_SIZE))
		rewind(s->undo);
	put_undo(s, 0, s, sizeof(*s));
	for (pgno = r->db_size_pages + 1; pgno <= s->db_size_pages && err == DB_OK; pgno++)
		if ((err = take_page(s, pgno, old, &checksum, em)) == DB_OK)
			put_undo(s, pgno, old, sizeof(old));
	for (wal_pages_begin(&pages, r); err == DB_OK && wal_pages_next(&pages, &page);) {
		err = take_page(s, page.pgno, old, &checksum, em);
		if (err != DB_OK)
			break;
		memcpy(image, page.image != NULL ? page.image : old, sizeof(image));
		if (page.image == NULL)
			page_delta_apply(image, page.delta, page.delta_len);
		if (s->undo != NULL && page_delta_make(image, old, delta, &len))
			put_undo(s, page.pgno, delta, len);
		else
			put_undo(s, page.pgno, old, sizeof(old));
		checksum ^= checksum_page(page.pgno, image);
		err = put_page(s, page.pgno, image, em);
	}
	if (err == DB_OK && r->db_size_pages != s->db_size_pages &&
	    ftruncate(s->fd, (off_t)r->db_size_pages * WAL_PAGE_SIZE) != 0)
		err = errmsg_errno(em, errno, "cannot resize the copy");
	if (err != DB_OK)
		return err;
	if (checksum != r->db_checksum)
		return errmsg_set(em, DB_CORRUPT,
				  "record %" PRIu64 ": the database's checksum is %016" PRIx64 " after it, %016" PRIx64
				  " at its writer",
				  r->lsn, checksum, r->db_checksum);
	s->pos = (struct wal_pos){.term = r->term, .lsn = r->lsn};
	s->record_checksum = r->checksum;
	s->db_checksum = checksum;
	s->db_size_pages = r->db_size_pages;
	s->time_us = r->time_us;
	return DB_OK;
}

/* ---- which records */

/* Finds the LSN of the last record that is not later; 0: there is none. Times go back where a clock that had run ahead
 * was put right, so the search begins with the last file. Only files that may hold the record are read: those that
 * begin no later than the time, those after which times go back, and the last one. A file that cannot be read
 * is passed over: if it is needed, the replay itself reads it or fails on it. */
static enum db_err find_time(const struct archive_list *list, const char *path, const uint8_t cluster_id[16],
			     uint64_t after_lsn, uint64_t time_us, uint64_t *lsn, struct errmsg *em)
{
	const struct archive_entry **files = calloc(list->count + 1, sizeof(*files));
	const struct archive_entry *entry = archive_list_find(list, after_lsn + 1);
	uint64_t next_us = 0;
	size_t count = 0;

	*lsn = 0;
	if (files == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	for (; entry != NULL && count < list->count; entry = archive_list_find(list, entry->last_lsn + 1))
		files[count++] = entry;
	while (count > 0 && *lsn == 0) {
		struct archive_file f;
		struct wal_record r;
		bool has_record = archive_file_open(&f, path, files[--count], cluster_id, NULL) == DB_OK &&
				  archive_file_next(&f, &r, NULL) == DB_OK;
		const uint64_t first_us = has_record ? r.time_us : 0;

		while (has_record && (first_us <= time_us || next_us < first_us)) {
			if (r.lsn > after_lsn && r.time_us <= time_us)
				*lsn = r.lsn;
			has_record = archive_file_next(&f, &r, NULL) == DB_OK;
		}
		archive_file_close(&f);
		next_us = first_us;
	}
	free(files);
	return DB_OK;
}

/* Skips what the database has already; what it has last must be the same record here. */
static enum db_err skip_to(struct archive_file *f, const struct replay_state *s, struct errmsg *em)
{
	struct wal_record r;
	enum db_err err = DB_OK;

	while (err == DB_OK && f->next_lsn <= s->pos.lsn)
		err = archive_file_next(f, &r, em);
	if (err == DB_OK && f->next_prev != s->record_checksum)
		err = errmsg_set(em, DB_INVALID,
				 "archive file \"%s\" does not belong to this database: its record %" PRIu64
				 " is a different one",
				 f->name, s->pos.lsn);
	return err;
}

enum db_err archive_replay_file(struct replay_state *s, struct archive_file *f, uint64_t last_lsn, struct errmsg *em)
{
	struct wal_record r;
	enum db_err err = skip_to(f, s, em);

	while (err == DB_OK && s->pos.lsn < last_lsn) {
		err = archive_file_next(f, &r, em);
		if (err == DB_NOTFOUND)
			return DB_OK;
		if (err == DB_OK)
			err = apply(s, &r, em);
	}
	return err;
}

/* Reads on to a later record. Those before it are applied, because find_time() may have failed to read this file. */
static enum db_err replay_to_time(struct replay_state *s, struct archive_file *f, uint64_t time_us, bool *needs_later,
				  struct errmsg *em)
{
	struct wal_record r;
	enum db_err err;

	while ((err = archive_file_next(f, &r, em)) == DB_OK && r.time_us <= time_us)
		if ((err = apply(s, &r, em)) != DB_OK)
			return err;
	*needs_later = err == DB_NOTFOUND;
	return *needs_later ? DB_OK : err;
}

enum db_err archive_replay_end(const struct replay_state *s, const char *path, const struct replay_goal *goal,
			       struct errmsg *em)
{
	if (goal->until == REPLAY_TO_END || goal->may_end)
		return DB_OK;
	if (goal->until == REPLAY_TO_LSN)
		return errmsg_set(em, DB_GAP, "the archive \"%s\" ends at LSN %" PRIu64 ", before LSN %" PRIu64, path,
				  s->pos.lsn, goal->lsn);
	return errmsg_set(
	    em, DB_GAP,
	    "the archive \"%s\" ends at LSN %" PRIu64
	    ", before that time, so that later changes may be missing: restore to that LSN, or to the end",
	    path, s->pos.lsn);
}

/* No file holds the next record. */
static enum db_err missing(const struct replay_state *s, const struct replay_goal *goal,
			   const struct archive_list *list, const char *path, struct errmsg *em)
{
	const struct archive_entry *after = archive_list_after(list, s->pos.lsn + 1);
	char name[ARCHIVE_NAME_MAX];

	if (after == NULL)
		return archive_replay_end(s, path, goal, em);
	archive_name(after->first_lsn, after->last_lsn, name);
	return errmsg_set(em, DB_GAP,
			  "the archive \"%s\" lacks the records %" PRIu64 " to %" PRIu64 ": \"%s\" is the next file",
			  path, s->pos.lsn + 1, after->first_lsn - 1, name);
}

/* No gap shows that a later master has continued the log in the directory of another host. */
static enum db_err check_hosts(const struct replay_state *s, const struct archive_list *list, const char *path,
			       struct errmsg *em)
{
	uint64_t end_lsn = s->pos.lsn;
	struct errmsg why = {0};

	if (host_marks_check(path, &why) == DB_OK)
		return DB_OK;
	for (size_t i = 0; i < list->count; i++)
		end_lsn = MAX(end_lsn, list->entries[i].last_lsn);
	return errmsg_set(em, why.err,
			  "the archive may end early, because %s; merge \"%s\" with the same folder of all hosts, or "
			  "accept this end with --to-lsn %" PRIu64,
			  why.text, path, end_lsn);
}

enum db_err archive_replay_check_goal(const struct replay_state *s, const struct replay_goal *goal, struct errmsg *em)
{
	if (goal->until == REPLAY_TO_LSN && goal->lsn < s->pos.lsn)
		return errmsg_set(em, DB_INVALID, "the backup is of LSN %" PRIu64 ", later than LSN %" PRIu64,
				  s->pos.lsn, goal->lsn);
	if (goal->until == REPLAY_TO_TIME && s->time_us == 0)
		return errmsg_set(em, DB_INVALID, "the time of the backup is not known: restore to an LSN");
	return DB_OK;
}

enum db_err archive_replay(struct replay_state *s, const char *path, const uint8_t cluster_id[16],
			   const struct replay_goal *goal, struct errmsg *em)
{
	uint64_t last_lsn = goal->until == REPLAY_TO_LSN ? goal->lsn : UINT64_MAX;
	bool needs_later = goal->until == REPLAY_TO_TIME; /* only a later record shows that none is missing */
	struct archive_list list = {0};
	enum db_err err = archive_replay_check_goal(s, goal, em);

	if (err == DB_OK)
		err = archive_list_read(&list, path, em);
	if (err == DB_OK && goal->until == REPLAY_TO_END)
		err = check_hosts(s, &list, path, em);
	if (err == DB_OK && goal->until == REPLAY_TO_TIME)
		err = find_time(&list, path, cluster_id, s->pos.lsn, goal->time_us, &last_lsn, em);
	if (err == DB_OK && goal->until == REPLAY_TO_TIME && last_lsn == 0 && goal->time_us < s->time_us)
		err = errmsg_set(em, DB_INVALID, "the backup is from a later time");
	while (err == DB_OK && (s->pos.lsn < last_lsn || needs_later)) {
		const struct archive_entry *entry = archive_list_find(&list, s->pos.lsn + 1);
		struct archive_file f;

		if (entry == NULL) {
			err = missing(s, goal, &list, path, em);
			break;
		}
		err = archive_file_open(&f, path, entry, cluster_id, em);
		if (err == DB_OK)
			err = archive_replay_file(s, &f, last_lsn, em);
		if (err == DB_OK && needs_later)
			err = replay_to_time(s, &f, goal->time_us, &needs_later, em);
		archive_file_close(&f);
	}
	archive_list_fini(&list);
	return err;
}
