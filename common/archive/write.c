/* write.c - see archive.h: new files, and files that leave the archive. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/archive/archive.h"
#include "common/base/buf.h"
#include "common/file/dirs.h"
#include "common/file/write_all.h"

static enum db_err append(int fd, const uint8_t *bytes, size_t len, const char *name, struct errmsg *em)
{
	return write_all(fd, bytes, len) ? DB_OK : errmsg_errno(em, errno, "cannot write \"%s\"", name);
}

enum db_err archive_header_add(struct archive_header *h, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	struct wal_record r;
	enum db_err err = wal_record_decode(&r, bytes, len, em);

	if (err != DB_OK)
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 " of the log is damaged", h->last_lsn + 1);
	if (h->first_lsn == 0) {
		h->first_lsn = r.lsn;
		h->prev_checksum = r.prev_checksum;
	} else if (r.prev_checksum != h->last_checksum) {
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 " of the log does not continue the one before",
				  r.lsn);
	}
	h->last_lsn = r.lsn;
	h->last_term = r.term;
	h->last_checksum = r.checksum;
	h->has_deltas = h->has_deltas || r.has_deltas;
	h->bytes += len;
	return DB_OK;
}

/* copy is where the record lies while it is written and the cursor holds nothing. */
static enum db_err write_next(int fd, struct archive_header *h, struct wal_cursor *cursor, struct buf *copy,
			      const char *name, struct errmsg *em)
{
	struct wal_record r;
	const uint8_t *bytes;
	enum db_err err;
	size_t len;

	err = wal_cursor_next(cursor, &r, em);
	if (err != DB_OK)
		return err;
	bytes = wal_record_bytes(&r, &len);
	if (len > ARCHIVE_COPY_MAX) {
		err = archive_header_add(h, bytes, len, em);
		return err == DB_OK ? append(fd, bytes, len, name, em) : err;
	}
	buf_clear(copy);
	buf_put(copy, bytes, len);
	if (copy->failed)
		return errmsg_set(em, DB_NOMEM, "no memory to archive a record of %zu bytes", len);
	wal_cursor_seek(cursor, UINT64_MAX);
	err = archive_header_add(h, copy->data, len, em);
	if (err == DB_OK)
		err = append(fd, copy->data, len, name, em);
	if (err == DB_OK)
		wal_cursor_seek(cursor, h->last_lsn + 1);
	return err;
}

static enum db_err write_records(int fd, struct archive_header *h, struct wal_cursor *cursor, uint64_t last_lsn,
				 uint64_t bytes_max, const char *name, struct errmsg *em)
{
	uint8_t header[ARCHIVE_HEADER_SIZE] = {0};
	struct buf copy = {0};
	enum db_err err = append(fd, header, sizeof(header), name, em);

	while (err == DB_OK && h->last_lsn < last_lsn && h->bytes < bytes_max)
		err = write_next(fd, h, cursor, &copy, name, em);
	buf_fini(&copy);
	if (err != DB_OK)
		return err;
	archive_header_encode(h, header);
	if (!write_all_at(fd, header, sizeof(header), 0))
		return errmsg_errno(em, errno, "cannot write \"%s\"", name);
	return fsync(fd) == 0 ? DB_OK : errmsg_errno(em, errno, "cannot sync \"%s\"", name);
}

enum db_err archive_write(const char *path, const char *writer, const uint8_t cluster_id[16], struct wal_cursor *cursor,
			  uint64_t last_lsn, uint64_t bytes_max, struct archive_entry *entry, struct errmsg *em)
{
	const struct dirs_path partial = dirs_path("%s/%s.partial", path, writer);
	const int fd = open(partial.text, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	struct archive_header h = {.first_lsn = 0};
	char name[ARCHIVE_NAME_MAX];
	enum db_err err;

	if (fd < 0)
		return errmsg_errno(em, errno, "cannot create \"%s\"", partial.text);
	memcpy(h.cluster_id, cluster_id, sizeof(h.cluster_id));
	err = write_records(fd, &h, cursor, last_lsn, bytes_max, partial.text, em);
	close(fd);
	archive_name(h.first_lsn, h.last_lsn, name);
	if (err == DB_OK && rename(partial.text, dirs_path("%s/%s", path, name).text) != 0)
		err = errmsg_errno(em, errno, "cannot rename \"%s\"", partial.text);
	if (err == DB_OK)
		err = dirs_sync(path, em);
	else
		unlink(partial.text);
	*entry = (struct archive_entry){.first_lsn = h.first_lsn, .last_lsn = h.last_lsn, .size = h.bytes};
	return err;
}

enum db_err archive_supersede(const char *path, const struct archive_entry *entry, struct errmsg *em)
{
	char name[ARCHIVE_NAME_MAX];

	archive_name(entry->first_lsn, entry->last_lsn, name);
	if (rename(dirs_path("%s/%s", path, name).text, dirs_path("%s/%s.superseded", path, name).text) != 0 &&
	    errno != ENOENT)
		return errmsg_errno(em, errno, "cannot rename \"%s/%s\"", path, name);
	return dirs_sync(path, em);
}
