/* test_random_tape.c - the bytes that follow from a seed. A stored transaction must get the same in every release. */
#include <xxhash.h>

#include "common/base/hex.h"
#include "engine/query/functions/random_tape.h"
#include "tests/unit/unit.h"

UNIT_TEST(a_seed_gives_the_key_stream_of_aes)
{
	struct random_tape tape = {.is_seeded = true, .seed = {1, 2}};
	uint8_t bytes[40];
	char text[33];

	CU_ASSERT(random_tape_draw(&tape, bytes, sizeof(bytes)));
	CU_ASSERT(random_tape_draw(&tape, bytes, 16));
	hex_format(text, bytes, 16);
	UNIT_STR_EQ(text, "c6aae7bb1ed9b1d1e9fe96902b17405f"); /* from `openssl enc -aes-128-ctr` */
}

UNIT_TEST(a_step_of_the_last_release_keeps_its_bytes)
{
	struct random_tape tape = {.is_seeded = true, .seed = {1, 2}, .lacks_cipher = true};
	const uint8_t input[24] = {[0] = 1, [8] = 2};
	uint8_t bytes[8];

	CU_ASSERT(random_tape_draw(&tape, bytes, sizeof(bytes)));
	CU_ASSERT(load_u64le(bytes) == XXH3_64bits(input, sizeof(input)));
}
