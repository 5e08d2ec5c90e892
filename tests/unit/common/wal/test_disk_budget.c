/* How much log a node keeps on a disk that is short of space, with the default settings. */
#include "common/wal/retention.h"
#include "tests/unit/unit.h"

#define MIB ((uint64_t)1 << 20)

static const struct retention_policy defaults = {
    .keep_bytes = 1024 * MIB, .max_bytes = 4096 * MIB, .segment_size_bytes = 16 * MIB, .low_space_bytes = 64 * MIB};

static struct retention_budget budget(uint64_t free_mib, uint64_t log_mib)
{
	const struct retention_disk disk = {
	    .free_bytes = free_mib * MIB, .segment_bytes = log_mib * MIB, .db_bytes = 4 * MIB};

	return retention_budget(&defaults, &disk);
}

UNIT_TEST(only_the_missing_headroom_is_given_up)
{
	UNIT_EQ(budget(192, 320).keep_bytes, 1024 * MIB);
	UNIT_EQ(budget(182, 320).keep_bytes, 310 * MIB);
	UNIT_EQ(budget(128, 48).keep_bytes, 32 * MIB);
	UNIT_EQ(budget(127, 48).keep_bytes, 0);
}

UNIT_TEST(replicas_are_cut_off_last)
{
	UNIT_EQ(budget(96, 320).pressure, RETENTION_TIGHT);
	UNIT_EQ(budget(95, 320).pressure, RETENTION_CRITICAL);
	UNIT_EQ(budget(0, 320).hold_bytes, 36 * MIB);
}

UNIT_TEST(the_next_checkpoint_counts_as_used_space)
{
	const struct retention_disk disk = {.free_bytes = 200 * MIB, .growth_bytes = 60 * MIB};

	UNIT_EQ(retention_budget(&defaults, &disk).pressure, RETENTION_SHORT);
}

UNIT_TEST(a_large_database_warns_early_but_old_log_does_not)
{
	const struct retention_disk disk = {
	    .free_bytes = 200 * MIB, .segment_bytes = 1024 * MIB, .db_bytes = 2048 * MIB};

	UNIT_EQ(retention_disk_is_filling(&defaults, &disk, 16 * MIB), false);
	UNIT_EQ(retention_disk_is_filling(&defaults, &disk, 1024 * MIB), true);
}
