/*
 * group.h - schedules for transactions over a group of partitions. They share no state with those for one cluster.
 */
#ifndef GRIZZLY_TESTS_SIM_GROUP_H
#define GRIZZLY_TESTS_SIM_GROUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SIM_GROUP_SEEDS 9000000000000000000u /* the seeds from here on */

/* False: the schedule has broken a promise, and `why` says which. */
bool group_run(uint64_t seed, bool tracing, char *why, size_t why_size);

#endif
