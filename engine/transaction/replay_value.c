/* replay_value.c - see replay_value.h. */
#include "engine/transaction/replay_value.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/hex.h"

#define SIGNATURE_SIZE 16
#define TIME_AT        SIGNATURE_SIZE
#define ROWID_AT       (TIME_AT + 8)
#define RANDOM_AT      (ROWID_AT + 8)
#define TERM_TAG       "rowterm"
#define TERM_SIZE      (sizeof(TERM_TAG) + 8)

/* Signs all of the value behind its signature. The prefix keeps one kind of value from passing for the other. */
static bool sign(uint8_t out[EVP_MAX_MD_SIZE], const struct replay_signer *signer, const struct query_statement *s,
		 const char *prefix, const struct buf *value)
{
	struct buf message = {0};
	bool is_signed;

	buf_puts(&message, prefix);
	buf_put_blob(&message, signer->token_name, strlen(signer->token_name));
	buf_put_blob(&message, s->sql, s->sql_len);
	buf_put_u64le(&message, query_values_hash(s));
	buf_put(&message, value->data + TIME_AT, value->len - TIME_AT);
	is_signed = !message.failed && HMAC(EVP_sha256(), signer->secret, sizeof(signer->secret), message.data,
					    message.len, out, NULL) != NULL;
	buf_fini(&message);
	return is_signed;
}

/* Encrypts or decrypts all behind the signature, which serves as the nonce. */
static bool apply_cipher(const struct replay_signer *signer, const struct buf *value)
{
	uint8_t *text = value->data + SIGNATURE_SIZE, key[SHA256_DIGEST_LENGTH];
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	int written = 0;
	const bool is_done = cipher != NULL && SHA256(signer->secret, sizeof(signer->secret), key) != NULL &&
			     EVP_EncryptInit_ex(cipher, EVP_aes_256_ctr(), NULL, key, value->data) == 1 &&
			     EVP_EncryptUpdate(cipher, text, &written, text, (int)(value->len - SIGNATURE_SIZE)) == 1;

	EVP_CIPHER_CTX_free(cipher);
	return is_done;
}

static void put_signed(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
		       const char *prefix, struct buf *value)
{
	uint8_t signature[EVP_MAX_MD_SIZE];

	buf_puts(out, prefix);
	if (!value->failed && sign(signature, signer, s, prefix, value) && buf_reserve(out, 2 * value->len + 1)) {
		memcpy(value->data, signature, SIGNATURE_SIZE);
		out->failed |= signer->encrypts && *prefix != '\0' && !apply_cipher(signer, value);
		hex_format((char *)out->data + out->len, value->data, value->len);
		out->len += 2 * value->len;
	} else {
		out->failed = true;
	}
}

static bool has_signature(const struct replay_signer *signer, const struct query_statement *s, const char *prefix,
			  const struct buf *value)
{
	uint8_t signature[EVP_MAX_MD_SIZE];

	return sign(signature, signer, s, prefix, value) && CRYPTO_memcmp(signature, value->data, SIGNATURE_SIZE) == 0;
}

/* ---- the clock, random bytes and keys */

void replay_value_format(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			 uint64_t time_us, const struct random_tape *tape)
{
	const uint8_t signature[SIGNATURE_SIZE] = {0};
	struct buf value = {0};

	if (tape->ran_out || tape->bytes.len > REPLAY_VALUE_RANDOM_MAX)
		return;
	buf_put(&value, signature, SIGNATURE_SIZE);
	buf_put_u64le(&value, time_us);
	buf_put_u64le(&value, (uint64_t)tape->first_rowid);
	buf_put(&value, tape->bytes.data, tape->bytes.len);
	if (tape->term != 0) {
		buf_put(&value, TERM_TAG, sizeof(TERM_TAG));
		buf_put_u64le(&value, tape->term);
	}
	put_signed(out, signer, s, "", &value);
	buf_fini(&value);
}

static bool is_valid(const struct buf *value, const struct replay_signer *signer, const struct query_statement *s,
		     uint64_t now_us)
{
	const uint64_t time_us = load_u64le(value->data + TIME_AT);
	const uint64_t age_us = now_us > time_us ? now_us - time_us : time_us - now_us; /* The hosts' clocks differ. */

	return age_us <= REPLAY_VALUE_AGE_MAX_US && has_signature(signer, s, "", value);
}

static void fill_tape(struct random_tape *tape, const struct buf *value)
{
	const uint8_t *end = value->data + value->len;
	size_t random_len = value->len - RANDOM_AT;

	if (random_len >= TERM_SIZE && memcmp(end - TERM_SIZE, TERM_TAG, sizeof(TERM_TAG)) == 0) {
		tape->old_term = load_u64le(end - 8);
		random_len -= TERM_SIZE;
	}
	tape->first_rowid = (int64_t)load_u64le(value->data + ROWID_AT);
	tape->has_old_rowids = tape->first_rowid != 0;
	buf_put(&tape->bytes, value->data + RANDOM_AT, random_len);
}

bool replay_value_read(const char *text, const struct replay_signer *signer, const struct query_statement *s,
		       uint64_t *time_us, struct random_tape *tape)
{
	const char *colon = strrchr(text, ':'), *hex = colon != NULL ? colon + 1 : text;
	const size_t size = strlen(hex) / 2;
	struct buf value = {0};
	bool is_taken;

	assert(tape->bytes.len == 0 && tape->first_rowid == 0);
	if (size < RANDOM_AT || size - RANDOM_AT > REPLAY_VALUE_RANDOM_MAX + TERM_SIZE || !buf_reserve(&value, size))
		return false;
	value.len = size;
	is_taken = hex_parse(value.data, size, hex) && is_valid(&value, signer, s, *time_us);
	if (is_taken) {
		*time_us = load_u64le(value.data + TIME_AT);
		fill_tape(tape, &value);
	}
	buf_fini(&value);
	return is_taken;
}

/* ---- locks */

void replay_value_put_receipt(struct buf *out, const struct lock_receipt *receipt, const struct buf *picks)
{
	buf_put_u64le(out, receipt->term);
	buf_put_u64le(out, receipt->grant);
	buf_put_u64le(out, receipt->holder);
	buf_put_u64le(out, receipt->attempt_us);
	buf_put_u64le(out, receipt->expiry_us);
	buf_put(out, picks->data, picks->len);
}

bool replay_value_read_receipt(struct rd in, struct lock_receipt *receipt, struct buf *picks)
{
	receipt->term = rd_u64le(&in);
	receipt->grant = rd_u64le(&in);
	receipt->holder = rd_u64le(&in);
	receipt->attempt_us = rd_u64le(&in);
	receipt->expiry_us = rd_u64le(&in);
	if (!in.bad)
		buf_put(picks, in.p, in.left);
	return !in.bad && !picks->failed;
}

void replay_value_format_part(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			      const char *prefix, const struct buf *contents)
{
	const uint8_t signature[SIGNATURE_SIZE] = {0};
	struct buf value = {.failed = contents->failed};

	buf_put(&value, signature, SIGNATURE_SIZE);
	buf_put(&value, contents->data, contents->len);
	put_signed(out, signer, s, prefix, &value);
	buf_puts(out, ":");
	buf_fini(&value);
}

static bool parse_locks(const char *text, const char *prefix, struct buf *value)
{
	const size_t start = strlen(prefix);
	const char *end = strncmp(text, prefix, start) == 0 ? strchr(text + start, ':') : NULL;
	char *hex = end != NULL ? strndup(text + start, (size_t)(end - text) - start) : NULL;
	const size_t size = hex != NULL ? strlen(hex) / 2 : 0;
	const bool is_parsed = size >= SIGNATURE_SIZE && buf_reserve(value, size) && hex_parse(value->data, size, hex);

	value->len = is_parsed ? size : 0;
	free(hex);
	return is_parsed;
}

bool replay_value_read_part(const char *text, const struct replay_signer *signer, const struct query_statement *s,
			    const char *prefix, struct buf *contents)
{
	struct buf value = {0};
	const bool is_taken = parse_locks(text, prefix, &value) &&
			      (!signer->encrypts || apply_cipher(signer, &value)) &&
			      has_signature(signer, s, prefix, &value);

	if (is_taken)
		buf_put(contents, value.data + SIGNATURE_SIZE, value.len - SIGNATURE_SIZE);
	buf_fini(&value);
	return is_taken && !contents->failed;
}

void replay_value_format_locks(const char *prefix, struct buf *out, const struct replay_signer *signer,
			       const struct query_statement *s, const uint64_t *hash,
			       const struct lock_receipt *receipt, const struct buf *picks)
{
	struct buf contents = {0};

	if (hash != NULL)
		buf_put_u64le(&contents, *hash);
	replay_value_put_receipt(&contents, receipt, picks);
	replay_value_format_part(out, signer, s, prefix, &contents);
	buf_fini(&contents);
}

bool replay_value_read_locks(const char *prefix, const char *text, const struct replay_signer *signer,
			     const struct query_statement *s, uint64_t *hash, struct lock_receipt *receipt,
			     struct buf *picks)
{
	const char *part = hash != NULL ? strstr(text, prefix) : text; /* A part without a hash is the first one. */
	struct buf contents = {0};
	bool is_taken = part != NULL && replay_value_read_part(part, signer, s, prefix, &contents);

	if (is_taken) {
		struct rd in = {.p = contents.data, .left = contents.len};
		const uint64_t signed_hash = hash != NULL ? rd_u64le(&in) : 0;

		is_taken = replay_value_read_receipt(in, receipt, picks);
		if (hash != NULL)
			*hash = is_taken ? signed_hash : 0;
	}
	buf_fini(&contents);
	return is_taken;
}

bool replay_value_has_group_locks(const char *text)
{
	return strncmp(text, REPLAY_OF_GROUP, strlen(REPLAY_OF_GROUP)) == 0;
}

bool replay_value_has_locks(const char *text)
{
	return strncmp(text, REPLAY_OF_LOCKS, strlen(REPLAY_OF_LOCKS)) == 0;
}
