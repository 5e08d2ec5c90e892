/* test_restore_point.c - which cluster of a bucket a restore chooses, and whose it is. */
#include "common/archive/restore_point.h"

#include "common/archive/cluster_record.h"
#include "tests/unit/unit.h"

static const struct owner shop = {"the first token of shop", true, "db-1:8080"};
static const struct owner moved = {"the first token of shop", true, "db-9:8080"};
static const struct owner rotated = {"a new token of shop", true, "db-1:8080"};
static const struct owner blog = {"the first token of blog", true, "db-1:8480"};
static const struct owner nobody = {.place = "laptop:8080/drill"};

/* A cluster with a backup and the log up to LSN 50. origin 0: it has none. */
static struct catalog cluster(uint8_t id, const struct owner *owner, uint8_t origin)
{
	struct catalog c = {.cluster_id = {id}, .from_lsn = 2, .to_lsn = 50, .last_lsn = 50, .has_log = true};

	c.uploaded_us = id;
	c.record = (struct cluster_record){true, .origin = {.cluster_id = {origin}, .lsn = origin != 0 ? 50 : 0}};
	owner_hashes_add(&c.record.owner, c.cluster_id, owner);
	return c;
}

/* Returns the chosen cluster's id, or the negated error. */
static int choice(struct catalog *clusters, size_t count, const struct owner *asker)
{
	struct catalogs all = {.items = clusters, .count = count};
	const struct restore_query query = {asker, .goal.until = REPLAY_TO_END};
	const struct bucket_options options = {"s3://bucket/shop", .endpoint = "http://127.0.0.1:1"};
	struct restore_point point;
	enum db_err err;

	UNIT_EQ(bucket_open(&all.bucket, &options, NULL), DB_OK);
	err = restore_point_find(&all, &query, &point, NULL);
	bucket_close(all.bucket);
	return err == DB_OK ? point.cluster->cluster_id[0] : -(int)err;
}

UNIT_TEST(a_successor_is_chosen_until_its_origin_writes_again)
{
	struct catalog c[] = {cluster(1, &shop, 0), cluster(2, &shop, 1)};

	UNIT_EQ(choice(c, 0, &shop), -DB_NOTFOUND);
	UNIT_EQ(choice(c, 2, &shop), 2);
	UNIT_EQ(choice(c, 2, &moved), 2);
	UNIT_EQ(choice(c, 2, &rotated), 2);
	UNIT_EQ(choice(c, 2, &nobody), 2);
	c[0].last_lsn++;
	UNIT_EQ(choice(c, 2, &shop), -DB_EXISTS);
}

UNIT_TEST(another_owners_cluster_is_never_taken_for_ones_own)
{
	const struct owner *others[] = {&blog, &moved, &rotated};

	for (size_t i = 0; i < 3; i++) {
		struct catalog c[] = {cluster(1, &shop, 0), cluster(2, others[i], 1)};

		UNIT_EQ(choice(c, 2, &shop), -DB_EXISTS);
		UNIT_EQ(choice(c, 2, others[i]), 2);
		c[0].last_lsn++;
		UNIT_EQ(choice(c, 2, &shop), 1);
		UNIT_EQ(choice(c, 2, others[i]), 2);
	}
}

UNIT_TEST(a_cluster_without_a_backup_is_passed_over_only_as_an_older_release_has)
{
	struct catalog c[] = {cluster(1, &shop, 0), cluster(2, &shop, 1), cluster(3, &shop, 1)};

	c[1].from_lsn = 0;
	UNIT_EQ(choice(c, 2, &shop), -DB_BUSY);
	c[1].has_log = false; /* It has never written. */
	UNIT_EQ(choice(c, 2, &shop), 1);
	c[1].has_log = true;
	c[0].record = c[1].record = (struct cluster_record){0};
	UNIT_EQ(choice(c, 2, &shop), -DB_EXISTS);
	UNIT_EQ(choice(c, 3, &nobody), 3);
}

UNIT_TEST(tokens_are_inherited_only_by_the_owner)
{
	const struct owner same_place = {.place = "db-1:8080"};
	const struct catalog c = cluster(1, &shop, 0);
	const struct {
		const struct owner *asker;
		bool elsewhere, in_archive;
	} cases[] = {{&shop, true, true},   {&moved, false, true},   {&rotated, false, false},
		     {&blog, false, false}, {&nobody, false, false}, {&same_place, false, true}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		UNIT_EQ(ownership_inherits_tokens(&c.record.owner, c.cluster_id, cases[i].asker, false),
			cases[i].elsewhere);
		UNIT_EQ(ownership_inherits_tokens(&c.record.owner, c.cluster_id, cases[i].asker, true),
			cases[i].in_archive);
	}
}

UNIT_TEST(a_record_keeps_former_tokens_and_notices_damage)
{
	struct catalog c = cluster(2, &shop, 1);
	struct cluster_record got;
	struct buf text = {0};

	CU_ASSERT(owner_hashes_add(&c.record.owner, c.cluster_id, &rotated));
	CU_ASSERT(!owner_hashes_add(&c.record.owner, c.cluster_id, &shop));
	c.record.replaced_id[0] = 7;
	c.record.replaced_lsn = 9;
	cluster_record_encode(&text, &c.record);
	UNIT_EQ(cluster_record_decode(&got, &text, NULL), DB_OK);
	CU_ASSERT(got.replaced_id[0] == 7 && got.replaced_lsn == 9 && got.origin.cluster_id[0] == 1);
	UNIT_EQ(ownership_of(&got.owner, c.cluster_id, &shop), OWNERSHIP_FULLY);
	UNIT_EQ(ownership_of(&got.owner, c.cluster_id, &rotated), OWNERSHIP_FULLY);
	UNIT_EQ(ownership_of(&got.owner, c.cluster_id, &blog), OWNERSHIP_FOREIGN);
	text.data[text.len / 2] ^= 1;
	UNIT_EQ(cluster_record_decode(&got, &text, NULL), DB_CORRUPT);
	buf_fini(&text);
}
