/* token_exposure.c - see token_exposure.h. */
#include "common/auth/token_exposure.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/auth/token.h"
#include "common/auth/token_file.h"
#include "common/base/hex.h"
#include "common/file/textfile.h"
#include "common/json/json.h"

#define DIRECTORY      "exposed"
#define HASH_TEXT_SIZE (2 * TOKEN_HASH_SIZE + 1)

static enum db_err hash_token(const struct token_exposure *e, char out[HASH_TEXT_SIZE], struct errmsg *em)
{
	static const uint8_t salt[TOKEN_SALT_SIZE] = "exposure";
	uint8_t hash[TOKEN_HASH_SIZE];
	char *token;
	enum db_err err = token_load(&token, e->token_path, em);

	if (err != DB_OK)
		return err;
	err = token_hash(hash, salt, e->cluster_id, token, strlen(token));
	explicit_bzero(token, strlen(token));
	free(token);
	if (err != DB_OK)
		return errmsg_set(em, err, "the token cannot be hashed");
	hex_format(out, hash, sizeof(hash));
	return DB_OK;
}

enum db_err token_exposure_add(const struct token_exposure *e, const char *address, struct errmsg *em)
{
	char hash[HASH_TEXT_SIZE], path[64];
	struct buf text = {0};
	struct json *record;
	enum db_err err = hash_token(e, hash, em);

	if (err != DB_OK)
		return err;
	if (mkdir(DIRECTORY, 0700) != 0 && errno != EEXIST)
		return errmsg_errno(em, errno, "cannot create " DIRECTORY "/");
	record = json_new_object();
	json_add_string(record, "address", address);
	json_add_string(record, "token_hash", hash);
	json_write(&text, record);
	json_free(record);
	snprintf(path, sizeof(path), DIRECTORY "/%016" PRIx64 ".json", XXH3_64bits(text.data, text.len));
	err = textfile_write(path, &text, NULL, em);
	buf_fini(&text);
	return err;
}

static enum db_err list_record(const struct token_exposure *e, const char *path, const char *hash, struct buf *out,
			       struct errmsg *em)
{
	struct errmsg why = {0};
	struct json *record;
	const char *address;
	enum db_err err = json_load(&record, path, &why);

	if (err != DB_OK) /* Another node may have deleted it. */
		return err == DB_NOTFOUND ? DB_OK : errmsg_set(em, err, "%s", why.text);
	address = json_get_string_or(record, "address", "");
	if (json_string_is(record, "token_hash", hash) && !e->has_joined(e->arg, address))
		buf_printf(out, "%s%s", out->len > 0 ? ", " : "", address);
	else if (unlink(path) != 0 && errno != ENOENT)
		err = errmsg_errno(em, errno, "cannot delete %s", path);
	json_free(record);
	return err;
}

enum db_err token_exposure_list(const struct token_exposure *e, struct buf *out, struct errmsg *em)
{
	char hash[HASH_TEXT_SIZE];
	glob_t paths = {0};
	const int rc = glob(DIRECTORY "/*.json", 0, NULL, &paths);
	enum db_err err = DB_OK;

	if (rc == 0)
		err = hash_token(e, hash, em);
	else if (rc != GLOB_NOMATCH)
		err = errmsg_set(em, DB_IO, "cannot list " DIRECTORY "/");
	for (size_t i = 0; err == DB_OK && i < paths.gl_pathc; i++)
		err = list_record(e, paths.gl_pathv[i], hash, out, em);
	globfree(&paths);
	return err;
}
