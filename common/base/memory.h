/*
 * memory.h - limits the memory that clients' requests take, each and together.
 *
 * A thread turns its meter on while it parses or executes a request. SQLite's allocator (guard.c) and struct buf then
 * report to the meter, and fail when it refuses. Commits and replication run with the meter off, so they are never
 * refused. A meter reserves from the node's total in steps of 1 MiB, so a small request touches no shared counter.
 * Allocators have no context argument; the meter is therefore thread-local, and the totals belong to the process.
 */
#ifndef GRIZZLY_COMMON_BASE_MEMORY_H
#define GRIZZLY_COMMON_BASE_MEMORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Requests and responses up to this size are limited only by the number of connections. */
#define MEMORY_SMALL_BYTES ((size_t)256 << 10)

struct memory_limits {
	int64_t request_bytes; /* for one meter */
	int64_t bulk_bytes;    /* for one meter after memory_meter_allow_bulk() */
	int64_t total_bytes;   /* for all meters */
	size_t held_bytes;     /* for each kind of thing that waits: request bodies, responses, streams, feed pieces */
};

/* The limits of one of node_count nodes that share host_bytes. request_bytes is the operator's choice, or 0. Pure. */
struct memory_limits memory_limits_for(uint64_t host_bytes, unsigned node_count, uint64_t request_bytes);
/* Call it before other threads start. Until then the limits are those of a large host. */
void memory_set_limits(struct memory_limits limits);
const struct memory_limits *memory_get_limits(void);
/* Returns free memory to the system, including what the calling thread keeps for its next requests. */
void memory_trim(void);
/* Returns only the latter, which is quick, and which no other thread can do. */
void memory_shrink_own_heap(void);

enum memory_excess { MEMORY_WITHIN_LIMITS, MEMORY_OVER_REQUEST, MEMORY_OVER_TOTAL };

/* Turns this thread's meter on, at zero. For each allocation beyond a limit, on_excess() returns by how many bytes the
 * thread may overdraw before the allocation fails. NULL allows no overdraft. A meter that is on keeps counting, and
 * needs one more stop; only the innermost start may have an on_excess. */
void memory_meter_start(int64_t (*on_excess)(void));
/* Turns it off, if it is on. Returns the bytes that are still allocated. */
size_t memory_meter_stop(void);
/* Returns the bytes that this thread's meter has reserved. A request that needs less than 1 MiB reserves none. */
size_t memory_meter_reserved(void);
/* The first limit that was exceeded since the meter started. */
enum memory_excess memory_meter_excess(void);
/* How many meters of this thread have exceeded a limit so far. */
unsigned memory_meter_excess_count(void);
/* Gives the running meter the higher limit. */
void memory_meter_allow_bulk(void);
/* The limit of this thread's meter. */
int64_t memory_meter_limit(void);
/* Lets this thread fill a writer's page cache and sort buffer even while other requests have used up the total. */
void memory_meter_favor(void);

/* Reports that the thread allocates or, if negative, frees so many bytes. False: the allocation must fail. */
bool memory_charge(int64_t bytes);

/* Counts a response while it waits for its commit or its client. Any thread; the same size must go to both. */
void memory_hold_response(size_t bytes);
void memory_release_response(size_t bytes);
bool memory_responses_are_full(void);

static inline bool memory_admits_response(size_t bytes)
{
	return bytes <= MEMORY_SMALL_BYTES || !memory_responses_are_full();
}

#endif
