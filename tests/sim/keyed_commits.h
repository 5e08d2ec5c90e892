/*
 * keyed_commits.h - schedules for COMMITs with idempotency keys, in a group whose partitions and releases change. They
 * share no state with other schedules.
 */
#ifndef GRIZZLY_TESTS_SIM_KEYED_COMMITS_H
#define GRIZZLY_TESTS_SIM_KEYED_COMMITS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SIM_KEY_SEEDS 12000000000000000000u /* the seeds from here on */

/* False: the schedule has broken a promise, and `why` says which. */
bool keyed_commits_run(uint64_t seed, bool tracing, char *why, size_t why_size);

#endif
