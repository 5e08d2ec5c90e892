/* group_store.c - see group_store.h. The names of records sort by time. */
#include "supervisor/backup/group_store.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/hex.h"

#define FOLDER     "/cuts/"
#define FOLDER_LEN (32 + sizeof(FOLDER) - 1)
#define NAME_SIZE  (FOLDER_LEN + 20 + sizeof(".json"))

void group_store_place(char out[PATH_MAX], const char *root, const struct cut_part *part)
{
	if (strncmp(root, "s3://", 5) != 0)
		snprintf(out, PATH_MAX, "%.*s/partition%u.db", PATH_MAX - 32, root, part->number);
	else if (part->number > 1)
		snprintf(out, PATH_MAX, "%.*s/partition%u", PATH_MAX - 32, root, part->folder);
	else
		snprintf(out, PATH_MAX, "%s", root);
}

static void name_record(char out[NAME_SIZE], const uint8_t cluster_id[16], uint64_t time_us)
{
	snprintf(hex_format(out, cluster_id, 16), NAME_SIZE - 32, FOLDER "%020" PRIu64 ".json", time_us);
}

/* Lists a cluster's records, of which the first *count are not later than time_us. */
static enum db_err list(struct bucket *b, const uint8_t cluster_id[16], uint64_t time_us, struct bucket_listing *out,
			size_t *count, struct errmsg *em)
{
	char last[NAME_SIZE], folder[FOLDER_LEN + 1];
	enum db_err err;

	name_record(last, cluster_id, time_us);
	snprintf(folder, sizeof(folder), "%.*s", (int)FOLDER_LEN, last);
	err = bucket_list(b, &(struct bucket_query){.prefix = folder}, out, em);
	for (*count = 0; *count < out->count && strcmp(out->entries[*count].name, last) <= 0;)
		++*count;
	return err;
}

enum db_err group_store_put(struct bucket *b, const struct cut_record *r, uint64_t keep_ms, struct errmsg *em)
{
	struct bucket_listing records = {0};
	char name[NAME_SIZE];
	struct buf text = {0};
	size_t expired = 0;
	enum db_err err;

	name_record(name, r->parts[0].cluster_id, r->time_us);
	cut_record_put(&text, r);
	err = text.failed ? errmsg_set(em, DB_NOMEM, "out of memory") : bucket_put(b, name, text.data, text.len, em);
	buf_fini(&text);
	if (err == DB_OK && keep_ms > 0 && keep_ms < r->time_us / 1000)
		err = list(b, r->parts[0].cluster_id, r->time_us - keep_ms * 1000, &records, &expired, em);
	for (size_t i = 0; i < expired && err == DB_OK; i++)
		err = bucket_delete(b, records.entries[i].name, em);
	bucket_listing_fini(&records);
	return err;
}

enum db_err group_store_get(struct bucket *b, const uint8_t cluster_id[16], uint64_t time_us, struct cut_record *r,
			    struct errmsg *em)
{
	struct bucket_listing records = {0};
	struct buf text = {0};
	size_t count;
	enum db_err err = list(b, cluster_id, time_us, &records, &count, em);

	if (err == DB_OK && count > 0)
		err = bucket_get(b, records.entries[count - 1].name, CUT_RECORD_BYTES_MAX, &text, em);
	if (err == DB_OK && count > 0)
		err = cut_record_parse(r, &text, records.entries[count - 1].name, em);
	buf_fini(&text);
	bucket_listing_fini(&records);
	return err;
}
