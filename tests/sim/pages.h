/*
 * pages.h - damaged pages of the base file, and their repair: a model of common/store's page checksums.
 *
 * In schedules from SIM_DAMAGE_SEEDS to SIM_PREFERRED_SEEDS, pages are damaged on stopped and running nodes.
 * A page is a register. A node
 * verifies it at each use, and asks the nodes that it reaches for a copy with the same checksum.
 */
#ifndef GRIZZLY_TESTS_SIM_PAGES_H
#define GRIZZLY_TESTS_SIM_PAGES_H

#include "tests/sim/disk.h"

#define SIM_DAMAGE_SEEDS 2000000000000000000u
#define PAGES_ALL        ((1u << SIM_REGISTERS) - 1)

struct node;
struct world;

void pages_damage(struct world *w); /* the fault: on one node, or on all */

/* Reads these pages (bit n: register n) of state, a version of n's database, into it. False: one of them is damaged,
 * and no node has sent a copy. */
bool pages_read(struct node *n, struct disk_state *state, uint32_t pages);

void pages_scrub(struct node *n);
bool pages_make_unfit(const struct node *n);

#endif
