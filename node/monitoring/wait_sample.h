/*
 * wait_sample.h - the waits, deadlocks and conflicts in one entry of GET /history.
 */
#ifndef GRIZZLY_NODE_MONITORING_WAIT_SAMPLE_H
#define GRIZZLY_NODE_MONITORING_WAIT_SAMPLE_H

#include <stdbool.h>
#include <stdint.h>

struct json;
struct node_env;

struct wait_sample {
	uint64_t waits, deadlocks, timeouts, conflicts;
	uint64_t row_waiters, write_lock_waiters; /* the highest readings in the interval */
};

/* It begins zeroed. Its counts are totals since the node's start. */
struct wait_sampler {
	struct wait_sample latest, taken;
};

void wait_sampler_read(struct wait_sampler *s, const struct node_env *env); /* several times in each interval */
struct wait_sample wait_sampler_take(struct wait_sampler *s);               /* ends the interval */

bool wait_sample_is_empty(const struct wait_sample *sample);
void wait_sample_add_to(struct json *entry, const struct wait_sample *sample); /* omits zeros */

#endif
