/* test_snapshot_header.c - the header Grizzly-Snapshot, and the tag of a response. */
#include "federation/remote/snapshot_header.h"

#include <string.h>

#include "tests/unit/unit.h"

UNIT_TEST(the_longest_header_is_read_back)
{
	struct snapshot_header h = {.id = UINT64_MAX, .creates = true}, read;
	char line[SNAPSHOT_HEADER_SIZE + 32];
	const char *value = line + strlen(SNAPSHOT_HEADER ":");

	for (; h.release_count < SNAPSHOT_RELEASES_MAX; h.release_count++)
		h.releases[h.release_count] = h.release_count + 1;
	UNIT_EQ(strlen(snapshot_header_format(line, &h)), SNAPSHOT_HEADER_SIZE - 1);
	CU_ASSERT_TRUE(snapshot_header_parse(&read, value));
	CU_ASSERT_TRUE(read.id == h.id && read.creates);
	UNIT_EQ(memcmp(read.releases, h.releases, sizeof(h.releases)), 0);
	strcat(line, " -00000000000000ff");
	CU_ASSERT_FALSE(snapshot_header_parse(&read, value));
}

UNIT_TEST(malformed_headers_are_refused)
{
	static const char *const values[] = {"+",
					     "+1",
					     "0000000000000001",
					     "*0000000000000001",
					     "+0000000000000000",
					     "+00000000000000011",
					     "=0000000000000001 x",
					     "=0000000000000001 +0000000000000002"};
	struct snapshot_header h;

	for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
		CU_ASSERT_FALSE(snapshot_header_parse(&h, values[i]));
}

UNIT_TEST(a_tag_survives_other_parameters)
{
	char type[SNAPSHOT_TYPE_SIZE];

	CU_ASSERT_STRING_EQUAL(snapshot_tag_format(type, "a/b", 0), "a/b");
	UNIT_EQ(snapshot_tag_parse(snapshot_tag_format(type, "a/b", 77)), 77);
	UNIT_EQ(snapshot_tag_parse("a/b; snapshot=000000ff; charset=utf-8"), 255);
	UNIT_EQ(snapshot_tag_parse("a/b;snapshot=ff"), 0);
	UNIT_EQ(snapshot_tag_parse("a/b"), 0);
}
