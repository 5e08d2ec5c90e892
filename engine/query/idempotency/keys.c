/* keys.c - see keys.h. */
#include "engine/query/idempotency/keys.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/hex.h"
#include "engine/query/idempotency/receipts.h"

#define PREFIX_LEN  (sizeof(RECEIPTS_PREFIX) - 1)
#define TIME_DIGITS 12
#define HASH_DIGITS 32

_Static_assert(PREFIX_LEN + TIME_DIGITS + HASH_DIGITS + 1 == KEY_ID_SIZE && KEY_ID_SIZE <= QUERY_REQUEST_ID_MAX,
	       "the id must be a valid request_id");

/* A UUIDv7 may have its hyphens or not. */
static uint64_t uuid_time_ms(const char *key)
{
	enum { UUID_DIGITS = 32, VERSION = 7 };
	uint64_t time_ms = 0;
	size_t count = 0;

	for (const char *p = key; *p != '\0'; p++) {
		const int digit = hex_digit(*p);

		if (*p == '-')
			continue;
		if (digit < 0 || (count == TIME_DIGITS && digit != VERSION))
			return 0;
		if (count < TIME_DIGITS)
			time_ms = time_ms << 4 | (uint64_t)digit;
		count++;
	}
	return count == UUID_DIGITS ? time_ms : 0;
}

bool key_is_uuid7(const char *key)
{
	return uuid_time_ms(key) != 0;
}

static void put_id(char out[KEY_ID_SIZE], uint64_t time_ms, XXH128_hash_t hash)
{
	snprintf(out, KEY_ID_SIZE, RECEIPTS_PREFIX "%012" PRIx64 "%016" PRIx64 "%016" PRIx64, time_ms & 0xffffffffffff,
		 (uint64_t)hash.high64, (uint64_t)hash.low64);
}

bool key_id_format(char out[KEY_ID_SIZE], const char *key, const char *token_name)
{
	const size_t len = strlen(key);
	XXH128_hash_t hash;

	if (len == 0 || len > QUERY_REQUEST_ID_MAX)
		return false;
	for (size_t i = 0; i < len; i++)
		if (key[i] < ' ' || key[i] > '~')
			return false;
	hash = XXH3_128bits_withSeed(key, len, XXH3_64bits(token_name, strlen(token_name)));
	put_id(out, uuid_time_ms(key), hash);
	return true;
}

void key_id_of_time(char out[KEY_ID_SIZE], uint64_t time_ms)
{
	put_id(out, time_ms, (XXH128_hash_t){0});
}

void key_id_of_locks(char out[KEY_ID_SIZE], uint64_t term, uint64_t time_us)
{
	put_id(out, time_us / 1000, (XXH128_hash_t){.high64 = term, .low64 = time_us});
}

bool is_key_id(const char *request_id)
{
	return strncmp(request_id, RECEIPTS_PREFIX, PREFIX_LEN) == 0 && strlen(request_id) == KEY_ID_SIZE - 1 &&
	       strspn(request_id + PREFIX_LEN, "0123456789abcdef") == TIME_DIGITS + HASH_DIGITS;
}

uint64_t key_id_time_ms(const char *id)
{
	uint64_t time_ms = 0;

	assert(is_key_id(id));
	for (size_t i = 0; i < TIME_DIGITS; i++)
		time_ms = time_ms << 4 | (uint64_t)hex_digit(id[PREFIX_LEN + i]);
	return time_ms;
}
