/* random_tape.c - see random_tape.h. */
#include "engine/query/functions/random_tape.h"

#include <openssl/evp.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#define BLOCK_BYTES 16

/* The key stream of AES in counter mode, with the seed as its key. */
static bool encrypt_blocks(struct random_tape *tape, uint8_t *out, size_t len)
{
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	uint8_t key[BLOCK_BYTES], counter[BLOCK_BYTES] = {0};
	int written;
	bool ok;

	store_u64le(key, tape->seed[0]);
	store_u64le(key + 8, tape->seed[1]);
	store_u64le(counter, tape->read++); /* The cipher counts in the last bytes. */
	memset(out, 0, len);
	ok = cipher != NULL && EVP_EncryptInit_ex(cipher, EVP_aes_128_ctr(), NULL, key, counter) == 1 &&
	     EVP_EncryptUpdate(cipher, out, &written, out, (int)len) == 1;
	EVP_CIPHER_CTX_free(cipher);
	return ok;
}

static void hash_blocks(struct random_tape *tape, uint8_t *out, size_t len)
{
	uint8_t input[24], block[8];

	store_u64le(input, tape->seed[0]);
	store_u64le(input + 8, tape->seed[1]);
	for (size_t at = 0; at < len; at += sizeof(block)) {
		store_u64le(input + 16, tape->read++);
		store_u64le(block, XXH3_64bits(input, sizeof(input)));
		memcpy(out + at, block, MIN(sizeof(block), len - at));
	}
}

static bool draw_from(struct random_tape *tape, struct random_tape *source, void *out, size_t len)
{
	if (tape != NULL && tape->is_seeded && !tape->lacks_cipher)
		return encrypt_blocks(tape, out, len);
	if (tape != NULL && tape->is_seeded) {
		hash_blocks(tape, out, len);
		return true;
	}
	if (tape != NULL && tape->read + len <= tape->bytes.len) {
		memcpy(out, tape->bytes.data + tape->read, len);
		tape->read += len;
		return true;
	}
	if (source == NULL)
		sqlite3_randomness((int)len, out);
	else if (!random_tape_draw(source, out, len))
		return false;
	if (tape == NULL)
		return true;
	if (!tape->is_replayed && tape->read + len <= RANDOM_TAPE_BYTES_MAX)
		buf_put(&tape->bytes, out, len);
	tape->read += len;
	tape->ran_out = tape->read != tape->bytes.len;
	return true;
}

bool random_tape_draw(struct random_tape *tape, void *out, size_t len)
{
	return draw_from(tape, NULL, out, len);
}

static void random_integer(sqlite3_context *context, int, sqlite3_value **)
{
	const struct randomness *r = sqlite3_user_data(context);
	int64_t v;

	if (draw_from(*r->tape, r->source, &v, sizeof(v)))
		sqlite3_result_int64(context, v == INT64_MIN ? 0 : v); /* abs(random()) must not overflow */
	else
		sqlite3_result_error_nomem(context);
}

static void random_blob(sqlite3_context *context, int, sqlite3_value **argv)
{
	const struct randomness *r = sqlite3_user_data(context);
	int64_t len = MAX(sqlite3_value_int64(argv[0]), 1);
	void *bytes;

	if (len > sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1)) {
		sqlite3_result_error_toobig(context);
	} else if ((bytes = sqlite3_malloc((int)len)) == NULL || !draw_from(*r->tape, r->source, bytes, (size_t)len)) {
		sqlite3_free(bytes);
		sqlite3_result_error_nomem(context);
	} else {
		sqlite3_result_blob(context, bytes, (int)len, sqlite3_free);
	}
}

int random_tape_install(sqlite3 *db, struct randomness *r)
{
	const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS;
	int rc = sqlite3_create_function(db, "random", 0, flags, r, random_integer, NULL, NULL);

	return rc == SQLITE_OK ? sqlite3_create_function(db, "randomblob", 1, flags, r, random_blob, NULL, NULL) : rc;
}
