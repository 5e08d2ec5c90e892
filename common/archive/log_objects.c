/* log_objects.c - see log_objects.h. */
#include "common/archive/log_objects.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/hex.h"

#define FOLDER     "/log/"
#define FOLDER_LEN (32 + sizeof(FOLDER) - 1) /* with the cluster id */

/* ---- names */

static void put_file_name(const struct archive_entry *entry, char out[OBJECT_NAME_MAX - FOLDER_LEN])
{
	snprintf(out, OBJECT_NAME_MAX - FOLDER_LEN,
		 "%020" PRIu64 "-%020" PRIu64 "-%020" PRIu64 "-%016" PRIx64 ".gza.gz", entry->last_lsn,
		 entry->first_lsn, entry->term, entry->checksum);
}

void log_object_name(const uint8_t cluster_id[16], const struct archive_entry *entry, char out[OBJECT_NAME_MAX])
{
	put_file_name(entry, stpcpy(hex_format(out, cluster_id, 16), FOLDER));
}

bool log_object_parse(const char *name, struct archive_entry *entry)
{
	uint64_t *const fields[] = {&entry->last_lsn, &entry->first_lsn, &entry->term, &entry->checksum};
	char canonical[OBJECT_NAME_MAX], *end;
	const char *at;

	if (strlen(name) <= FOLDER_LEN || strncmp(name + 32, FOLDER, sizeof(FOLDER) - 1) != 0)
		return false;
	at = name + FOLDER_LEN;
	for (size_t i = 0; i < 4; i++, at = end + 1) {
		*fields[i] = strtoull(at, &end, i < 3 ? 10 : 16);
		if (*end == '\0')
			return false;
	}
	put_file_name(entry, canonical);
	return strcmp(canonical, name + FOLDER_LEN) == 0 && entry->first_lsn > 0 &&
	       entry->first_lsn <= entry->last_lsn && entry->last_lsn <= WAL_LSN_MAX && entry->term <= WAL_TERM_MAX;
}

enum db_err log_objects_list(struct archive_list *list, struct bucket *bucket, const uint8_t cluster_id[16],
			     uint64_t after_lsn, struct errmsg *em)
{
	char folder[FOLDER_LEN + 1], start[OBJECT_NAME_MAX];
	const struct bucket_query query = {.prefix = folder, .start_after = start};
	struct bucket_listing listing;
	enum db_err err;

	*list = (struct archive_list){0};
	stpcpy(hex_format(folder, cluster_id, 16), FOLDER);
	snprintf(start, sizeof(start), "%s%020" PRIu64, folder, after_lsn + 1);
	err = bucket_list(bucket, &query, &listing, em);
	if (err != DB_OK)
		return err;
	list->entries = calloc(listing.count + 1, sizeof(*list->entries));
	for (size_t i = 0; i < listing.count && list->entries != NULL; i++) {
		struct archive_entry *entry = &list->entries[list->count];

		entry->size = listing.entries[i].size;
		entry->modified_us = listing.entries[i].modified_us;
		if (log_object_parse(listing.entries[i].name, entry) && entry->last_lsn > after_lsn)
			list->count++;
	}
	bucket_listing_fini(&listing);
	archive_list_sort(list);
	return list->entries != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "no memory to list the archive");
}

enum db_err log_object_read(struct bucket *b, const struct object_keys *keys, const uint8_t cluster_id[16],
			    const struct archive_entry *entry, struct byte_sink sink, struct errmsg *em)
{
	char name[OBJECT_NAME_MAX];
	struct buf object = {0};
	enum db_err err;

	log_object_name(cluster_id, entry, name);
	err = bucket_get(b, name, OBJECT_SIZE_MAX(entry->size), &object, em);
	if (err == DB_OK)
		err = object_unpack(keys, name, object.data, object.len, WAL_RECORD_BYTES_MAX, sink, em);
	buf_fini(&object);
	return err;
}

/* ---- which objects a restore reads */

static bool is_better(const struct archive_entry *a, const struct archive_entry *b)
{
	return b == NULL || a->term > b->term || (a->term == b->term && a->last_lsn > b->last_lsn);
}

/* Chooses the object for the record after pos from step->near up to end. False: none holds it. */
static bool choose(struct log_step *step, const struct archive_entry *end, struct wal_pos pos)
{
	const struct archive_entry *e;

	step->entry = NULL;
	while (step->near < end && step->near->last_lsn <= pos.lsn)
		step->near++;
	for (e = step->near; e < end && e->first_lsn <= pos.lsn + 1; e++)
		if (e->last_lsn > pos.lsn && e->term >= pos.term && is_better(e, step->entry))
			step->entry = e;
	if (step->entry == NULL)
		return false;
	step->last_lsn = step->entry->last_lsn;
	for (; e < end && e->first_lsn <= step->last_lsn; e++)
		if (e->term > step->entry->term)
			step->last_lsn = e->first_lsn - 1;
	step->near_count = (size_t)(e - step->near);
	return true;
}

bool log_plan_make(struct log_plan *plan, const struct archive_list *list, struct wal_pos pos, uint64_t goal_lsn)
{
	const struct archive_entry *end = list->entries + list->count;
	struct log_step step = {.near = list->entries};

	for (plan->count = 0; pos.lsn < goal_lsn && choose(&step, end, pos); pos.lsn = step.last_lsn) {
		if (!ARRAY_RESERVE(plan->steps, plan->capacity, plan->count + 1))
			return false;
		plan->steps[plan->count++] = step;
	}
	return true;
}

struct wal_pos log_objects_reach(const struct archive_list *list, struct wal_pos pos)
{
	struct log_step step = {.near = list->entries};

	while (list->count > 0 && choose(&step, list->entries + list->count, pos))
		pos = (struct wal_pos){.term = step.entry->term, .lsn = step.last_lsn};
	return pos;
}

const struct archive_entry *log_objects_after_hole(const struct archive_list *list, struct wal_pos pos)
{
	for (size_t i = 0; i < list->count; i++)
		if (list->entries[i].first_lsn > pos.lsn + 1 && list->entries[i].term >= pos.term)
			return &list->entries[i];
	return NULL;
}

bool log_objects_supersede(const struct archive_list *list, struct wal_pos pos)
{
	for (size_t i = 0; i < list->count && list->entries[i].first_lsn <= pos.lsn; i++)
		if (list->entries[i].term > pos.term)
			return true;
	return false;
}

const struct archive_entry *log_step_rival(const struct log_step *step, const struct wal_record *record)
{
	for (const struct archive_entry *e = step->near; e < step->near + step->near_count; e++)
		if (e->term == step->entry->term && e->last_lsn == record->lsn && e->checksum != record->checksum)
			return e;
	return NULL;
}
