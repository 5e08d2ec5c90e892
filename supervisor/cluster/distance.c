/*
 * distance.c - the round trips to the nodes of other hosts, measured by our requests.
 *
 * Time limits that suit one network are too short between regions, so each gets the round trips added that its steps
 * take. A single answer may be late for other reasons, such as a new connection: the shortest of the last few counts.
 */
#include "supervisor/cluster/cluster.h"

#include "supervisor/cluster/cluster_internal.h"

#define SAMPLES_MIN 3u

void distance_on_reply(struct member *m, uint64_t now_ms)
{
	if (m->local)
		return;
	m->last_trip_ms = now_ms - m->asked_ms;
	m->trips_ms[m->trip_count++ % DISTANCE_SAMPLES] = m->last_trip_ms;
}

uint64_t distance_to(const struct member *m)
{
	uint64_t shortest_ms = UINT64_MAX;
	unsigned i;

	for (i = 0; m->trip_count >= SAMPLES_MIN && i < m->trip_count && i < DISTANCE_SAMPLES; i++)
		if (m->trips_ms[i] < shortest_ms)
			shortest_ms = m->trips_ms[i];
	return shortest_ms;
}

uint64_t distance_of(const struct cluster *c, unsigned round_trips)
{
	uint64_t longest_ms = 0;
	unsigned n;

	for (n = 0; n < c->count; n++) {
		uint64_t ms = distance_to(&c->members[n]);

		if (ms != UINT64_MAX && ms > longest_ms)
			longest_ms = ms;
	}
	return round_trips * longest_ms;
}
