/* token_seal.c - see token_seal.h. Encrypts and decrypts in place. */
#include "common/auth/token_seal.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/hex.h"

#define NONCE_SIZE 12
#define TAG_SIZE   16
#define HEAD_SIZE  (NONCE_SIZE + TAG_SIZE)

enum direction { DECRYPT = 0, ENCRYPT = 1 }; /* as OpenSSL numbers them */

/* bytes: nonce, tag and text. False: the tag is wrong, or libcrypto failed. */
static bool run_cipher(uint8_t *bytes, size_t len, const struct token_key *key, enum direction direction)
{
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	uint8_t *tag = bytes + NONCE_SIZE, *text = bytes + HEAD_SIZE;
	int written = 0;
	bool ok = cipher != NULL;

	ok = ok && EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, key->secret, bytes, (int)direction) == 1;
	ok = ok && EVP_CipherUpdate(cipher, text, &written, text, (int)(len - HEAD_SIZE)) == 1;
	ok = ok && (direction == ENCRYPT || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_SIZE, tag) == 1);
	ok = ok && EVP_CipherFinal_ex(cipher, text + written, &written) == 1;
	ok = ok && (direction == DECRYPT || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_SIZE, tag) == 1);
	EVP_CIPHER_CTX_free(cipher);
	return ok;
}

static void put_set(struct buf *out, const struct token_set *set, const uint8_t cluster_id[16])
{
	struct token_file file = set->file; /* token_file_put() sets its checksum */
	size_t i;

	buf_put_u64le(out, set->first_us);
	buf_put_blob(out, set->first, strlen(set->first));
	buf_put_u32le(out, (uint32_t)set->revoked_count);
	for (i = 0; i < set->revoked_count; i++) {
		buf_put_u64le(out, set->revoked[i].created_us);
		buf_put_blob(out, set->revoked[i].id, TOKEN_ID_LEN);
	}
	token_file_put(out, &file, cluster_id);
}

enum db_err token_seal(struct buf *out, const struct token_set *set, const struct token_key *key, struct errmsg *em)
{
	uint8_t head[HEAD_SIZE] = {0};
	struct buf bytes = {0};
	bool ok;

	arc4random_buf(head, NONCE_SIZE);
	buf_put(&bytes, head, sizeof(head));
	put_set(&bytes, set, key->cluster_id);
	ok = !bytes.failed && run_cipher(bytes.data, bytes.len, key, ENCRYPT);
	if (ok)
		hex_put(out, bytes.data, bytes.len);
	buf_fini(&bytes);
	if (!ok || !buf_reserve(out, 1))
		return errmsg_set(em, DB_NOMEM, "out of memory for the tokens");
	out->data[out->len] = '\0';
	return DB_OK;
}

static enum db_err get_set(struct token_set *out, struct rd *r, const uint8_t cluster_id[16], struct errmsg *em)
{
	size_t i;

	out->first_us = rd_u64le(r);
	rd_str(r, out->first, sizeof(out->first));
	out->revoked_count = rd_u32le(r);
	if (out->revoked_count > TOKEN_SET_REVOKED_MAX)
		return errmsg_set(em, DB_CORRUPT, "the encrypted tokens list too many revoked ones");
	out->revoked = calloc(out->revoked_count + 1, sizeof(*out->revoked));
	if (out->revoked == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory for the tokens");
	for (i = 0; i < out->revoked_count; i++) {
		out->revoked[i].created_us = rd_u64le(r);
		rd_str(r, out->revoked[i].id, sizeof(out->revoked[i].id));
	}
	if (r->bad)
		return errmsg_set(em, DB_CORRUPT, "the encrypted tokens are cut short");
	return token_file_parse(&out->file, (const char *)r->p, r->left, cluster_id, "the encrypted tokens", em);
}

enum db_err token_unseal(struct token_set *out, const char *text, const struct token_key *key, struct errmsg *em)
{
	size_t len = strnlen(text, TOKEN_SEALED_MAX) / 2;
	uint8_t *bytes = malloc(len + 1);
	enum db_err err;
	struct rd r;

	*out = (struct token_set){0};
	if (bytes == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory for the tokens");
	if (len > HEAD_SIZE && hex_parse(bytes, len, text) && run_cipher(bytes, len, key, DECRYPT)) {
		rd_init(&r, bytes + HEAD_SIZE, len - HEAD_SIZE);
		err = get_set(out, &r, key->cluster_id, em);
	} else {
		err = errmsg_set(em, DB_CORRUPT, "the encrypted tokens are damaged, or were made with another key");
	}
	explicit_bzero(bytes, len);
	free(bytes);
	if (err != DB_OK)
		token_set_fini(out);
	return err;
}
