/*
 * slow_slots.h - decides which reads of a slow-query pool may run. Pure; the caller has the pool's mutex.
 *
 * A running read has a slot. Endless reads must not keep out short ones, so SLOTS_SHORT slots are for short reads alone.
 * A read is short during its first turn, and then needs one of long_max long slots, in which the reads take turns.
 *
 * A suspended read keeps its thread, its snapshot and its memory, but has no slot. It is paused until its next turn,
 * blocked by a client that has not read the earlier rows, or waiting for another cluster.
 */
#ifndef GRIZZLY_GATEWAY_SLOW_SLOTS_H
#define GRIZZLY_GATEWAY_SLOW_SLOTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SLOTS_SHORT            2
#define SLOTS_PAUSED_MAX       64
#define SLOTS_SLOW_CLIENTS_MAX 128
#define SLOTS_BLOCKED_MAX      256 /* is larger, because it takes a while to tell that a client is slow */
#define SLOTS_WAITING_MAX      256

struct slow_slots {
	unsigned long_max;
	size_t suspended_bytes_max;
	unsigned short_running, long_running, paused, blocked, waiting;
	size_t suspended_bytes;
};

/* A read whose turn is over. */
struct turn_end {
	bool is_long;
	bool others_wait; /* for a long slot */
	bool can_pause, can_restart;
	size_t bytes; /* of memory */
};

enum turn_action { TURN_CONTINUE, TURN_BECOME_LONG, TURN_PAUSE, TURN_RESTART };

bool slots_admit_short(const struct slow_slots *s);
bool slots_admit_long(const struct slow_slots *s);
enum turn_action slots_end_turn(const struct slow_slots *s, struct turn_end read);
/* Whether a read with this much memory gives up its slot while it waits for its client. */
bool slots_admit_blocked(const struct slow_slots *s, size_t bytes);
bool slots_admit_waiting(const struct slow_slots *s, size_t bytes); /* the same for another cluster */
unsigned slots_threads_needed(const struct slow_slots *s);
bool slots_client_is_slow(uint64_t sent_bytes, uint64_t blocked_us);

#endif
