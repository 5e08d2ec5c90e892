/* replay_value.c - see replay_value.h. */
#include "engine/transaction/replay_value.h"

#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <string.h>

#include "common/base/hex.h"

#define SIGNATURE_SIZE 16
#define TIME_AT        SIGNATURE_SIZE
#define ROWID_AT       (TIME_AT + 8)
#define RANDOM_AT      (ROWID_AT + 8)
#define TERM_TAG       "rowterm"
#define TERM_SIZE      (sizeof(TERM_TAG) + 8)

/* Signs all of the value behind its signature. */
static bool sign(uint8_t out[EVP_MAX_MD_SIZE], const struct replay_signer *signer, const struct query_statement *s,
		 const struct buf *value)
{
	struct buf message = {0};
	bool is_signed;

	buf_put_blob(&message, signer->token_name, strlen(signer->token_name));
	buf_put_blob(&message, s->sql, s->sql_len);
	buf_put_u64le(&message, query_values_hash(s));
	buf_put(&message, value->data + TIME_AT, value->len - TIME_AT);
	is_signed = !message.failed && HMAC(EVP_sha256(), signer->secret, sizeof(signer->secret), message.data,
					    message.len, out, NULL) != NULL;
	buf_fini(&message);
	return is_signed;
}

void replay_value_format(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			 uint64_t time_us, const struct random_tape *tape)
{
	uint8_t signature[EVP_MAX_MD_SIZE] = {0};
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
	if (!value.failed && sign(signature, signer, s, &value) && buf_reserve(out, 2 * value.len + 1)) {
		memcpy(value.data, signature, SIGNATURE_SIZE);
		hex_format((char *)out->data + out->len, value.data, value.len);
		out->len += 2 * value.len;
	} else {
		out->failed = true;
	}
	buf_fini(&value);
}

static bool is_valid(const struct buf *value, const struct replay_signer *signer, const struct query_statement *s,
		     uint64_t now_us)
{
	const uint64_t time_us = load_u64le(value->data + TIME_AT);
	const uint64_t age_us = now_us > time_us ? now_us - time_us : time_us - now_us; /* The hosts' clocks differ. */
	uint8_t signature[EVP_MAX_MD_SIZE];

	return age_us <= REPLAY_VALUE_AGE_MAX_US && sign(signature, signer, s, value) &&
	       CRYPTO_memcmp(signature, value->data, SIGNATURE_SIZE) == 0;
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
	const size_t size = strlen(text) / 2;
	struct buf value = {0};
	bool is_taken;

	assert(tape->bytes.len == 0 && tape->first_rowid == 0);
	if (size < RANDOM_AT || size - RANDOM_AT > REPLAY_VALUE_RANDOM_MAX + TERM_SIZE || !buf_reserve(&value, size))
		return false;
	value.len = size;
	is_taken = hex_parse(value.data, size, text) && is_valid(&value, signer, s, *time_us);
	if (is_taken) {
		*time_us = load_u64le(value.data + TIME_AT);
		fill_tape(tape, &value);
	}
	buf_fini(&value);
	return is_taken;
}
