/*
 * token_seal.h - a token set as text that only the hosts of its cluster can read or make.
 *
 * The text lies in the database, so every backup has it, but SQL reads it as NULL. It is the hex of
 *
 *   nonce (12 random bytes), tag (16 bytes), ciphertext
 *
 * by AES-256-GCM. The plaintext: first_us u64, the first token as a string, the number of revoked tokens u32, for each
 * of them created_us u64 and id as a string, then the text of the tokens file (token_file.h), which names format and
 * cluster. Nothing is parsed before the tag has been verified. Any thread.
 */
#ifndef GRIZZLY_COMMON_AUTH_TOKEN_SEAL_H
#define GRIZZLY_COMMON_AUTH_TOKEN_SEAL_H

#include "common/auth/token_set.h"

#define TOKEN_SEAL_TABLE "_grizzly_tokens" /* has the text in its column `sealed` */
#define TOKEN_KEY_SIZE   32
#define TOKEN_SEALED_MAX ((size_t)512 << 10) /* characters; the largest set has fewer */

struct token_key {
	uint8_t secret[TOKEN_KEY_SIZE];
	uint8_t cluster_id[16];
};

/* Appends the text; a NUL follows it, and is not counted in out->len. DB_NOMEM, DB_IO. */
enum db_err token_seal(struct buf *out, const struct token_set *set, const struct token_key *key, struct errmsg *em);
/* DB_CORRUPT: the text is damaged or has another key. On an error *out is empty. */
enum db_err token_unseal(struct token_set *out, const char *text, const struct token_key *key, struct errmsg *em);

#endif
