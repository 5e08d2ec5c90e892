/* cluster_record.c - see cluster_record.h. */
#include "common/archive/cluster_record.h"

#include <string.h>

#include "common/base/hex.h"
#include "common/json/json.h"

#define FORMAT    1
#define BYTES_MAX ((size_t)64 << 10)

static void add_hashes(struct json *to, const char *key, const struct hash_list *list)
{
	struct json *hashes = json_add(to, key, json_new_array());

	for (size_t i = 0; i < list->count; i++)
		json_add_int(hashes, NULL, (int64_t)list->items[i]);
}

static void read_hashes(struct hash_list *list, const struct json *hashes)
{
	for (const struct json *v = json_first(hashes); v != NULL; v = json_next(v))
		hash_list_add(list, (uint64_t)json_as_int(v));
}

void cluster_record_encode(struct buf *out, const struct cluster_record *r)
{
	struct json *json = json_new_object();

	json_add_int(json, "format", FORMAT);
	json_add(json, "origin", catalog_origin_to_json(&r->origin));
	json_add_string(json, "replaced", r->replaced_lsn != 0 ? hex_id(r->replaced_id).text : NULL);
	json_add_int(json, "replaced_lsn", (int64_t)r->replaced_lsn);
	json_add_int(json, "started_us", (int64_t)r->started_us);
	json_add_int(json, "term", (int64_t)r->term);
	json_add_bool(json, "gives_token", r->owner.gives_token);
	add_hashes(json, "tokens", &r->owner.tokens);
	add_hashes(json, "places", &r->owner.places);
	catalog_seal(out, json);
	json_free(json);
}

enum db_err cluster_record_decode(struct cluster_record *r, const struct buf *text, struct errmsg *em)
{
	struct json *json = catalog_unseal(text);
	const int64_t format = json_get_int(json, "format");

	*r = (struct cluster_record){.loaded = format == FORMAT};
	if (r->loaded) {
		catalog_origin_parse(&r->origin, json_get(json, "origin"));
		if (hex_parse(r->replaced_id, sizeof(r->replaced_id), json_get_string_or(json, "replaced", "")))
			r->replaced_lsn = (uint64_t)json_get_int(json, "replaced_lsn");
		r->started_us = (uint64_t)json_get_int(json, "started_us");
		r->term = (uint64_t)json_get_int(json, "term");
		r->owner.gives_token = json_get_bool(json, "gives_token");
		read_hashes(&r->owner.tokens, json_get(json, "tokens"));
		read_hashes(&r->owner.places, json_get(json, "places"));
	}
	json_free(json);
	if (format > FORMAT)
		return errmsg_set(em, DB_INVALID, "a later release has written the record of a cluster in the bucket");
	return r->loaded ? DB_OK : errmsg_set(em, DB_CORRUPT, "the record of a cluster in the bucket is damaged");
}

static void name_of(const struct catalog *c, char out[OBJECT_NAME_MAX])
{
	strcpy(hex_format(out, c->cluster_id, sizeof(c->cluster_id)), "/record");
}

enum db_err cluster_record_load(struct catalog *c, struct errmsg *em)
{
	char name[OBJECT_NAME_MAX];
	struct buf text = {0};
	enum db_err err;

	name_of(c, name);
	c->record = (struct cluster_record){0};
	if ((err = bucket_get(c->bucket, name, BYTES_MAX, &text, em)) == DB_OK)
		err = cluster_record_decode(&c->record, &text, em);
	buf_fini(&text);
	return catalog_is_damage(err) ? DB_OK : err;
}

enum db_err cluster_record_store(const struct catalog *c, struct errmsg *em)
{
	char name[OBJECT_NAME_MAX];
	struct buf text = {0};
	enum db_err err;

	name_of(c, name);
	cluster_record_encode(&text, &c->record);
	err = text.failed ? errmsg_set(em, DB_NOMEM, "out of memory")
			  : bucket_put(c->bucket, name, text.data, text.len, em);
	buf_fini(&text);
	return err;
}
