/*
 * stored_tokens.h - the object CLUSTER/tokens: the cluster's tokens file (common/auth/token_file.h).
 *
 * It has only salted hashes, lacks the first token, and is packed like any other object. The errors of bucket.h occur.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_STORED_TOKENS_H
#define GRIZZLY_COMMON_ARCHIVE_STORED_TOKENS_H

#include "common/archive/catalog.h"
#include "common/auth/token_file.h"

enum db_err stored_tokens_put(const struct catalog *c, const struct object_keys *keys, struct token_file *tokens,
			      struct errmsg *em) MUST_CHECK;
/* DB_NOTFOUND. DB_CORRUPT: the object is damaged, or its key is missing. */
enum db_err stored_tokens_get(const struct catalog *c, const struct object_keys *keys, struct token_file *out,
			      struct errmsg *em) MUST_CHECK;
/* DB_DIVERGED: the object is lost, or has other tokens than the file at path. A missing file has none. */
enum db_err stored_tokens_compare(const struct catalog *c, const struct object_keys *keys, const char *path,
				  struct errmsg *em) MUST_CHECK;
/* The same, but it gives the master's host a moment to store a change. */
enum db_err stored_tokens_await(const struct catalog *c, const char *key_file, const char *path,
				struct errmsg *em) MUST_CHECK;

#endif
