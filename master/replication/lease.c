/* lease.c - see lease.h. */
#include "master/replication/lease.h"

#include <sys/param.h>

#include "common/base/planted.h"
#include "master/replication/commit.h"

#define INTERVAL_MS_MIN 1u
#define INTERVAL_MS_MAX 50u
#define IDLE_US         5000000u

void lease_init(struct lease *l, unsigned self, uint64_t patience_ms, bool trusts_clocks)
{
	*l = (struct lease){.self = self, .patience_us = patience_ms * 1000, .trusts_clocks = trusts_clocks};
	l->echoed_us[self] = l->kept_us[self] = l->answered_us[self] = LEASE_FOREVER;
}

void lease_set_members(struct lease *l, const struct members *members, uint64_t now_us)
{
	uint32_t self = 1u << l->self, known = l->sets[0] | l->sets[1] | self;
	bool hosts = members_name_hosts(members);
	unsigned n;

	l->used_us = now_us;
	l->sets[0] = hosts ? members_old_set(members) : self;
	l->sets[1] = hosts ? members_new_set(members) : self;
	for (n = 0; n < MEMBERS_MAX; n++) {
		if ((known >> n & 1) == 0)
			l->answered_us[n] = now_us;
		if (n != l->self && l->generations[n] != members->entries[n].generation)
			l->echoed_us[n] = l->kept_us[n] = 0;
		l->generations[n] = members->entries[n].generation;
	}
}

uint64_t lease_interval_us(uint64_t patience_ms)
{
	uint64_t ms = patience_ms / 10;

	return (ms < INTERVAL_MS_MIN ? INTERVAL_MS_MIN : ms > INTERVAL_MS_MAX ? INTERVAL_MS_MAX : ms) * 1000;
}

/* With trust_clocks no request waits, so a busy master would look idle. */
uint64_t lease_pause_us(const struct lease *l, uint64_t now_us)
{
	const bool is_idle = !l->trusts_clocks && now_us >= l->used_us + IDLE_US;

	return lease_interval_us(l->patience_us / 1000) * (is_idle ? 2 : 1);
}

void lease_on_request(struct lease *l, uint64_t now_us)
{
	l->used_us = now_us;
}

/* The latest time that a majority of the set has reached. */
static uint64_t majority_time(uint32_t set, const uint64_t times[MEMBERS_MAX])
{
	return commit_quorum_value(&(struct members_quorum){set, (unsigned)__builtin_popcount(set) / 2 + 1}, times);
}

/* span_us after the time that a majority of both sets has reached; 0: there is no such majority. */
static uint64_t quorum_time(const struct lease *l, const uint64_t times[MEMBERS_MAX], uint64_t span_us)
{
	uint64_t old_us = majority_time(l->sets[0], times), new_us = majority_time(l->sets[1], times);
	uint64_t time_us = old_us < new_us ? old_us : new_us;

	return time_us == 0 || time_us == LEASE_FOREVER ? time_us : time_us + span_us;
}

uint64_t lease_clock(const struct lease *l, uint64_t now_us)
{
	return now_us < quorum_time(l, l->answered_us, l->patience_us) || PLANTED(BUG_DEAF_MASTER) ? now_us : 0;
}

void lease_on_echo(struct lease *l, unsigned node, uint64_t clock_us, uint64_t patience_ms, uint64_t now_us)
{
	const uint64_t own_ms = l->patience_us / 1000;
	uint64_t kept_us;

	if (node == l->self || clock_us > now_us)
		return; /* this master has sent no such clock */
	if (PLANTED(BUG_FROM_RECEIPT) && clock_us > l->echoed_us[node])
		clock_us = now_us;
	kept_us = clock_us == 0 ? 0 : clock_us + MIN(patience_ms, own_ms) * 900;
	l->answered_us[node] = now_us;
	l->echoed_us[node] = MAX(l->echoed_us[node], clock_us);
	if (kept_us > l->kept_us[node] || patience_ms < own_ms) /* it may have restarted since a longer promise */
		l->kept_us[node] = kept_us;
}

uint64_t lease_trusted_until_us(const struct lease *l)
{
	return quorum_time(l, l->kept_us, 0);
}

uint64_t lease_until_us(const struct lease *l)
{
	return quorum_time(l, l->trusts_clocks ? l->kept_us : l->echoed_us, 0);
}

uint32_t lease_confirmers(const struct lease *l)
{
	const uint64_t confirmed_us = quorum_time(l, l->echoed_us, 0);
	uint32_t nodes = 0;

	for (unsigned n = 0; n < MEMBERS_MAX; n++)
		nodes |= (uint32_t)(l->echoed_us[n] >= confirmed_us) << n;
	return nodes & (l->sets[0] | l->sets[1]);
}

uint64_t lease_left_ms(const struct lease *l, uint64_t now_us)
{
	uint64_t until_us = lease_trusted_until_us(l);

	if (until_us == LEASE_FOREVER)
		return l->patience_us / 1000;
	return until_us > now_us ? (until_us - now_us + 999) / 1000 : 0;
}
