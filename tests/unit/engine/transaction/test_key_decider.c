/* test_key_decider.c - engine/transaction/key_decider.h. tests/sim/keyed_commits.c checks that the rule is safe. */
#include <stdio.h>
#include <string.h>

#include "common/partition/catalog.h"
#include "engine/query/idempotency/keys.h"
#include "engine/transaction/key_decider.h"
#include "tests/unit/unit.h"

#define UUID "01890a5d-ac96-774b-bcce-b302099a8057"

UNIT_TEST(a_key_keeps_its_bucket_and_is_then_too_long_for_older_releases)
{
	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++) {
		char text[KEY_TEXT_SIZE], uuid[KEY_UUID_LEN + 1], id[KEY_ID_SIZE];
		unsigned read;

		key_text_format(text, UUID, bucket);
		CU_ASSERT_STRING_EQUAL(key_text_parse(text, uuid, &read), UUID);
		UNIT_EQ(read, bucket);
		UNIT_EQ(key_id_format(id, text, "token"), bucket == 0);
	}
}

UNIT_TEST(a_malformed_bucket_stays_in_the_key)
{
	static const char *const texts[] = {UUID KEY_BUCKET_PREFIX,
					    UUID KEY_BUCKET_PREFIX "0",
					    UUID KEY_BUCKET_PREFIX "4096",
					    UUID KEY_BUCKET_PREFIX "00001",
					    UUID KEY_BUCKET_PREFIX "+1",
					    UUID KEY_BUCKET_PREFIX "1 ",
					    "01890a5d-ac96-474b-bcce-b302099a8057" KEY_BUCKET_PREFIX "1",
					    "key" KEY_BUCKET_PREFIX "1"};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		char uuid[KEY_UUID_LEN + 1];
		unsigned bucket;

		CU_ASSERT_PTR_EQUAL(key_text_parse(texts[i], uuid, &bucket), texts[i]);
		UNIT_EQ(bucket, 0);
	}
}

UNIT_TEST(the_owner_of_the_bucket_decides_and_otherwise_partition_1)
{
	struct catalog c = {0};

	memset(c.owners, 1, sizeof(c.owners));
	c.owners[0] = 3;
	c.owners[PARTITION_BUCKETS - 1] = 2;
	UNIT_EQ(key_decider(&c, key_bucket_for(&c, 2)), 2);
	UNIT_EQ(key_decider(&c, 0), 1);
	UNIT_EQ(key_bucket_for(&c, 1), 0);
	UNIT_EQ(key_bucket_for(&c, 3), 0);
	UNIT_EQ(key_bucket_for(&c, 4), 0);
}
