/* replay_value.c - see replay_value.h. */
#include "engine/transaction/replay_value.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/hex.h"

#define SIGNATURE_SIZE 16
#define TIME_AT        SIGNATURE_SIZE
#define ROWID_AT       (TIME_AT + 8)
#define RANDOM_AT      (ROWID_AT + 8)
#define TERM_TAG       "rowterm"
#define TERM_SIZE      (sizeof(TERM_TAG) + 8)
#define LOCK_PREFIX    "lock:"
#define PICKS_AT       (SIGNATURE_SIZE + 5 * 8)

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

static void put_signed(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
		       const char *prefix, struct buf *value)
{
	uint8_t signature[EVP_MAX_MD_SIZE];

	buf_puts(out, prefix);
	if (!value->failed && sign(signature, signer, s, prefix, value) && buf_reserve(out, 2 * value->len + 1)) {
		memcpy(value->data, signature, SIGNATURE_SIZE);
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

void replay_value_format_locks(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			       const struct lock_receipt *receipt, const struct buf *picks)
{
	const uint8_t signature[SIGNATURE_SIZE] = {0};
	struct buf value = {0};

	buf_put(&value, signature, SIGNATURE_SIZE);
	buf_put_u64le(&value, receipt->term);
	buf_put_u64le(&value, receipt->grant);
	buf_put_u64le(&value, receipt->holder);
	buf_put_u64le(&value, receipt->attempt_us);
	buf_put_u64le(&value, receipt->expiry_us);
	buf_put(&value, picks->data, picks->len);
	put_signed(out, signer, s, LOCK_PREFIX, &value);
	buf_puts(out, ":");
	buf_fini(&value);
}

static bool parse_locks(const char *text, struct buf *value)
{
	const size_t start = strlen(LOCK_PREFIX);
	const char *end = strncmp(text, LOCK_PREFIX, start) == 0 ? strchr(text + start, ':') : NULL;
	char *hex = end != NULL ? strndup(text + start, (size_t)(end - text) - start) : NULL;
	const size_t size = hex != NULL ? strlen(hex) / 2 : 0;
	const bool is_parsed = size >= PICKS_AT && buf_reserve(value, size) && hex_parse(value->data, size, hex);

	value->len = is_parsed ? size : 0;
	free(hex);
	return is_parsed;
}

bool replay_value_read_locks(const char *text, const struct replay_signer *signer, const struct query_statement *s,
			     struct lock_receipt *receipt, struct buf *picks)
{
	struct buf value = {0};
	const bool is_taken = parse_locks(text, &value) && has_signature(signer, s, LOCK_PREFIX, &value);

	if (is_taken) {
		const uint8_t *fields = value.data + SIGNATURE_SIZE;

		*receipt = (struct lock_receipt){.term = load_u64le(fields),
						 .grant = load_u64le(fields + 8),
						 .holder = load_u64le(fields + 16),
						 .attempt_us = load_u64le(fields + 24),
						 .expiry_us = load_u64le(fields + 32)};
		buf_put(picks, value.data + PICKS_AT, value.len - PICKS_AT);
	}
	buf_fini(&value);
	return is_taken && !picks->failed;
}
