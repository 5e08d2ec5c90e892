/* shares.c - see shares.h. */
#include "common/partition/shares.h"

#include <assert.h>

unsigned shares_count(const uint8_t owners[PARTITION_BUCKETS], unsigned partition)
{
	unsigned count = 0;

	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++)
		count += owners[bucket] == partition;
	return count;
}

struct partition_set shares_equalize(uint8_t owners[PARTITION_BUCKETS], struct partition_set members)
{
	unsigned count = partition_set_count(members), has[PARTITIONS_MAX + 1] = {0}, due[PARTITIONS_MAX + 1] = {0};
	struct partition_set changed = {0};

	assert(count > 0);
	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++)
		has[owners[bucket]]++;
	/* The remainder of the division stays with the members that have the most. */
	for (unsigned p = 0; (p = partition_set_next(members, p)) != 0;) {
		unsigned rank = 0;

		for (unsigned q = 0; (q = partition_set_next(members, q)) != 0;)
			rank += has[q] + (q < p) > has[p];
		due[p] = PARTITION_BUCKETS / count + (rank < PARTITION_BUCKETS % count);
	}
	for (unsigned bucket = PARTITION_BUCKETS, to = 0; bucket-- > 0;) {
		unsigned from = owners[bucket];

		if (has[from] <= due[from])
			continue;
		while (has[to] >= due[to])
			to++;
		owners[bucket] = (uint8_t)to;
		has[from]--;
		has[to]++;
		partition_set_add(&changed, from);
		partition_set_add(&changed, to);
	}
	return changed;
}
