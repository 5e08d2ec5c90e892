/*
 * idle.c - with several hosts: while nothing happens, the nodes of other hosts get only every tenth heartbeat.
 *
 * A failover is no slower for that. Our own node keeps its heartbeats, and each of its answers says when it last heard
 * the master. A far node counts as heard at that time, and its next heartbeat is postponed. As soon as our node is late,
 * has a new record or misses the master, nothing is postponed any more. Only the loss of another replica's whole host
 * is noticed later, by at most IDLE_INTERVALS heartbeats.
 */
#include "supervisor/cluster/cluster.h"

#include <sys/param.h>

#include "supervisor/cluster/cluster_internal.h"

#define STEADY_MS      3000u /* without a change, until the cluster is steady */
#define PEER_MS        1000u /* for which CLUSTER_UNSTEADY keeps it from being idle */
#define IDLE_INTERVALS 10u

static bool is_at_rest(const struct cluster *c, const struct member *m, uint64_t now_ms)
{
	const struct wire_node_status *s = &m->status, *master = &c->members[c->master].status;

	return member_fit(c, m) && !member_silent(c, m, now_ms) && s->state == WIRE_STATE_UP && !s->draining &&
	       s->promised_term == c->term && wal_pos_cmp(s->last, master->last) == 0 &&
	       s->committed_lsn == s->last.lsn;
}

static bool changes_members(const struct cluster *c)
{
	return c->change.asked || c->membership.version != c->agreed.version ||
	       members_pending(&c->agreed) != MEMBERS_NOBODY;
}

/* A preferred voter must be seen to be fit without a break. */
static bool may_move_master(const struct cluster *c)
{
	return c->switchover.stage != SWITCHOVER_NONE ||
	       (c->placement.survey.listed != 0 && !placement_is_listed(c, c->master));
}

static bool has_nothing_to_do(const struct cluster *c, uint64_t now_ms)
{
	if (!c->hosts || !cluster_serves(c) || watch_own_node(c) == CLUSTER_NOBODY || changes_members(c) ||
	    may_move_master(c))
		return false;
	for (unsigned n = 0; n < c->count; n++)
		if (member_present(c, n) && !is_at_rest(c, &c->members[n], now_ms))
			return false;
	return true;
}

bool cluster_is_steady(const struct cluster *c, uint64_t now_ms)
{
	return now_ms >= c->idle.changed_ms + STEADY_MS && has_nothing_to_do(c, now_ms);
}

bool cluster_is_idle(const struct cluster *c, uint64_t now_ms)
{
	return now_ms >= c->idle.unsteady_peer_ms + PEER_MS && cluster_is_steady(c, now_ms);
}

/* How long before its last answer our node had heard the master. */
static uint64_t contact_age_ms(const struct cluster *c, const struct member *own)
{
	if (own->status.role == WIRE_ROLE_MASTER)
		return 0;
	return c->opt.lease_ms - MIN(own->status.lease_left_ms, c->opt.lease_ms);
}

/* The longest gap between two answers of our node, and between two clocks of the master, that is not late. */
static uint64_t punctual_ms(const struct cluster *c)
{
	return c->opt.interval_ms * 3 / 2;
}

static void postpone(const struct cluster *c, struct member *m, const struct member *own)
{
	const uint64_t heard_ms = own->status_ms - MIN(contact_age_ms(c, own), own->status_ms);

	m->silent_since_ms = MAX(m->silent_since_ms, heard_ms);
	m->next_send_ms = own->status_ms + punctual_ms(c);
	m->is_postponed = true;
}

void idle_progress(struct cluster *c, uint64_t now_ms)
{
	if (!has_nothing_to_do(c, now_ms))
		c->idle.changed_ms = now_ms;

	const struct member *own = cluster_is_idle(c, now_ms) ? &c->members[watch_own_node(c)] : NULL;
	/* The age ends at lease_ms, which may be less than an interval. */
	const bool hears_master = own != NULL && contact_age_ms(c, own) < MIN(punctual_ms(c), c->opt.lease_ms / 2);

	for (struct member *m = c->members; m < c->members + c->count; m++) {
		if (m->local || m->seq != 0) {
			m->is_postponed = false;
		} else if (hears_master && now_ms < m->answered_ms + IDLE_INTERVALS * c->opt.interval_ms) {
			postpone(c, m, own);
		} else if (m->is_postponed) {
			m->is_postponed = false;
			m->next_send_ms = now_ms;
		}
	}
}
