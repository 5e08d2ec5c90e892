/* stored_tokens.c - see stored_tokens.h. */
#include "common/archive/stored_tokens.h"

#include <string.h>

#include "common/base/hex.h"

#define BYTES_MAX ((size_t)1 << 20)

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
