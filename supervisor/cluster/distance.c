/*
 * distance.c - the round trips to the nodes of other hosts, measured by our requests.
 *
 * Time limits that suit one network are too short between regions, so each gets the round trips added that its steps
 * take. A single answer may be late for other reasons, such as a new connection: the shortest of the last few counts.
 */
#include "supervisor/cluster/cluster.h"

#include <sys/param.h>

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

static uint64_t measured_from(const struct cluster *c, unsigned from, unsigned to)
{
	uint32_t reported_ms = c->placement.survey.trips_ms[from][to];

	if (c->members[from].local)
		return distance_to(&c->members[to]);
	return reported_ms == 0 ? UINT64_MAX : reported_ms;
}

/* Either end's measurement will do, because a supervisor may be new or away. */
uint64_t distance_between(const struct cluster *c, unsigned a, unsigned b)
{
	if (members_is_on(cluster_entry(c, a), cluster_entry(c, b)->host))
		return 0;
	return MIN(measured_from(c, a, b), measured_from(c, b, a));
}

static bool is_live_voter(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	return member_votes(c, n) && member_usable(&c->members[n]) && !member_silent(c, &c->members[n], now_ms);
}

static bool has_majority_within(const struct cluster *c, unsigned from, uint64_t ms, uint64_t now_ms)
{
	uint32_t reached = 0;

	for (unsigned n = 0; n < c->count; n++)
		if (is_live_voter(c, n, now_ms) && distance_between(c, from, n) <= ms)
			reached |= 1u << n;
	return quorum_is_majority(&c->membership, reached);
}

uint64_t distance_to_majority(const struct cluster *c, unsigned from, uint64_t now_ms)
{
	uint64_t shortest_ms = UINT64_MAX;

	if (!is_live_voter(c, from, now_ms))
		return UINT64_MAX;
	for (unsigned n = 0; n < c->count; n++) {
		uint64_t ms = distance_between(c, from, n);

		if (ms == UINT64_MAX && is_live_voter(c, n, now_ms))
			return UINT64_MAX;
		if (ms < shortest_ms && has_majority_within(c, from, ms, now_ms))
			shortest_ms = ms;
	}
	return shortest_ms;
}

bool distance_is_much_shorter(uint64_t ms, uint64_t other_ms, uint64_t margin_ms)
{
	return other_ms != UINT64_MAX && ms <= other_ms - other_ms / 3 && other_ms - ms >= margin_ms;
}
