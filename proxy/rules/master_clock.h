/*
 * master_clock.h - dates idempotency keys with the master's time, so this machine's clock may be wrong. Pure.
 *
 * The cluster refuses a key that is no newer than the records which it has discarded. That stops any late copy of a
 * write, but only if the key's time is the cluster's.
 */
#ifndef GRIZZLY_PROXY_RULES_MASTER_CLOCK_H
#define GRIZZLY_PROXY_RULES_MASTER_CLOCK_H

#include "common/json/framer.h"

#define UUID_SIZE         37
#define UUID_RANDOM_BYTES 10

#define MASTER_CLOCK_REQUEST                                                                                           \
	"{\"requests\":[{\"type\":\"execute\",\"stmt\":{\"sql\":"                                                      \
	"\"SELECT CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)\"}}]}"

/* This machine's clocks. Only the wall clock reveals that a virtual machine was paused. */
struct local_time {
	uint64_t mono_ms, wall_ms;
};

/* All zero at first. The reading lags by the response's delay, so it is never ahead. */
struct master_clock {
	uint64_t time_ms;
	struct local_time read_at;
	bool is_exact;
};

/* Takes the response to MASTER_CLOCK_REQUEST. False: it has no time. */
bool master_clock_read(struct master_clock *c, struct span response, uint64_t round_trip_ms, struct local_time now);
bool master_clock_is_current(const struct master_clock *c, struct local_time now);
/* Writes a UUIDv7. */
void master_clock_make_key(const struct master_clock *c, struct local_time now, const uint8_t random[UUID_RANDOM_BYTES],
			   char out[UUID_SIZE]);

#endif
