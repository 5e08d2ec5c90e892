/* test_plan.c - the catalog of a bucket's backups, and the decisions that are based on it. */
#include "common/archive/plan.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/unit.h"

#define SECOND_US ((uint64_t)1000000)
#define FOLDER    "00000000000000000000000000000000/backups/"
#define STEM(n)   FOLDER "0000000000000000000" #n "-00000000000000a" #n

UNIT_TEST(a_listing_gives_backups_and_leftovers)
{
	static char names[][OBJECT_NAME_MAX] = {STEM(1) ".proved", STEM(1) "/",       STEM(2) ".json",
						STEM(2) ".proved", STEM(2) "/",       STEM(3) ".json",
						STEM(4) "/",       STEM(5) ".proved", FOLDER "notes.json"};
	struct bucket_entry entries[9];
	struct catalog c = {0};

	for (size_t i = 0; i < 9; i++)
		entries[i].name = names[i];
	CU_ASSERT(catalog_take_listing(&c, &(struct bucket_listing){.entries = entries, .count = 7}));
	CU_ASSERT_FATAL(c.backups.count == 2 && c.leftovers.count == 2);
	CU_ASSERT(c.backups.items[0].proved && !c.backups.items[1].proved);
	UNIT_EQ(catalog_newest(&c)->info.record_checksum, 0xa3);
	UNIT_EQ(c.leftovers.items[1].info.pos.lsn, 4);
	CU_ASSERT(catalog_take_listing(&c, &(struct bucket_listing){.entries = entries, .count = 9}));
	UNIT_EQ(catalog_newest(&c)->info.pos.lsn, 5); /* it has lost its description */
	catalog_fini(&c);
}

UNIT_TEST(every_changed_bit_of_a_description_is_noticed)
{
	const struct catalog_backup b = {.info = {.node = "node1", .pos = {3, 70}, .size_bytes = 9 << 20},
					 .created_us = 5,
					 .origin = {.cluster_id = {1}, .lsn = 60}};
	struct catalog_backup got = {.info.pos.lsn = 70}, other = {.info.pos.lsn = 71};
	struct buf text = {0};

	catalog_encode(&text, &b);
	for (size_t bit = 0; bit < text.len * 8; bit++) {
		text.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
		UNIT_EQ(catalog_decode(&got, &text, NULL), DB_CORRUPT);
		text.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
	}
	UNIT_EQ(catalog_decode(&other, &text, NULL), DB_CORRUPT);
	UNIT_EQ(catalog_decode(&got, &text, NULL), DB_OK);
	CU_ASSERT(got.loaded && got.created_us == 5 && got.origin.lsn == 60 && got.origin.cluster_id[0] == 1);
	UNIT_EQ(catalog_pieces(&got.info), 2);
	buf_fini(&text);
}

UNIT_TEST(a_backup_is_due_only_after_writes)
{
	const struct round_state last = {.lsn = 10, .size_bytes = PLAN_LOG_BYTES_MIN, .backup_us = 100 * SECOND_US};
	const uint64_t much = PLAN_LOG_FACTOR * PLAN_LOG_BYTES_MIN;
	const struct {
		struct plan_master master;
		uint64_t now_s;
		bool due;
	} cases[] = {{{10, 0, 0}, 999, false},   {{11, 0, 0}, 109, false},       {{11, 0, 0}, 110, true},
		     {{11, 0, 0}, 50, true},     {{20, 11, 0}, 100, false},      {{20, 12, 0}, 100, true},
		     {{11, 0, much}, 100, true}, {{11, 0, much - 1}, 100, false}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		UNIT_EQ(plan_backup_is_due(&last, &cases[i].master, 10000, cases[i].now_s * SECOND_US), cases[i].due);
}

UNIT_TEST(retention_keeps_the_window_and_the_newest_proved_backup)
{
	struct catalog_backup b[4];
	const struct catalog_backups backups = {.items = b, .count = 4};

	for (size_t i = 0; i < 4; i++)
		b[i] = (struct catalog_backup){.info.time_us = (i + 1) * 10 * SECOND_US, .loaded = true};
	CU_ASSERT(plan_oldest_kept(&backups, 0, 999 * SECOND_US) == NULL);
	CU_ASSERT(plan_oldest_kept(&backups, 5000, 14 * SECOND_US) == NULL);
	CU_ASSERT(plan_oldest_kept(&backups, 5000, 1) == NULL);
	UNIT_EQ(plan_oldest_kept(&backups, 5000, 34 * SECOND_US), &b[1]);
	UNIT_EQ(plan_oldest_kept(&backups, 5000, 999 * SECOND_US), &b[3]);
	b[0].proved = b[2].proved = true;
	UNIT_EQ(plan_oldest_kept(&backups, 5000, 34 * SECOND_US), &b[1]);
	UNIT_EQ(plan_oldest_kept(&backups, 5000, 999 * SECOND_US), &b[2]);
}

UNIT_TEST(a_damaged_backup_goes_once_a_later_one_has_expired)
{
	struct catalog_backup b[3] = {{.loaded = false},
				      {.info.time_us = 20 * SECOND_US, .loaded = true},
				      {.info.time_us = 30 * SECOND_US, .loaded = true, .proved = true}};
	const struct catalog_backups backups = {.items = b, .count = 3};

	CU_ASSERT(plan_oldest_kept(&backups, 5000, 24 * SECOND_US) == NULL);
	UNIT_EQ(plan_oldest_kept(&backups, 5000, 25 * SECOND_US), &b[1]);
}
