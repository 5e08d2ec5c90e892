/* salvage.c - see salvage.h. */
#include "replica/salvage/salvage.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "common/file/write_all.h"
#include "common/json/json.h"
#include "common/wal/wal.h"
#include "engine/query/schema_conn.h"
#include "replica/salvage/salvage_diff.h"

#define PATH_SIZE       640
#define WRITE_BYTES_MAX ((size_t)1 << 20)
/* So much text is written even below the low-space mark, which is enough for a usual tail. */
#define TEXT_BYTES_ALLOWED ((uint64_t)4 << 20)
/* Synced at a time: a node whose thread waits for one sync for some seconds counts as hung, and is killed. */
#define SYNC_BYTES ((uint64_t)32 << 20)

#define RECORDS    ".wal"
#define CHANGES    ".jsonl"
#define UNFINISHED ".new" /* end of a file's name until all of the salvage is written */

/* The records to be kept, at a glance. */
struct tail {
	struct wal_record first, last;
	uint64_t bytes;
	struct pgno_set changed;
};

/* ---- the tail */

static enum db_err read_tail(const struct salvage *s, uint64_t last_lsn, struct tail *t, struct errmsg *em)
{
	struct wal *wal = store_wal(s->store);
	struct wal_record r;
	enum db_err err = DB_OK;
	uint64_t lsn;

	for (lsn = s->keep_lsn + 1; lsn <= last_lsn; lsn++) {
		err = wal_read(wal, lsn, &r, em);
		if (err != DB_OK)
			return err;
		t->first = lsn == s->keep_lsn + 1 ? r : t->first;
		t->last = r;
		t->bytes += WAL_RECORD_HEADER_SIZE + r.payload_len;
		for (uint32_t i = 0; i < r.page_count; i++)
			if (!pgno_set_add(&t->changed, wal_record_pgno(&r, i)))
				return errmsg_set(em, DB_NOMEM, "no memory for a page map");
	}
	return DB_OK;
}

/* ---- files */

struct out_file {
	int fd;
	uint64_t unsynced_bytes;
};

static enum db_err put(void *arg, const void *bytes, size_t len, struct errmsg *em)
{
	struct out_file *f = arg;
	const uint8_t *at = bytes;

	for (size_t n; len > 0; at += n, len -= n) {
		n = len < WRITE_BYTES_MAX ? len : WRITE_BYTES_MAX;
		if (!write_all(f->fd, at, n))
			return errmsg_errno(em, errno, "cannot write a salvage file");
		f->unsynced_bytes += n;
		if (f->unsynced_bytes < SYNC_BYTES)
			continue;
		if (fdatasync(f->fd) != 0)
			return errmsg_errno(em, errno, "cannot sync a salvage file");
		f->unsynced_bytes = 0;
	}
	return DB_OK;
}

static enum db_err create(const char *stem, const char *ending, struct out_file *f, struct errmsg *em)
{
	const struct dirs_path path = dirs_path("%s%s" UNFINISHED, stem, ending);

	*f = (struct out_file){.fd = open(path.text, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)};
	return f->fd < 0 ? errmsg_errno(em, errno, "cannot create \"%s\"", path.text) : DB_OK;
}

static enum db_err finish(const struct out_file *f, enum db_err err, struct errmsg *em)
{
	if (f->fd < 0)
		return err;
	if (err == DB_OK && fsync(f->fd) != 0)
		err = errmsg_errno(em, errno, "cannot sync a salvage file");
	close(f->fd);
	return err;
}

static enum db_err give_name(const char *stem, const char *ending, struct errmsg *em)
{
	const struct dirs_path path = dirs_path("%s%s", stem, ending), old = dirs_path("%s" UNFINISHED, path.text);

	return rename(old.text, path.text) != 0 ? errmsg_errno(em, errno, "cannot rename \"%s\"", old.text) : DB_OK;
}

static enum db_err write_raw(const struct salvage *s, const struct tail *t, const char *stem, struct errmsg *em)
{
	struct wal_record r;
	uint64_t lsn;
	struct out_file f;
	enum db_err err = create(stem, RECORDS, &f, em);

	for (lsn = t->first.lsn; err == DB_OK && lsn <= t->last.lsn; lsn++) {
		err = wal_read(store_wal(s->store), lsn, &r, em);
		if (err == DB_OK)
			err = put(&f, r.payload - WAL_RECORD_HEADER_SIZE, WAL_RECORD_HEADER_SIZE + r.payload_len, em);
	}
	return finish(&f, err, em);
}

/* ---- the readable form */

static void add_time(struct json *to, const char *key, uint64_t wall_us)
{
	char text[32];

	clock_format(text, sizeof(text), wall_us, "%Y-%m-%dT%H:%M:%SZ");
	json_add_string(to, key, text);
}

static struct json *header_json(const struct salvage *s, const struct tail *t, const struct salvage_diff *d,
				const char *why_incomplete)
{
	struct json *to = json_new_object();
	char checksum[17];

	snprintf(checksum, sizeof(checksum), "%016" PRIx64, t->last.checksum);
	json_add_int(to, "salvage", 1);
	json_add_string(to, "cluster", hex_id(s->cluster_id).text);
	json_add_string(to, "node", s->node_id);
	add_time(to, "time", clock_wall_us());
	json_add_string(to, "reason", s->reason);
	json_add_bool(to, "certain", s->certain);
	json_add_int(to, "kept_lsn", (int64_t)s->keep_lsn);
	json_add_int(to, "first_lsn", (int64_t)t->first.lsn);
	json_add_int(to, "last_lsn", (int64_t)t->last.lsn);
	json_add_int(to, "first_term", (int64_t)t->first.term);
	json_add_int(to, "last_term", (int64_t)t->last.term);
	json_add_int(to, "record_bytes", (int64_t)t->bytes);
	json_add_string(to, "last_checksum", checksum);
	add_time(to, "written_from", t->first.time_us);
	add_time(to, "written_to", t->last.time_us);
	json_add_bool(to, "complete", why_incomplete[0] == '\0');
	json_add_string(to, "incomplete_why", why_incomplete);
	json_add_int(to, "schema_changes", (int64_t)d->schema_changes);
	json_add_int(to, "inserts", (int64_t)d->inserts);
	json_add_int(to, "updates", (int64_t)d->updates);
	json_add_int(to, "deletes", (int64_t)d->deletes);
	return to;
}

static enum db_err write_header(int fd, const struct salvage *s, const struct tail *t, const struct salvage_diff *d,
				const char *why_incomplete, struct errmsg *em)
{
	char line[SALVAGE_HEADER_BYTES];
	char *text = json_to_text(header_json(s, t, d, why_incomplete));
	size_t len = text == NULL ? 0 : strlen(text);
	enum db_err err = DB_OK;

	if (len == 0 || len >= sizeof(line)) {
		err = errmsg_set(em, DB_NOMEM, "no memory for a salvage header");
	} else {
		memset(line, ' ', sizeof(line));
		memcpy(line, text, len);
		line[sizeof(line) - 1] = '\n';
		if (!write_all_at(fd, line, sizeof(line), 0))
			err = errmsg_errno(em, errno, "cannot write a salvage header");
	}
	free(text);
	return err;
}

static enum db_err compare(const struct salvage *s, struct tail *t, struct salvage_diff *d, struct errmsg *em)
{
	const struct schema_conn_options options = {.extensions = s->extensions};
	enum db_err err = store_open_reader_at(s->store, s->keep_lsn, &d->before, em);

	d->changed = &t->changed;
	if (err == DB_OK)
		err = store_open_reader_at(s->store, t->last.lsn, &d->after, em);
	if (err == DB_OK)
		err = schema_conn_set_up(d->before, &options, em);
	if (err == DB_OK)
		err = schema_conn_set_up(d->after, &options, em);
	if (err == DB_OK)
		err = salvage_diff(d, em);
	sqlite3_close(d->after);
	sqlite3_close(d->before);
	return err;
}

/* The text can be many times as large as the records, and stays until an operator deletes it. It must not take the
 * space that this node, and others on its disk, need for writes. */
static uint64_t text_bytes_max(const struct salvage *s)
{
	const uint64_t share = wal_room_bytes(store_wal(s->store)) / 2;

	return MIN(MAX(share, TEXT_BYTES_ALLOWED), SALVAGE_TEXT_BYTES_MAX);
}

/* What cannot be made readable is no error: the records are kept already. What cannot be written is. */
static enum db_err write_readable(const struct salvage *s, struct tail *t, const char *stem, struct errmsg *em)
{
	struct salvage_diff d = {
	    .deadline_ms = clock_mono_ms() + SALVAGE_MS_MAX, .bytes_max = text_bytes_max(s), .write = put};
	struct errmsg why = {0};
	struct out_file f;
	enum db_err err = create(stem, CHANGES, &f, em);

	d.arg = &f;
	if (err == DB_OK)
		err = write_header(f.fd, s, t, &d, "broken off", em);
	if (err == DB_OK && lseek(f.fd, SALVAGE_HEADER_BYTES, SEEK_SET) < 0)
		err = errmsg_errno(em, errno, "cannot write a salvage file");
	if (err == DB_OK && compare(s, t, &d, &why) != DB_OK)
		log_warn("salvage: records %" PRIu64 "..%" PRIu64 " are kept, but not all of them readable: %s",
			 t->first.lsn, t->last.lsn, why.text);
	if (err == DB_OK)
		err = write_header(f.fd, s, t, &d, why.text, em);
	return finish(&f, err, em);
}

/* ---- what is there */

static bool ends_with(const char *text, const char *end)
{
	size_t len = strlen(text), end_len = strlen(end);

	return len >= end_len && strcmp(text + len - end_len, end) == 0;
}

static bool holds_checksum(const char *dir, const char *name, uint64_t checksum)
{
	char wanted[64], header[SALVAGE_HEADER_BYTES + 1];

	snprintf(wanted, sizeof(wanted), "\"last_checksum\":\"%016" PRIx64 "\"", checksum);
	textfile_read_start(header, sizeof(header), dirs_path("%s/%s", dir, name).text);
	return strstr(header, wanted) != NULL;
}

/* Was this very tail kept before a crash, or before a cut that failed? */
static bool is_kept(const char *dir, const struct tail *t)
{
	const char *name;
	char end[64];
	bool found = false;

	snprintf(end, sizeof(end), "-%" PRIu64 "-%" PRIu64 CHANGES, t->first.lsn, t->last.lsn);
	for (DIR *d = opendir(dir); dirs_next(d, &name);)
		found = found || (ends_with(name, end) && holds_checksum(dir, name, t->last.checksum));
	return found;
}

/* Removes files that a failed or interrupted salvage has left. They may be as large as the log, and each salvage writes
 * its own. */
static void remove_unfinished(const char *dir)
{
	const char *name;

	for (DIR *d = opendir(dir); dirs_next(d, &name);)
		if (ends_with(name, UNFINISHED) && unlinkat(dirfd(d), name, 0) != 0)
			log_warn("\"%s/%s\" cannot be removed: %s", dir, name, strerror(errno));
}

static enum db_err keep_tail(const struct salvage *s, struct tail *t, const char *dir, struct errmsg *em)
{
	char stem[PATH_SIZE], now[32];
	enum db_err err;

	if (mkdir(dir, 0700) != 0 && errno != EEXIST)
		return errmsg_errno(em, errno, "cannot create \"%s\"", dir);
	remove_unfinished(dir);
	clock_format(now, sizeof(now), clock_wall_us(), "%Y%m%dT%H%M%SZ");
	snprintf(stem, sizeof(stem), "%.500s/%s-%" PRIu64 "-%" PRIu64, dir, now, t->first.lsn, t->last.lsn);
	err = write_raw(s, t, stem, em);
	if (err == DB_OK)
		err = write_readable(s, t, stem, em);
	if (err == DB_OK)
		err = give_name(stem, RECORDS, em);
	if (err == DB_OK)
		err = give_name(stem, CHANGES, em);
	if (err != DB_OK)
		remove_unfinished(dir);
	if (err == DB_OK)
		err = dirs_sync(dir, em);
	if (err == DB_OK)
		err = dirs_sync_parent(dir, em);
	if (err == DB_OK)
		log_warn("salvage: records %" PRIu64 "..%" PRIu64 ", which only this node has, are kept as %s" CHANGES,
			 t->first.lsn, t->last.lsn, stem);
	return err;
}

enum db_err salvage_keep(const struct salvage *s, bool *kept, struct errmsg *em)
{
	const struct dirs_path dir = dirs_path("%s" SALVAGE_SUFFIX, s->dir);
	struct tail t = {0};
	enum db_err err = read_tail(s, store_tip_lsn(s->store), &t, em);

	*kept = err == DB_OK && t.changed.count > 0;
	if (*kept && !is_kept(dir.text, &t))
		err = keep_tail(s, &t, dir.text, em);
	pgno_set_fini(&t.changed);
	return err;
}
