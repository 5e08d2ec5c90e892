/*
 * shares.h - distributes the buckets evenly among partitions. Pure.
 */
#ifndef GRIZZLY_COMMON_PARTITION_SHARES_H
#define GRIZZLY_COMMON_PARTITION_SHARES_H

#include "common/partition/claim.h"
#include "common/partition/key.h"

unsigned shares_count(const uint8_t owners[PARTITION_BUCKETS], unsigned partition);

/* Changes as few owners as possible, so that only the members, at least one, own buckets, and their shares differ by
 * one at most. No partition both loses and gains buckets. Returns the partitions whose shares have changed. */
struct partition_set shares_equalize(uint8_t owners[PARTITION_BUCKETS], struct partition_set members);

#endif
