/* catalog.c - see catalog.h. */
#include "common/archive/catalog.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "common/archive/log_objects.h"
#include "common/base/array.h"
#include "common/base/hex.h"
#include "common/json/json.h"

#define FOLDER_LEN      (32 + sizeof("/backups/") - 1)
#define STEM_LEN        (20 + 1 + 16)
#define DESCRIPTION_MAX ((size_t)64 << 10)
#define TRAILER         ",\n  \"checksum\": \"%016" PRIx64 "\"\n}\n"
#define TRAILER_LEN     37u

/* ---- names */

void catalog_name(const struct backup_info *info, const char *ending, char out[OBJECT_NAME_MAX])
{
	snprintf(hex_format(out, info->cluster_id, 16), OBJECT_NAME_MAX - 32,
		 "/backups/%020" PRIu64 "-%016" PRIx64 "%s", info->pos.lsn, info->record_checksum, ending);
}

size_t catalog_pieces(const struct backup_info *info)
{
	return (size_t)((info->size_bytes + CATALOG_PIECE_BYTES - 1) / CATALOG_PIECE_BYTES);
}

/* Reads the LSN and the checksum. Returns the rest of the name, or NULL if catalog_name() cannot have written it. */
static const char *parse_name(struct backup_info *info, const char *name)
{
	char again[OBJECT_NAME_MAX];

	if (strlen(name) <= FOLDER_LEN + STEM_LEN)
		return NULL;
	info->pos.lsn = strtoull(name + FOLDER_LEN, NULL, 10);
	info->record_checksum = strtoull(name + FOLDER_LEN + 21, NULL, 16);
	catalog_name(info, "", again);
	return strncmp(name, again, FOLDER_LEN + STEM_LEN) == 0 ? name + FOLDER_LEN + STEM_LEN : NULL;
}

struct catalog_backup *catalog_newest(const struct catalog *c)
{
	return c->backups.count > 0 ? &c->backups.items[c->backups.count - 1] : NULL;
}

const struct catalog_origin *catalog_origin_of(const struct catalog *c)
{
	if (c->record.loaded)
		return &c->record.origin;
	for (size_t i = c->backups.count; i-- > 0;)
		if (c->backups.items[i].loaded)
			return &c->backups.items[i].origin;
	return NULL;
}

bool catalog_is_damage(enum db_err err)
{
	return err == DB_NOTFOUND || err == DB_CORRUPT || err == DB_TOO_LARGE || err == DB_GAP || err == DB_DIVERGED;
}

static bool append(struct catalog_backups *to, const struct catalog_backup *b)
{
	if (!ARRAY_RESERVE(to->items, to->capacity, to->count + 1))
		return false;
	to->items[to->count++] = *b;
	return true;
}

bool catalog_take_listing(struct catalog *c, const struct bucket_listing *listing)
{
	struct catalog_backups *list = NULL; /* its last item is the backup of the previous name */
	const char *previous = "";

	c->backups.count = c->leftovers.count = 0;
	for (size_t i = 0; i < listing->count; i++) {
		const char *name = listing->entries[i].name, *ending;
		struct catalog_backup b = {.modified_us = listing->entries[i].modified_us};

		memcpy(b.info.cluster_id, c->cluster_id, sizeof(c->cluster_id));
		ending = parse_name(&b.info, name);
		if (ending == NULL)
			continue;
		if (list == NULL || strncmp(name, previous, FOLDER_LEN + STEM_LEN) != 0) { /* ".json" sorts first */
			list = strcmp(ending, ".json") == 0 ? &c->backups : &c->leftovers;
			if (!append(list, &b))
				return false;
		}
		list->items[list->count - 1].proved |= strcmp(ending, ".proved") == 0;
		previous = name;
	}
	/* Retention never deletes the newest proved backup. So its description was lost, which catalog_load() reports. */
	if (list == &c->leftovers && list->items[list->count - 1].proved)
		return append(&c->backups, &list->items[--list->count]);
	return true;
}

void catalog_fini(struct catalog *c)
{
	free(c->backups.items);
	free(c->leftovers.items);
}

/* ---- descriptions */

struct json *catalog_origin_to_json(const struct catalog_origin *origin)
{
	struct json *to;

	if (origin->lsn == 0)
		return json_parse("null", 4, NULL);
	to = json_new_object();
	json_add_string(to, "cluster", hex_id(origin->cluster_id).text);
	json_add_int(to, "lsn", (int64_t)origin->lsn);
	if (origin->restored_lsn != 0) {
		json_add_int(to, "restored_lsn", (int64_t)origin->restored_lsn);
		json_add_int(to, "restored_us", (int64_t)origin->restored_us);
		json_add_int(to, "data_us", (int64_t)origin->data_us);
		json_add_bool(to, "has_target", origin->has_target);
		json_add_bool(to, "is_unchanged", origin->is_unchanged);
		json_add_bool(to, "is_foreign", origin->is_foreign);
	}
	return to;
}

bool catalog_origin_parse(struct catalog_origin *origin, const struct json *json)
{
	const char *cluster = json_get_string(json, "cluster");
	bool valid = cluster != NULL && hex_parse(origin->cluster_id, 16, cluster) && json_get_int(json, "lsn") > 0;

	origin->lsn = valid ? (uint64_t)json_get_int(json, "lsn") : 0;
	origin->restored_lsn = valid ? (uint64_t)json_get_int(json, "restored_lsn") : 0;
	origin->restored_us = valid ? (uint64_t)json_get_int(json, "restored_us") : 0;
	origin->data_us = valid ? (uint64_t)json_get_int(json, "data_us") : 0;
	origin->has_target = valid && json_get_bool(json, "has_target");
	origin->is_unchanged = valid && json_get_bool(json, "is_unchanged");
	origin->is_foreign = valid && json_get_bool(json, "is_foreign");
	return valid;
}

void catalog_seal(struct buf *out, const struct json *json)
{
	json_write_indented(out, json);
	if (out->failed)
		return;
	out->len -= strlen("\n}");
	buf_printf(out, TRAILER, (uint64_t)XXH3_64bits(out->data, out->len));
}

struct json *catalog_unseal(const struct buf *text)
{
	char trailer[TRAILER_LEN + 1];

	if (text->len < TRAILER_LEN)
		return NULL;
	snprintf(trailer, sizeof(trailer), TRAILER, (uint64_t)XXH3_64bits(text->data, text->len - TRAILER_LEN));
	if (memcmp(text->data + text->len - TRAILER_LEN, trailer, TRAILER_LEN) != 0)
		return NULL;
	return json_parse(text->data, text->len, NULL);
}

void catalog_encode(struct buf *out, const struct catalog_backup *b)
{
	struct json *json = backup_info_to_json(&b->info);

	json_add_int(json, "pieces", (int64_t)catalog_pieces(&b->info));
	json_add_int(json, "created_us", (int64_t)b->created_us);
	json_add(json, "origin", catalog_origin_to_json(&b->origin));
	catalog_seal(out, json);
	json_free(json);
}

enum db_err catalog_decode(struct catalog_backup *b, const struct buf *text, struct errmsg *em)
{
	char name[OBJECT_NAME_MAX], described[OBJECT_NAME_MAX];
	struct json *json = catalog_unseal(text);
	struct backup_info info = {0};
	enum db_err err;

	catalog_name(&b->info, ".json", name);
	if (json == NULL)
		return errmsg_set(em, DB_CORRUPT, "the object \"%s\" is damaged or truncated", name);
	err = backup_info_decode(&info, json, name, em);
	catalog_name(&info, ".json", described);
	if (err == DB_OK && strcmp(name, described) != 0)
		err = errmsg_set(em, DB_CORRUPT, "the object \"%s\" holds the content of \"%s\"", name, described);
	if (err == DB_OK && (info.size_bytes % WAL_PAGE_SIZE != 0 || info.size_bytes / WAL_PAGE_SIZE > UINT32_MAX))
		err = errmsg_set(em, DB_CORRUPT, "the object \"%s\" has an impossible \"size_bytes\"", name);
	if (err == DB_OK) {
		b->info = info;
		b->created_us = (uint64_t)json_get_int(json, "created_us");
		catalog_origin_parse(&b->origin, json_get(json, "origin"));
		b->loaded = true;
	}
	json_free(json);
	return err;
}

/* ---- requests */

static enum db_err list_folder(const struct catalog *c, const char *folder, size_t limit, struct bucket_listing *out,
			       struct errmsg *em)
{
	char prefix[OBJECT_NAME_MAX];

	snprintf(hex_format(prefix, c->cluster_id, 16), sizeof(prefix) - 32, "/%s/", folder);
	return bucket_list(c->bucket, &(struct bucket_query){.prefix = prefix, .folders = true, .limit = limit}, out,
			   em);
}

enum db_err catalog_list(struct catalog *c, struct errmsg *em)
{
	struct bucket_listing listing = {0};
	enum db_err err = list_folder(c, "backups", 0, &listing, em);

	if (err == DB_OK && !catalog_take_listing(c, &listing))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	bucket_listing_fini(&listing);
	return err;
}

enum db_err catalog_load(const struct catalog *c, struct catalog_backup *b, struct errmsg *em)
{
	char name[OBJECT_NAME_MAX];
	struct buf text = {0};
	enum db_err err;

	if (b->loaded)
		return DB_OK;
	catalog_name(&b->info, ".json", name);
	err = bucket_get(c->bucket, name, DESCRIPTION_MAX, &text, em);
	if (err == DB_OK)
		err = catalog_decode(b, &text, em);
	buf_fini(&text);
	return err;
}

enum db_err catalog_load_intact(const struct catalog *c, bool all, struct errmsg *em)
{
	for (size_t i = c->backups.count; i-- > 0;) {
		const enum db_err err = catalog_load(c, &c->backups.items[i], em);

		if (err == DB_OK ? !all : !catalog_is_damage(err))
			return err;
	}
	return DB_OK;
}

/* A log that begins at LSN 1 can be replayed on an empty database, so it needs no backup. */
static enum db_err find_start(struct catalog *c, struct errmsg *em)
{
	struct bucket_listing listing = {0};
	struct archive_entry first;
	enum db_err err = list_folder(c, "log", 1, &listing, em);

	c->has_log = listing.count > 0;
	c->from_lsn = c->backups.count > 0 ? c->backups.items[0].info.pos.lsn : 0;
	if (listing.count > 0 && log_object_parse(listing.entries[0].name, &first) && first.first_lsn == 1)
		c->from_lsn = 1;
	bucket_listing_fini(&listing);
	return err;
}

/* Where a listing of the log must start to show whether the newest backup is superseded. After a failover that has
 * discarded records, the log continues behind an earlier backup, and the backup that was written last may be any. */
static uint64_t listing_start(const struct catalog_backups *backups)
{
	size_t latest = 0;

	for (size_t i = 1; i < backups->count; i++)
		if (backups->items[i].modified_us > backups->items[latest].modified_us)
			latest = i;
	return latest == 0 ? 0 : backups->items[latest - 1].info.pos.lsn;
}

/* Sets c->usable, and returns where a restore to the end arrives. */
static struct wal_pos find_end(struct catalog *c, const struct archive_list *log)
{
	const struct catalog_backup *backups = c->backups.items, *newest = catalog_newest(c);
	struct wal_pos end = {0};

	for (c->usable = c->backups.count; c->usable > 0 && backups[c->usable - 1].superseded;)
		c->usable--;
	if (newest == NULL)
		end.lsn = c->record.origin.is_unchanged ? c->record.origin.restored_lsn : 0;
	end = log_objects_reach(log, c->usable > 0 ? backups[c->usable - 1].info.pos : end);
	if (newest == NULL || !newest->superseded || end.term > newest->info.pos.term)
		return end;
	c->usable = c->backups.count; /* no other start leads to the later master's records */
	return log_objects_reach(log, newest->info.pos);
}

static void note_times(struct catalog *c, const struct archive_list *log)
{
	const uint64_t backup_lsn = c->backups.count > 0 ? catalog_newest(c)->info.pos.lsn : 0;

	for (const struct catalog_backup *b = c->backups.items; b < c->backups.items + c->backups.count; b++) {
		c->uploaded_us = MAX(c->uploaded_us, b->modified_us);
		c->written_us = MAX(c->written_us, b->info.time_us);
	}
	for (size_t i = 0; i < log->count; i++) {
		c->uploaded_us = MAX(c->uploaded_us, log->entries[i].modified_us);
		if (log->entries[i].last_lsn > backup_lsn)
			c->written_us = MAX(c->written_us, log->entries[i].modified_us);
	}
}

static enum db_err measure(struct catalog *c, bool all, struct errmsg *em)
{
	const size_t count = c->backups.count;
	struct archive_list log;
	struct wal_pos end;
	enum db_err err = log_objects_list(&log, c->bucket, c->cluster_id, all ? 0 : listing_start(&c->backups), em);

	if (err == DB_OK)
		err = catalog_load_intact(c, all, em);
	for (size_t i = all || count == 0 ? 0 : count - 1; i < count && err == DB_OK; i++) {
		struct catalog_backup *b = &c->backups.items[i];

		b->to_lsn = log_objects_reach(&log, b->info.pos).lsn;
		b->superseded = b->loaded && log_objects_supersede(&log, b->info.pos);
	}
	end = find_end(c, &log);
	c->last_lsn = c->to_lsn = end.lsn;
	for (size_t i = 0; i < log.count; i++) {
		c->last_lsn = MAX(c->last_lsn, log.entries[i].last_lsn);
		c->last_term = MAX(c->last_term, log.entries[i].term);
	}
	c->has_gap = log_objects_after_hole(&log, end) != NULL;
	note_times(c, &log);
	archive_list_fini(&log);
	return err;
}

enum db_err catalog_measure(struct catalog *c, bool all, struct errmsg *em)
{
	enum db_err err = find_start(c, em);

	if (err == DB_OK)
		err = measure(c, all, em);
	if (err == DB_OK && !all && c->backups.count > 0 && catalog_newest(c)->superseded)
		err = measure(c, true, em);
	return err;
}
