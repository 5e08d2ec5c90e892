/* wait_sample.c - see wait_sample.h. */
#include "node/monitoring/wait_sample.h"

#include <sys/param.h>

#include "common/json/json.h"
#include "gateway/frontend.h"
#include "node/env.h"
#include "node/roles.h"

void wait_sampler_read(struct wait_sampler *s, const struct node_env *env)
{
	struct frontend_counters front;
	const struct writer_counters writer = roles_get_write_counters(env->roles);

	frontend_get_counters(env->frontend, &front);
	s->latest.waits = front.claims.waits;
	s->latest.deadlocks = front.claims.deadlocks;
	s->latest.timeouts = front.claims.timeouts;
	s->latest.conflicts = MAX(s->latest.conflicts, front.conflicts); /* A stopped worker takes its count along. */
	s->latest.row_waiters = MAX(s->latest.row_waiters, front.claims.waiters + writer.key_waiters);
	s->latest.write_lock_waiters = MAX(s->latest.write_lock_waiters, writer.lock_waiters);
}

struct wait_sample wait_sampler_take(struct wait_sampler *s)
{
	struct wait_sample sample = s->latest;

	sample.waits -= s->taken.waits;
	sample.deadlocks -= s->taken.deadlocks;
	sample.timeouts -= s->taken.timeouts;
	sample.conflicts -= s->taken.conflicts;
	s->latest.row_waiters = s->latest.write_lock_waiters = 0;
	s->taken = s->latest;
	return sample;
}

bool wait_sample_is_empty(const struct wait_sample *sample)
{
	const uint64_t events = sample->waits + sample->deadlocks + sample->timeouts + sample->conflicts;

	return events + sample->row_waiters + sample->write_lock_waiters == 0;
}

static void add_unless_zero(struct json *entry, const char *key, uint64_t value)
{
	if (value > 0)
		json_add_int(entry, key, value);
}

void wait_sample_add_to(struct json *entry, const struct wait_sample *sample)
{
	add_unless_zero(entry, "waits", sample->waits);
	add_unless_zero(entry, "deadlocks", sample->deadlocks);
	add_unless_zero(entry, "wait_timeouts", sample->timeouts);
	add_unless_zero(entry, "conflicts", sample->conflicts);
	add_unless_zero(entry, "row_waiters", sample->row_waiters);
	add_unless_zero(entry, "write_lock_waiters", sample->write_lock_waiters);
}
