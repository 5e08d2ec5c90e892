/* key_decider.c - see key_decider.h. The numbers refer to its reasons. */
#include "engine/transaction/key_decider.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/base/integer.h"
#include "common/base/planted.h"
#include "common/partition/catalog.h"
#include "engine/query/idempotency/keys.h"

#define DIGITS_AT  (KEY_UUID_LEN + sizeof(KEY_BUCKET_PREFIX) - 1)
#define DIGITS_MAX (KEY_TEXT_SIZE - 1 - DIGITS_AT)

_Static_assert(DIGITS_AT + 1 > QUERY_REQUEST_ID_MAX, "a key with a bucket must be no valid request_id");
_Static_assert(PARTITION_BUCKETS <= 10000 && DIGITS_MAX == 4, "a bucket's number must fit");

void key_text_format(char out[KEY_TEXT_SIZE], const char *uuid, unsigned bucket)
{
	assert(strlen(uuid) == KEY_UUID_LEN && bucket < PARTITION_BUCKETS);
	if (bucket == 0)
		strcpy(out, uuid);
	else
		snprintf(out, KEY_TEXT_SIZE, "%s" KEY_BUCKET_PREFIX "%u", uuid, bucket);
}

unsigned key_bucket_parse(const char *digits, size_t len)
{
	char text[DIGITS_MAX + 1] = "";

	if (len > DIGITS_MAX)
		return 0;
	memcpy(text, digits, len);
	return (unsigned)integer_or_zero(text, PARTITION_BUCKETS - 1);
}

const char *key_text_parse(const char *text, char uuid[KEY_UUID_LEN + 1], unsigned *bucket)
{
	const size_t len = strlen(text);

	*bucket = 0;
	if (len <= DIGITS_AT || memcmp(text + KEY_UUID_LEN, KEY_BUCKET_PREFIX, DIGITS_AT - KEY_UUID_LEN) != 0)
		return text;
	memcpy(uuid, text, KEY_UUID_LEN);
	uuid[KEY_UUID_LEN] = '\0';
	if (key_is_uuid7(uuid))
		*bucket = key_bucket_parse(text + DIGITS_AT, len - DIGITS_AT);
	return *bucket != 0 ? uuid : text;
}

unsigned key_decider(const struct catalog *c, unsigned bucket)
{
	assert(bucket < PARTITION_BUCKETS);
	if (PLANTED(BUG_KEY_NAMES_PARTITION))
		return bucket != 0 && partition_set_has(c->members, bucket) ? bucket : 1;
	return bucket != 0 ? c->owners[bucket] : 1; /* (3) Partition 1 cannot be removed. */
}

unsigned key_bucket_for(const struct catalog *c, unsigned partition)
{
	const uint8_t *owner = partition > 1 ? memchr(c->owners + 1, (int)partition, PARTITION_BUCKETS - 1) : NULL;

	if (PLANTED(BUG_KEY_NAMES_PARTITION))
		return partition > 1 ? partition : 0;
	return owner != NULL ? (unsigned)(owner - c->owners) : 0;
}
