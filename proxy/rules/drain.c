/* drain.c - see drain.h. */
#include "proxy/rules/drain.h"

#include <assert.h>
#include <sys/param.h>

/* These two double with each round, up to DELAY_MS_MAX. */
#define PAUSE_MS    250u
#define THROTTLE_MS 1000u

#define DELAY_MS_MAX       3000u /* below the default of query.turn_ms, after which a silent client loses its locks */
#define BRIEF_PAUSE_MS_MAX 1500u /* beside open transactions; enough for a connection to become idle */
#define THROTTLE_MS_MIN    100u  /* to accept the connections that have waited */
#define DOUBLINGS_MAX      4u

struct drain drain_begin(uint64_t grace_ms, uint64_t now_ms)
{
	return (struct drain){.stage = DRAIN_SERVE, .began_ms = now_ms, .stage_began_ms = now_ms, .grace_ms = grace_ms};
}

static uint64_t doubled_ms(const struct drain *d, uint64_t first_ms)
{
	return MIN(first_ms << MIN(d->round, DOUBLINGS_MAX), DELAY_MS_MAX);
}

static uint64_t pause_ms(const struct drain *d, const struct drain_facts *facts)
{
	if (!facts->has_requests)
		return BRIEF_PAUSE_MS_MAX;
	return MIN(doubled_ms(d, PAUSE_MS), facts->has_transactions ? BRIEF_PAUSE_MS_MAX : DELAY_MS_MAX);
}

static enum drain_stage next_stage(const struct drain *d, const struct drain_facts *facts, uint64_t now_ms)
{
	const uint64_t total_ms = now_ms - d->began_ms, stage_ms = now_ms - d->stage_began_ms;

	if (total_ms >= d->grace_ms / 4 * 3)
		return DRAIN_DONE;
	if (facts->has_awaited_work && total_ms < d->grace_ms / 2)
		return DRAIN_SERVE;
	switch (d->stage) {
	case DRAIN_SERVE:
		return DRAIN_DISCONNECT;
	case DRAIN_DISCONNECT:
		return facts->has_connections && stage_ms < DRAIN_IDLE_MS ? DRAIN_DISCONNECT : DRAIN_PAUSE;
	case DRAIN_PAUSE:
		if (!facts->has_connections)
			return DRAIN_DONE;
		return stage_ms < pause_ms(d, facts) ? DRAIN_PAUSE : DRAIN_THROTTLE;
	default: /* It has a limit, because a client may need a delayed response before it commits on another stream. */
		return stage_ms < (facts->has_requests ? doubled_ms(d, THROTTLE_MS) : THROTTLE_MS_MIN) ? DRAIN_THROTTLE
												       : DRAIN_PAUSE;
	}
}

void drain_advance(struct drain *d, const struct drain_facts *facts, uint64_t now_ms)
{
	const enum drain_stage next = next_stage(d, facts, now_ms);

	assert(d->stage != DRAIN_NONE && d->stage != DRAIN_DONE);
	if (next == d->stage)
		return;
	d->round += d->stage == DRAIN_THROTTLE;
	d->stage = next;
	d->stage_began_ms = now_ms;
}

/* A short request fits into a pause, and its client may hold locks on another stream. */
bool drain_delays(const struct drain *d, bool ends_transaction, uint64_t ran_ms)
{
	return d->stage == DRAIN_THROTTLE && (ends_transaction || ran_ms >= PAUSE_MS);
}
