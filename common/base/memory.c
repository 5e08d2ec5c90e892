/* memory.c - see memory.h. */
#include "common/base/memory.h"

#include <assert.h>
#include <malloc.h>
#include <stdatomic.h>
#include <sys/param.h>

#define MIB           ((int64_t)1 << 20)
#define REQUEST_BYTES (400 * MIB)
#define TOTAL_BYTES   (768 * MIB)
#define TOTAL_MIN     (64 * MIB)
#define HELD_SHARE    3
#define STEP_BYTES    MIB
/* A meter gets this share of the total whatever the others use, so that greedy requests do not fail modest ones. */
#define ASSURED_SHARE 48
#define FAVORED_SHARE 8
#define FAVORED_MIN   (40 * MIB)

static struct memory_limits limits = {REQUEST_BYTES, TOTAL_BYTES, TOTAL_BYTES, TOTAL_BYTES / HELD_SHARE};
static _Atomic int64_t reserved_bytes;
static atomic_size_t response_bytes;

static _Thread_local struct meter {
	unsigned depth; /* 0: it is off */
	bool is_bulk, is_favored;
	enum memory_excess excess;
	int64_t used;
	int64_t reserved; /* beyond the first step; it never shrinks, because malloc() keeps what is freed */
	int64_t (*on_excess)(void);
	unsigned excess_count; /* of the meters that have stopped */
} meter;

struct memory_limits memory_limits_for(uint64_t host_bytes, unsigned node_count, uint64_t request_bytes)
{
	/* Two shares remain for what waits, the store and the kernel's page cache. */
	int64_t share = (int64_t)(host_bytes / (node_count + 2)), total = MAX(TOTAL_MIN, MIN(share, TOTAL_BYTES));
	int64_t request = request_bytes != 0 ? (int64_t)request_bytes : MIN(total, REQUEST_BYTES);

	return (struct memory_limits){request, request_bytes != 0 ? request : total, MAX(total, request),
				      (size_t)total / HELD_SHARE};
}

static int kept_bytes(void)
{
	return (int)(MIN(limits.total_bytes, TOTAL_BYTES) / ASSURED_SHARE);
}

void memory_set_limits(struct memory_limits new_limits)
{
	limits = new_limits;
	/* By default, glibc raises these until each thread keeps 64 MiB that malloc_trim() does not return. */
	mallopt(M_MMAP_THRESHOLD, kept_bytes() / 2);
	mallopt(M_TRIM_THRESHOLD, kept_bytes());
}

void memory_shrink_own_heap(void)
{
	void *volatile block = malloc(64 << 10); /* glibc shrinks a thread's heap only when it frees this much */

	mallopt(M_TRIM_THRESHOLD, 0);
	free(block);
	mallopt(M_TRIM_THRESHOLD, kept_bytes());
}

void memory_trim(void)
{
	memory_shrink_own_heap();
	malloc_trim(0);
}

const struct memory_limits *memory_get_limits(void)
{
	return &limits;
}

void memory_meter_start(int64_t (*on_excess)(void))
{
	meter.depth++;
	meter.on_excess = on_excess;
}

size_t memory_meter_stop(void)
{
	int64_t used = MAX(meter.used, 0);

	if (meter.depth > 1) {
		meter.depth--;
		meter.on_excess = NULL;
		return (size_t)used;
	}
	if (meter.reserved > 0) {
		if (meter.excess != MEMORY_WITHIN_LIMITS || meter.reserved - used > limits.total_bytes / ASSURED_SHARE)
			malloc_trim(0); /* other threads cannot use what this one has freed */
		reserved_bytes -= meter.reserved;
	}
	meter = (struct meter){.is_favored = meter.is_favored, .excess_count = memory_meter_excess_count()};
	return (size_t)used;
}

enum memory_excess memory_meter_excess(void)
{
	return meter.excess;
}

unsigned memory_meter_excess_count(void)
{
	return meter.excess_count + (meter.excess != MEMORY_WITHIN_LIMITS);
}

void memory_meter_allow_bulk(void)
{
	meter.is_bulk = meter.depth > 0;
}

int64_t memory_meter_limit(void)
{
	return meter.is_bulk ? limits.bulk_bytes : limits.request_bytes;
}

void memory_meter_favor(void)
{
	meter.is_favored = true;
}

static enum memory_excess reserve(int64_t bytes)
{
	int64_t more = bytes - meter.reserved;
	int64_t assured = meter.is_favored ? MAX(limits.total_bytes / FAVORED_SHARE, FAVORED_MIN)
					   : limits.total_bytes / ASSURED_SHARE;

	if (bytes > memory_meter_limit())
		return MEMORY_OVER_REQUEST;
	if (atomic_fetch_add(&reserved_bytes, more) + more > limits.total_bytes && bytes > assured) {
		reserved_bytes -= more;
		return MEMORY_OVER_TOTAL;
	}
	meter.reserved = bytes;
	return MEMORY_WITHIN_LIMITS;
}

static __attribute__((noinline)) bool may_grow_to(int64_t bytes)
{
	if (meter.excess == MEMORY_WITHIN_LIMITS)
		meter.excess = reserve(bytes);
	return meter.excess == MEMORY_WITHIN_LIMITS ||
	       (meter.on_excess != NULL && bytes - meter.reserved - STEP_BYTES <= meter.on_excess());
}

size_t memory_meter_reserved(void)
{
	return (size_t)meter.reserved;
}

bool memory_charge(int64_t bytes)
{
	int64_t used = meter.used + bytes;

	if (meter.depth == 0)
		return true;
	if (used > meter.reserved + STEP_BYTES && bytes > 0 && !may_grow_to(used))
		return false;
	meter.used = used;
	return true;
}

void memory_hold_response(size_t bytes)
{
	if (bytes > MEMORY_SMALL_BYTES)
		response_bytes += bytes;
}

void memory_release_response(size_t bytes)
{
	if (bytes <= MEMORY_SMALL_BYTES)
		return;
	assert(response_bytes >= bytes);
	response_bytes -= bytes;
}

bool memory_responses_are_full(void)
{
	return response_bytes > limits.held_bytes;
}
