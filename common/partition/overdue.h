/*
 * overdue.h - the holders of key locks that have kept a write waiting for query.turn_ms.
 *
 * The writer notes them, and partition/transaction/recovery.c ends those that are idle. Two ids may share a slot,
 * because the writer notes a holder again for as long as the write waits. Any thread; zero-initialise it.
 */
#ifndef GRIZZLY_COMMON_PARTITION_OVERDUE_H
#define GRIZZLY_COMMON_PARTITION_OVERDUE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define OVERDUE_SLOTS 1021

struct overdue_holders {
	_Atomic uint64_t ids[OVERDUE_SLOTS]; /* the random parts */
};

static inline void overdue_note(struct overdue_holders *o, uint64_t id)
{
	o->ids[id % OVERDUE_SLOTS] = id;
}

/* Whether the holder has been noted since the last call. */
static inline bool overdue_take(struct overdue_holders *o, uint64_t id)
{
	return atomic_compare_exchange_strong(&o->ids[id % OVERDUE_SLOTS], &id, 0);
}

#endif
