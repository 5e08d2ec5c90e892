/* slow_slots.c - see slow_slots.h. */
#include "gateway/slow_slots.h"

#include <sys/param.h>

#define SLOW_AFTER_US     2000000
#define SLOW_BYTES_PER_US 1

bool slots_admit_short(const struct slow_slots *s)
{
	return s->short_running < SLOTS_SHORT || s->short_running + s->long_running < s->long_max + SLOTS_SHORT;
}

bool slots_admit_long(const struct slow_slots *s)
{
	return s->long_running < s->long_max;
}

static bool has_memory_for(const struct slow_slots *s, size_t bytes)
{
	return s->suspended_bytes + bytes <= s->suspended_bytes_max;
}

enum turn_action slots_end_turn(const struct slow_slots *s, struct turn_end read)
{
	const bool has_slot = read.is_long ? s->long_running <= s->long_max : slots_admit_long(s);

	if (read.others_wait || !has_slot) {
		if (read.can_pause && s->paused < SLOTS_PAUSED_MAX && has_memory_for(s, read.bytes))
			return TURN_PAUSE;
		if (read.can_restart)
			return TURN_RESTART;
	}
	return !read.is_long && has_slot ? TURN_BECOME_LONG : TURN_CONTINUE;
}

bool slots_admit_blocked(const struct slow_slots *s, size_t bytes)
{
	return s->blocked < SLOTS_BLOCKED_MAX && has_memory_for(s, bytes);
}

bool slots_admit_waiting(const struct slow_slots *s, size_t bytes)
{
	return s->waiting < SLOTS_WAITING_MAX && has_memory_for(s, bytes);
}

unsigned slots_threads_needed(const struct slow_slots *s)
{
	/* Reads whose clients have caught up can exceed the long slots. */
	return MAX(s->long_max, s->long_running) + SLOTS_SHORT + s->paused + s->blocked + s->waiting;
}

bool slots_client_is_slow(uint64_t sent_bytes, uint64_t blocked_us)
{
	return blocked_us >= SLOW_AFTER_US && sent_bytes < blocked_us * SLOW_BYTES_PER_US;
}
