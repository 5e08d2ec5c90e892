/* test_object.c - the objects of a bucket: compression, encryption, key files, and the names and order of the log. */
#include <stdlib.h>
#include <zlib.h>

#include "common/archive/log_objects.h"
#include "tests/unit/unit.h"

#define KEY_A "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define KEY_B "FFEEDDCCBBAA99887766554433221100ffeeddccbbaa99887766554433221100"
#define NAME  "c/backups/1-2/000001.gz"

static const char text[] = "A bear, another bear, and a third bear, which is a bear like the other bears.";
static struct errmsg em;

static const struct object_keys *keys_of(const char *lines)
{
	static struct object_keys keys;

	keys.count = 0;
	if (lines != NULL)
		UNIT_OK(object_keys_parse(&keys, lines, strlen(lines), &em), &em);
	return &keys;
}

static struct buf pack(const char *keys, const void *bytes, size_t len)
{
	struct buf object = {0};

	UNIT_OK(object_pack(keys_of(keys), NAME, bytes, len, byte_sink_to_buf(&object), &em), &em);
	UNIT_LE(object.len, OBJECT_SIZE_MAX(len));
	return object;
}

/* Unpacks a copy. If that succeeds, the content must be the expected one. */
static enum db_err unpack(const char *keys, const char *name, const struct buf *object, const void *expected,
			  size_t len)
{
	struct buf copy = {0}, content = {0};
	enum db_err err;

	buf_put(&copy, object->data, object->len);
	err = object_unpack(keys_of(keys), name, copy.data, copy.len, len, byte_sink_to_buf(&content), &em);
	UNIT_LE(content.len, len);
	CU_ASSERT(err != DB_OK || (content.len == len && (len == 0 || memcmp(content.data, expected, len) == 0)));
	if (err != DB_OK)
		UNIT_CONTAINS(em.text, name);
	buf_fini(&copy);
	buf_fini(&content);
	return err;
}

static void check_with_zlib(const struct buf *object, const uint8_t *expected, size_t len)
{
	uint8_t *content = malloc(len + 1);
	z_stream z = {
	    .next_in = object->data, .avail_in = (uInt)object->len, .next_out = content, .avail_out = (uInt)len + 1};

	CU_ASSERT(inflateInit2(&z, MAX_WBITS + 16) == Z_OK && inflate(&z, Z_FINISH) == Z_STREAM_END);
	CU_ASSERT(z.avail_in == 0 && z.total_out == len && memcmp(content, expected, len) == 0);
	inflateEnd(&z);
	free(content);
}

UNIT_TEST(any_content_comes_back_and_is_plain_gzip_without_a_key)
{
	static const size_t sizes[] = {0, 1, 256 << 10, (1 << 20) - 1, (2 << 20) + 5};
	static uint8_t bytes[3 << 20];

	for (long values = 4; values <= 256; values *= 64) {
		for (size_t i = 0; i < sizeof(bytes); i++)
			bytes[i] = (uint8_t)(random() % values);
		for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
			struct buf plain = pack(NULL, bytes, sizes[i]), encrypted = pack(KEY_A, bytes, sizes[i]);

			check_with_zlib(&plain, bytes, sizes[i]);
			UNIT_LE(plain.len, 100 + (values == 4 ? sizes[i] / 2 : sizes[i] + sizes[i] / 50));
			UNIT_OK(unpack(NULL, NAME, &plain, bytes, sizes[i]), &em);
			UNIT_OK(unpack(KEY_A, NAME, &encrypted, bytes, sizes[i]), &em);
			buf_fini(&plain);
			buf_fini(&encrypted);
		}
	}
}

static void check_damage(const char *keys)
{
	struct buf object = pack(keys, text, sizeof(text));

	for (size_t i = 0; i < object.len; i++) {
		object.data[i] ^= 1;
		UNIT_EQ(unpack(keys, NAME, &object, text, sizeof(text)), DB_CORRUPT);
		CU_ASSERT(strstr(em.text, "key") == NULL);
		object.data[i] ^= 1;
		UNIT_EQ(unpack(keys, NAME, &(struct buf){.data = object.data, .len = i}, text, sizeof(text)),
			DB_CORRUPT);
	}
	UNIT_EQ(unpack(keys, "c/backups/1-2/000002.gz", &object, text, sizeof(text)), DB_CORRUPT);
	UNIT_CONTAINS(em.text, "another name");
	UNIT_EQ(unpack(keys, NAME, &object, text, sizeof(text) - 1), DB_CORRUPT);
	UNIT_CONTAINS(em.text, "size limit");
	buf_put_u8(&object, 0);
	UNIT_EQ(unpack(keys, NAME, &object, text, sizeof(text)), DB_CORRUPT);
	buf_fini(&object);
}

UNIT_TEST(a_changed_truncated_renamed_or_oversized_object_is_rejected)
{
	check_damage(NULL);
	check_damage(KEY_A);
}

UNIT_TEST(the_first_key_encrypts_and_all_decrypt)
{
	struct buf object = pack(KEY_A "\n" KEY_B, text, sizeof(text)), again = pack(KEY_A, text, sizeof(text));
	struct buf plain = pack(NULL, text, sizeof(text));

	CU_ASSERT(object.len == again.len && memcmp(object.data + 28, again.data + 28, 16) != 0);
	UNIT_OK(unpack(KEY_B "\r\n\n" KEY_A " \n", NAME, &object, text, sizeof(text)), &em);
	UNIT_EQ(unpack(KEY_B, NAME, &object, text, sizeof(text)), DB_CORRUPT);
	UNIT_CONTAINS(em.text, "wrong key");
	UNIT_EQ(unpack(NULL, NAME, &object, text, sizeof(text)), DB_CORRUPT);
	UNIT_CONTAINS(em.text, "archive.key_file is not set");
	UNIT_OK(unpack(KEY_A, NAME, &plain, text, sizeof(text)), &em);
	buf_fini(&object);
	buf_fini(&again);
	buf_fini(&plain);
}

UNIT_TEST(a_bad_key_file_is_rejected_without_quoting_it)
{
	static const char *const bad[] = {"", "\n", KEY_A "0", KEY_A "\n0001020304", KEY_A KEY_B, "# keys\n" KEY_A};
	static struct object_keys keys;

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		UNIT_EQ(object_keys_parse(&keys, bad[i], strlen(bad[i]), &em), DB_INVALID);
		CU_ASSERT(strstr(em.text, "0001") == NULL);
	}
	UNIT_EQ(object_keys_load(&keys, "/nonexistent/key", &em), DB_INVALID);
	UNIT_CONTAINS(em.text, "archive.key_file \"/nonexistent/key\"");
}

UNIT_TEST(only_the_exact_name_of_a_log_object_is_parsed)
{
	const struct archive_entry entry = {.first_lsn = 7, .last_lsn = 12, .term = 3, .checksum = 0xabc};
	struct archive_entry back;
	char name[OBJECT_NAME_MAX];

	log_object_name((const uint8_t[16]){1}, &entry, name);
	UNIT_STR_EQ(name, "01000000000000000000000000000000/log/00000000000000000012-00000000000000000007-"
			  "00000000000000000003-0000000000000abc.gza.gz");
	CU_ASSERT(log_object_parse(name, &back) && back.first_lsn == 7 && back.last_lsn == 12 && back.term == 3 &&
		  back.checksum == 0xabc);
	for (size_t i = strlen(name); i-- > 32;) {
		const char was = name[i];

		name[i] = '+';
		CU_ASSERT(!log_object_parse(name, &back));
		name[i] = '\0';
		CU_ASSERT(!log_object_parse(name, &back));
		name[i] = was;
	}
}

UNIT_TEST(a_plan_takes_the_highest_term_and_ends_at_a_hole)
{
	struct archive_entry entries[] = {
	    {.first_lsn = 1, .last_lsn = 10, .term = 1},  {.first_lsn = 1, .last_lsn = 20, .term = 1},
	    {.first_lsn = 15, .last_lsn = 18, .term = 2}, {.first_lsn = 25, .last_lsn = 28, .term = 1},
	    {.first_lsn = 30, .last_lsn = 40, .term = 2},
	};
	const struct archive_list list = {entries, 5};
	struct log_plan plan = {0};

	CU_ASSERT_FATAL(log_plan_make(&plan, &list, (struct wal_pos){.term = 1, .lsn = 5}, 99) && plan.count == 3);
	CU_ASSERT(plan.steps[0].entry == &entries[1] && plan.steps[0].last_lsn == 14);
	CU_ASSERT(plan.steps[1].entry == &entries[2] && plan.steps[1].last_lsn == 18);
	CU_ASSERT(plan.steps[2].entry == &entries[1] && plan.steps[2].last_lsn == 20);
	CU_ASSERT(log_plan_make(&plan, &list, (struct wal_pos){.term = 1, .lsn = 5}, 14) && plan.count == 1);
	CU_ASSERT(log_plan_make(&plan, &list, (struct wal_pos){.term = 2, .lsn = 18}, 99) && plan.count == 0);
	UNIT_EQ(log_objects_reach(&list, (struct wal_pos){0}).lsn, 18);
	UNIT_EQ(log_objects_after_hole(&list, (struct wal_pos){.term = 2, .lsn = 18}), &entries[4]);
	CU_ASSERT(log_objects_after_hole(&list, (struct wal_pos){.term = 2, .lsn = 29}) == NULL);
	free(plan.steps);
}
