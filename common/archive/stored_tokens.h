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

#endif
