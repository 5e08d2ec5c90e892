/* record_clock.c - see record_clock.h. */
#include "common/store/record_clock.h"

void record_clock_note(struct record_clock *c, uint64_t last_us, uint64_t time_us, uint64_t mono_us)
{
	uint64_t passed_us = c->seen_us == 0 ? 0 : mono_us - c->seen_us;
	uint64_t leap_us = time_us > last_us ? time_us - last_us : 0;

	if (time_us < last_us || (c->before_us != 0 && mono_us - c->leapt_us >= RECORD_CLOCK_KEEP_US))
		c->before_us = c->leap_us = 0;
	if (time_us < last_us) {
		c->behind_us = 0;
	} else if (last_us != 0 && leap_us > passed_us + RECORD_CLOCK_LEAP_US && leap_us >= c->leap_us) {
		c->before_us = last_us;
		c->leap_us = leap_us;
		c->leapt_us = mono_us;
	}
	c->seen_us = mono_us;
}

uint64_t record_clock_next(struct record_clock *c, uint64_t last_us, uint64_t wall_us, uint64_t mono_us)
{
	if (wall_us >= last_us) {
		c->behind_us = 0;
		return wall_us;
	}
	if (c->before_us != 0 && wall_us >= c->before_us)
		return wall_us; /* (1) */
	if (c->behind_us == 0)
		c->behind_us = mono_us;
	return mono_us - c->behind_us >= RECORD_CLOCK_DOUBT_US ? wall_us : last_us; /* (3), (2) */
}
