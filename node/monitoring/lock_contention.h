/*
 * lock_contention.h - decides whether transactions mostly wait for the write lock, or for key locks. Pure.
 */
#ifndef GRIZZLY_NODE_MONITORING_LOCK_CONTENTION_H
#define GRIZZLY_NODE_MONITORING_LOCK_CONTENTION_H

#include <stdbool.h>
#include <stdint.h>

#define LOCK_CONTENTION_SAMPLE  100     /* transactions */
#define LOCK_CONTENTION_KEPT_MS 3600000 /* so that an operator still sees it after the peak */

/* All zero at first. */
struct lock_contention {
	uint64_t transactions, waits; /* the totals before the current sample */
	uint64_t high_until_ms;
};

/* Takes the writer's totals, which begin at zero in each term. Returns whether a recent sample had mostly waits. */
bool lock_contention_update(struct lock_contention *k, uint64_t transactions, uint64_t waits, uint64_t now_ms);

#endif
