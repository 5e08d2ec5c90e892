/* stored_tokens.c - see stored_tokens.h. */
#include "common/archive/stored_tokens.h"

#include <poll.h>
#include <string.h>

#include "common/base/hex.h"

#define BYTES_MAX   ((size_t)1 << 20)
#define AWAIT_TRIES 10
#define AWAIT_MS    250

static void name_of(const struct catalog *c, char out[OBJECT_NAME_MAX])
{
	strcpy(hex_format(out, c->cluster_id, sizeof(c->cluster_id)), "/tokens");
}

enum db_err stored_tokens_put(const struct catalog *c, const struct object_keys *keys, struct token_file *tokens,
			      struct errmsg *em)
{
	struct buf text = {0}, object = {0};
	char name[OBJECT_NAME_MAX];
	enum db_err err;

	name_of(c, name);
	token_file_put(&text, tokens, c->cluster_id);
	err = text.failed ? errmsg_set(em, DB_NOMEM, "out of memory")
			  : object_pack(keys, name, text.data, text.len, byte_sink_to_buf(&object), em);
	if (err == DB_OK)
		err = bucket_put(c->bucket, name, object.data, object.len, em);
	buf_fini(&text);
	buf_fini(&object);
	return err;
}

enum db_err stored_tokens_get(const struct catalog *c, const struct object_keys *keys, struct token_file *out,
			      struct errmsg *em)
{
	struct buf text = {0}, object = {0};
	char name[OBJECT_NAME_MAX];
	enum db_err err;

	name_of(c, name);
	err = bucket_get(c->bucket, name, BYTES_MAX, &object, em);
	if (err == DB_OK)
		err = object_unpack(keys, name, object.data, object.len, BYTES_MAX, byte_sink_to_buf(&text), em);
	if (err == DB_OK)
		err = token_file_parse(out, text.len > 0 ? (const char *)text.data : "", text.len, c->cluster_id, name,
				       em);
	buf_fini(&text);
	buf_fini(&object);
	return err;
}

static bool have_same_ids(const struct token_file *a, const struct token_file *b)
{
	for (size_t i = 0; i < a->count; i++)
		if (!token_file_has_id(b, a->entries[i].id))
			return false;
	return a->count == b->count;
}

enum db_err stored_tokens_compare(const struct catalog *c, const struct object_keys *keys, const char *path,
				  struct errmsg *em)
{
	struct token_file stored = {0}, own = {0};
	enum db_err err = token_file_load(&own, path, c->cluster_id, em);

	if (err == DB_OK || err == DB_NOTFOUND) {
		err = stored_tokens_get(c, keys, &stored, em);
		if (err == DB_OK || catalog_is_damage(err))
			err = have_same_ids(&stored, &own)
				  ? DB_OK
				  : errmsg_set(em, DB_DIVERGED,
					       "the bucket has other tokens than this host, or has lost them");
	}
	token_file_fini(&stored);
	token_file_fini(&own);
	return err;
}

enum db_err stored_tokens_await(const struct catalog *c, const char *key_file, const char *path, struct errmsg *em)
{
	struct object_keys keys;
	enum db_err err = object_keys_load(&keys, key_file, em);

	if (err != DB_OK)
		return err;
	for (unsigned tries = 1;
	     (err = stored_tokens_compare(c, &keys, path, em)) == DB_DIVERGED && tries < AWAIT_TRIES; tries++)
		poll(NULL, 0, AWAIT_MS);
	return err;
}
