/* target.c - see target.h. */
#include "common/archive/target.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "common/archive/log_objects.h"
#include "common/base/hex.h"
#include "common/base/known_texts.h"
#include "common/file/dirs.h"
#include "common/file/spill.h"

/* An object has at most so many bytes of records, or one larger record. A batch is smaller, so that the records that
 * arrive until the archiver looks again do not need a second object. */
#define OBJECT_RECORDS_MAX ((size_t)64 << 20)
#define BATCH_MAX          ((uint64_t)48 << 20)
#define UPLOAD_MS          5000u /* that an upload may take beside three intervals */
#define ATTEMPTS           4     /* the archiver then reports the error, and tries again */

struct bucket_options archive_bucket_options(const struct cluster_config *config)
{
	return (struct bucket_options){.url = config->archive.url,
				       .endpoint = config->archive.endpoint,
				       .region = config->archive.region,
				       .ca_file = config->archive.ca_file,
				       .credentials_file = config->archive.credentials_file};
}

uint64_t archive_lag_limit_ms(const struct cluster_config *config)
{
	return 3 * config->archive.interval_ms + UPLOAD_MS;
}

bool archive_is_same_url(const char *a, const char *b)
{
	struct config_bucket_url x, y;

	return config_parse_bucket_url(&x, a) && config_parse_bucket_url(&y, b) && strcmp(x.bucket, y.bucket) == 0 &&
	       strcmp(x.prefix, y.prefix) == 0;
}

enum db_err archive_target_check(const struct cluster_config *config, struct errmsg *em)
{
	struct archive_target t = {.config = config};
	struct object_keys keys;
	enum db_err err = object_keys_load(&keys, config->archive.key_file, em);

	if (err == DB_OK && config->archive.url[0] != '\0')
		err = archive_target_open(&t, false, em);
	archive_target_close(&t);
	return err;
}

enum db_err archive_target_conflict(const struct cluster_config *config, struct wal_pos pos, struct errmsg *em)
{
	return errmsg_set(em, DB_DIVERGED,
			  ARCHIVE_CONFLICT
			  ": it has records of term %" PRIu64 " that this master "
			  "lacks (LSN %" PRIu64 "). This cluster's disks were rolled back or copied, and an archive "
			  "cannot hold two histories. To keep the archive's data, restore from it. To keep this "
			  "cluster's data, set another %s, or stop the other copy and move the folder %s out of the "
			  "archive",
			  pos.term, pos.lsn, config->archive.dir[0] != '\0' ? "archive.dir" : "archive.url",
			  hex_id(config->cluster_id).text);
}

enum db_err archive_target_open(struct archive_target *t, bool creates, struct errmsg *em)
{
	struct bucket_options options = archive_bucket_options(t->config);
	const char *dir = t->config->archive.dir;
	enum db_err err;

	options.attempts = ATTEMPTS;
	options.cancelled = t->cancelled;
	options.arg = t->arg;
	if (dir[0] == '\0')
		return t->bucket != NULL ? DB_OK : bucket_open(&t->bucket, &options, em);
	if (t->path == NULL && (t->path = strdup(archive_path(dir, t->config->cluster_id).text)) == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	err = creates ? dirs_create(dir, em) : DB_OK;
	return creates && err == DB_OK ? dirs_create(t->path, em) : err;
}

void archive_target_close(struct archive_target *t)
{
	bucket_close(t->bucket);
	free(t->path);
	t->bucket = NULL;
	t->path = NULL;
}

/* Requests cost money, so a bucket gets large batches, unless the log would be trimmed before one is full. */
uint64_t archive_target_batch_bytes(const struct archive_target *t)
{
	const uint64_t segment = t->config->store.segment_size_bytes, share = t->config->log.max_bytes / 8;

	return t->bucket == NULL ? segment : share < BATCH_MAX ? share : BATCH_MAX;
}

enum db_err archive_target_list(struct archive_target *t, uint64_t after_lsn, struct archive_list *list,
				struct errmsg *em)
{
	size_t kept = 0;
	enum db_err err;

	if (t->bucket != NULL)
		return log_objects_list(list, t->bucket, t->config->cluster_id, after_lsn, em);
	err = archive_list_read(list, t->path, em);
	for (size_t i = 0; i < list->count; i++)
		if (list->entries[i].last_lsn > after_lsn)
			list->entries[kept++] = list->entries[i];
	list->count = kept;
	return err;
}

enum db_err archive_target_end(struct archive_target *t, struct wal_pos known, uint64_t *lsn, struct errmsg *em)
{
	struct archive_list list = {0};
	const enum db_err err = archive_target_list(t, known.lsn, &list, em);

	*lsn = known.lsn;
	for (size_t i = 0; i < list.count; i++)
		if (list.entries[i].last_lsn > *lsn && (t->bucket == NULL || list.entries[i].term >= known.term))
			*lsn = list.entries[i].last_lsn;
	archive_list_fini(&list);
	return err;
}

enum db_err archive_target_get(struct archive_target *t, struct archive_entry *entry, struct errmsg *em)
{
	struct archive_header h;
	enum db_err err;

	if (t->bucket != NULL)
		return DB_OK;
	err = archive_read_header(&h, t->path, entry, em);
	if (err == DB_OK) {
		entry->term = h.last_term;
		entry->checksum = h.last_checksum;
	}
	return err;
}

enum db_err archive_target_set_aside(struct archive_target *t, const struct archive_entry *entry, struct errmsg *em)
{
	return t->bucket != NULL ? DB_OK : archive_supersede(t->path, entry, em);
}

/* ---- writing an object */

/* Bytes of a known maximum size. Memory is used only as far as they are written, and a huge record goes to the disk. */
struct staging {
	struct spill room;
	size_t len;
};

static enum db_err staging_open(struct staging *s, const struct archive_target *t, size_t size, struct errmsg *em)
{
	void *map;

	if (size > 2 * OBJECT_RECORDS_MAX)
		return spill_open(&s->room, t->node_id, size, em);
	map = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (map == MAP_FAILED)
		return errmsg_errno(em, errno, "cannot allocate %zu bytes for an object", size);
	s->room = (struct spill){map, size};
	return DB_OK;
}

static enum db_err staging_put(void *arg, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	struct staging *s = arg;

	if (len > s->room.size - s->len)
		return errmsg_set(em, DB_TOO_LARGE, "an object is larger than expected");
	memcpy(s->room.data + s->len, bytes, len);
	s->len += len;
	return DB_OK;
}

/* Builds an archive file of the records from the cursor on. */
static enum db_err stage_file(struct staging *file, const struct archive_target *t, struct wal_cursor *cursor,
			      struct archive_entry *entry, struct errmsg *em)
{
	struct archive_header h = {.last_lsn = entry->first_lsn - 1};
	struct wal_record r;
	enum db_err err = DB_OK;
	size_t len;

	memcpy(h.cluster_id, t->config->cluster_id, sizeof(h.cluster_id));
	file->len = ARCHIVE_HEADER_SIZE;
	while (err == DB_OK && h.last_lsn < entry->last_lsn && (err = wal_cursor_next(cursor, &r, em)) == DB_OK) {
		const uint8_t *bytes = wal_record_bytes(&r, &len);

		if (h.bytes > 0 && h.bytes + len > OBJECT_RECORDS_MAX)
			break;
		if (h.bytes == 0)
			err = staging_open(file, t, file->len + (len > OBJECT_RECORDS_MAX ? len : OBJECT_RECORDS_MAX),
					   em);
		if (err == DB_OK)
			err = staging_put(file, bytes, len, em);
		if (err == DB_OK)
			err = archive_header_add(&h, file->room.data + file->len - len, len, em);
	}
	if (err != DB_OK)
		return err;
	archive_header_encode(&h, file->room.data);
	entry->last_lsn = h.last_lsn;
	entry->checksum = h.last_checksum;
	entry->size = h.bytes;
	return DB_OK;
}

enum db_err archive_target_put(struct archive_target *t, struct wal *wal, struct archive_entry *entry,
			       struct errmsg *em)
{
	struct staging file = {0}, object = {0};
	struct wal_cursor *cursor = NULL;
	struct object_keys keys;
	char name[OBJECT_NAME_MAX];
	enum db_err err = wal_cursor_create(&cursor, wal, entry->first_lsn, em);

	if (err == DB_OK && t->bucket == NULL)
		err = archive_write(t->path, t->node_id, t->config->cluster_id, cursor, entry->last_lsn,
				    t->config->store.segment_size_bytes, entry, em);
	else if (err == DB_OK && (err = object_keys_load(&keys, t->config->archive.key_file, em)) == DB_OK)
		err = stage_file(&file, t, cursor, entry, em);
	wal_cursor_free(cursor);
	if (t->bucket == NULL)
		return err;
	log_object_name(t->config->cluster_id, entry, name);
	if (err == DB_OK)
		err = staging_open(&object, t, OBJECT_SIZE_MAX(file.len), em);
	if (err == DB_OK)
		err = object_pack(&keys, name, file.room.data, file.len, (struct byte_sink){staging_put, &object}, em);
	spill_close(&file.room);
	if (err == DB_OK)
		err = bucket_put(t->bucket, name, object.room.data, object.len, em);
	spill_close(&object.room);
	return err;
}
