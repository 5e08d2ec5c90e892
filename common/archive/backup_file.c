/* backup_file.c - see backup_file.h. */
#include "common/archive/backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/hex.h"
#include "common/file/lock.h"
#include "common/file/textfile.h"
#include "common/file/write_all.h"
#include "common/file/owner.h"
#include "common/store/checksum.h"
#include "common/file/dirs.h"
#include "common/base/time_text.h"

#define SYNC_EVERY_BYTES ((uint64_t)64 << 20) /* so that the last sync has little left to do */

struct backup_writer {
	char path[PATH_MAX];
	struct dirs_path partial, partial_info;
	bool force;
	int fd;
	bool finished;
	uint64_t size;
	uint64_t synced;
	uint64_t checksum;           /* of the whole pages so far */
	uint8_t page[WAL_PAGE_SIZE]; /* the first bytes of the page after them */
};

/* ---- FILE.json */

static bool parse_hex(const char *text, uint64_t *out)
{
	if (text == NULL || strlen(text) != 16 || !hex_is_digits(text, 16))
		return false;
	*out = strtoull(text, NULL, 16);
	return true;
}

static bool parse_number(const struct json *object, const char *key, uint64_t *out)
{
	const struct json *v = json_get(object, key);

	if (json_type_of(v) != JSON_INTEGER || json_as_int(v) < 0)
		return false;
	*out = (uint64_t)json_as_int(v);
	return true;
}

enum db_err backup_info_decode(struct backup_info *info, const struct json *json, const char *path, struct errmsg *em)
{
	uint64_t format;
	const char *node = json_get_string(json, "node"), *cluster = json_get_string(json, "cluster");

	if (!parse_number(json, "format", &format))
		return errmsg_set(em, DB_INVALID, "\"%s\" does not describe a backup", path);
	if (format != BACKUP_FORMAT)
		return errmsg_set(em, DB_INVALID, "\"%s\" has format %" PRIu64 ", this program knows %d", path, format,
				  BACKUP_FORMAT);
	if (cluster == NULL || !hex_parse(info->cluster_id, 16, cluster) ||
	    !parse_number(json, "lsn", &info->pos.lsn) || !parse_number(json, "term", &info->pos.term) ||
	    !parse_number(json, "time_us", &info->time_us) || !parse_number(json, "size_bytes", &info->size_bytes) ||
	    !parse_hex(json_get_string(json, "record_checksum"), &info->record_checksum) ||
	    !parse_hex(json_get_string(json, "db_checksum"), &info->db_checksum) || node == NULL)
		return errmsg_set(em, DB_CORRUPT, "\"%s\" is damaged", path);
	snprintf(info->node, sizeof(info->node), "%s", node);
	return DB_OK;
}

enum db_err backup_info_load(struct backup_info *info, const char *path, struct errmsg *em)
{
	const struct dirs_path name = dirs_path("%s.json", path);
	struct json *json;
	enum db_err err;

	memset(info, 0, sizeof(*info));
	err = json_load(&json, name.text, em);
	if (err == DB_INVALID) {
		errmsg_context(em, "a backup's description is damaged");
		return em->err = DB_CORRUPT;
	}
	if (err == DB_OK)
		err = backup_info_decode(info, json, name.text, em);
	json_free(json);
	return err;
}

struct json *backup_info_to_json(const struct backup_info *info)
{
	char record_checksum[17], db_checksum[17];
	struct json *to = json_new_object();

	snprintf(record_checksum, sizeof(record_checksum), "%016" PRIx64, info->record_checksum);
	snprintf(db_checksum, sizeof(db_checksum), "%016" PRIx64, info->db_checksum);
	json_add_int(to, "format", BACKUP_FORMAT);
	json_add_string(to, "cluster", hex_id(info->cluster_id).text);
	json_add_string(to, "node", info->node);
	json_add_int(to, "lsn", (int64_t)info->pos.lsn);
	json_add_int(to, "term", (int64_t)info->pos.term);
	json_add_string(to, "time", time_text(info->time_us).text);
	json_add_int(to, "time_us", (int64_t)info->time_us);
	json_add_string(to, "record_checksum", record_checksum);
	json_add_string(to, "db_checksum", db_checksum);
	json_add_int(to, "size_bytes", (int64_t)info->size_bytes);
	return to;
}

/* Renames `from` to `to`, which may exist only with force. */
static enum db_err put_in_place(const char *from, const char *to, bool force, struct errmsg *em)
{
	if (renameat2(AT_FDCWD, from, AT_FDCWD, to, force ? 0 : RENAME_NOREPLACE) == 0)
		return DB_OK;
	if (!force && errno == EINVAL && link(from, to) == 0) { /* a file system without RENAME_NOREPLACE */
		unlink(from);
		return DB_OK;
	}
	return errmsg_errno(em, errno, "cannot rename \"%s\" to \"%s\"", from, to);
}

/* ---- FILE */

/* SQLite applies a journal that it finds beside a file, even if it belongs to an earlier file of that name. */
static const char *const journals[] = {"-journal", "-wal"};

static enum db_err check_free(const char *path, struct errmsg *em)
{
	struct stat st;

	if (lstat(path, &st) == 0)
		return errmsg_set(em, DB_EXISTS, "\"%s\" is there already; --force replaces it", path);
	for (size_t i = 0; i < sizeof(journals) / sizeof(*journals); i++)
		if (lstat(dirs_path("%s%s", path, journals[i]).text, &st) == 0 && st.st_size > 0)
			return errmsg_set(em, DB_EXISTS, "\"%s%s\" would damage the backup; --force removes it", path,
					  journals[i]);
	return DB_OK;
}

enum db_err backup_writer_create(struct backup_writer **out, const char *path, bool force, struct errmsg *em)
{
	const struct dirs_path partial = dirs_path("%s.partial", path);
	enum db_err err;
	int fd;

	*out = NULL;
	if (!force && check_free(path, em) != DB_OK)
		return DB_EXISTS;
	if (path[0] == '\0' || strlen(path) >= PATH_MAX)
		return errmsg_set(em, DB_INVALID, "\"%s\" is not a valid file name", path);
	err = file_lock(&fd, partial.text, O_WRONLY | O_CREAT, LOCK_EX | LOCK_NB, em);
	if (err == DB_BUSY)
		return errmsg_set(em, err, "\"%s\" is being written by another process", partial.text);
	if (err != DB_OK)
		return err;
	if ((*out = malloc(sizeof(**out))) == NULL) {
		unlink(partial.text);
		close(fd);
		return errmsg_set(em, DB_NOMEM, "no memory to write a backup");
	}
	**out = (struct backup_writer){.partial = partial, .force = force, .fd = fd};
	(*out)->partial_info = dirs_path("%s.json.partial", path);
	strcpy((*out)->path, path);
	if (!force && check_free(path, em) != DB_OK) /* another writer may have finished since the first check */
		return DB_EXISTS;
	return backup_writer_restart(*out, em);
}

enum db_err backup_writer_restart(struct backup_writer *w, struct errmsg *em)
{
	w->size = w->synced = w->checksum = 0;
	if (ftruncate(w->fd, 0) != 0 || lseek(w->fd, 0, SEEK_SET) != 0)
		return errmsg_errno(em, errno, "cannot empty \"%s\"", w->partial.text);
	return DB_OK;
}

/* Adds bytes to the checksum, a page at a time. */
static void add_pages(struct backup_writer *w, const uint8_t *bytes, size_t len)
{
	size_t used = w->size % WAL_PAGE_SIZE, n;
	uint64_t pages = w->size / WAL_PAGE_SIZE;

	for (; len > 0; bytes += n, len -= n) {
		n = WAL_PAGE_SIZE - used < len ? WAL_PAGE_SIZE - used : len;
		memcpy(w->page + used, bytes, n);
		used += n;
		if (used < WAL_PAGE_SIZE)
			continue;
		used = 0;
		w->checksum ^= checksum_page((uint32_t)++pages, w->page);
	}
}

enum db_err backup_writer_put(struct backup_writer *w, const void *bytes, size_t len, struct errmsg *em)
{
	if (!write_all(w->fd, bytes, len))
		return errmsg_errno(em, errno, "cannot write \"%s\"", w->partial.text);
	add_pages(w, bytes, len);
	w->size += len;
	if (w->size - w->synced < SYNC_EVERY_BYTES)
		return DB_OK;
	w->synced = w->size;
	if (fdatasync(w->fd) != 0)
		return errmsg_errno(em, errno, "cannot sync \"%s\"", w->partial.text);
	return DB_OK;
}

uint64_t backup_writer_size(const struct backup_writer *w)
{
	return w->size;
}

enum db_err backup_writer_prepare(struct backup_writer *w, const struct backup_info *info, struct errmsg *em)
{
	char path[PATH_MAX];
	const char *dir = dirname(strcpy(path, w->path));

	if (w->size != info->size_bytes)
		return errmsg_set(em, DB_CORRUPT, "%" PRIu64 " bytes came, %" PRIu64 " were announced", w->size,
				  info->size_bytes);
	if (w->checksum != info->db_checksum)
		return errmsg_set(em, DB_CORRUPT,
				  "the copy's database checksum is %016" PRIx64 ", %016" PRIx64 " was announced",
				  w->checksum, info->db_checksum);
	if (fsync(w->fd) != 0)
		return errmsg_errno(em, errno, "cannot sync \"%s\"", w->partial.text);
	if (!owner_give(w->fd, dir)) /* a backup that root makes in another user's directory belongs to that user */
		return errmsg_errno(em, errno, "cannot give away \"%s\"", w->path);
	return textfile_write_json(w->partial_info.text, backup_info_to_json(info),
				   &(struct textfile_options){.not_secret = true, .indented = true, .owner_dir = dir},
				   em);
}

enum db_err backup_writer_finish(struct backup_writer *w, struct errmsg *em)
{
	/* A FILE.json without its FILE was left by an interrupted attempt, and may always be replaced. */
	enum db_err err = put_in_place(w->partial_info.text, dirs_path("%s.json", w->path).text, true, em);

	for (size_t i = 0; i < sizeof(journals) / sizeof(*journals) && w->force && err == DB_OK; i++)
		if (unlink(dirs_path("%s%s", w->path, journals[i]).text) != 0 && errno != ENOENT)
			err = errmsg_errno(em, errno, "cannot remove \"%s%s\"", w->path, journals[i]);
	if (err == DB_OK)
		err = dirs_sync_parent(w->path, em);
	if (err == DB_OK)
		err = put_in_place(w->partial.text, w->path, w->force, em);
	if (err != DB_OK)
		return err;
	w->finished = true;
	return dirs_sync_parent(w->path, em);
}

void backup_writer_free(struct backup_writer *w)
{
	if (w == NULL)
		return;
	if (!w->finished) {
		unlink(w->partial_info.text);
		unlink(w->partial.text);
	}
	close(w->fd);
	free(w);
}
