/*
 * handover.c - replaces a master that runs but is unfit: it cannot commit, or should not.
 *
 * Each node says in its heartbeat why it is unfit (node/roles_status.c). A master cannot tell by itself whether its
 * records get through, because a large one may travel for minutes. So the supervisors compare its answers with the
 * replicas', and tell it which record is blocked; the master then calls itself unfit (master/blockage.h).
 *
 * An unfit master is replaced only if a fit node could be elected and commit, so it stays when all nodes are unfit. A
 * master that still commits hands over by a switchover, in which no request fails. Otherwise an election deposes it.
 * The supervisor beside the master acts first; the others step in, because it may share the master's disk or network.
 */
#include "supervisor/cluster/cluster.h"

#include <stdio.h>

#include "supervisor/cluster/cluster_internal.h"

#define BLOCKED_MS 3000u /* a record has made no progress for so long */
#define UNFIT_MS   1000u /* nodes on a shared disk notice its state within this time of each other */
#define STEP_IN_MS 2000u /* the supervisors of other hosts wait so much longer, */
#define TURN_MS    500u  /* and this for each one before them */

bool member_fit(const struct cluster *c, const struct member *m)
{
	char why[CLUSTER_TEXT_MAX];

	return member_usable(m) && m->status.unfit[0] == '\0' && !m->status.low_space && !member_stalled(c, m, why);
}

bool handover_has_master(const struct cluster *c, uint64_t now_ms)
{
	const struct member *m = c->master == CLUSTER_NOBODY ? NULL : &c->members[c->master];

	return m != NULL && m->status.role == WIRE_ROLE_MASTER && m->status.promised_term == c->term &&
	       !member_silent(c, m, now_ms);
}

static bool can_acknowledge(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];

	return member_usable(m) && !member_silent(c, m, now_ms) && member_disk_works(c, m, now_ms) &&
	       (m->status.ready || m->status.unfit[0] == '\0' || n == c->master);
}

/* ---- blocked records */

/* Enough nodes are able to acknowledge lsn, but it does not reach them, their acknowledgements are lost, or the master
 * is unfit and may be unable to send it. */
static bool is_held_up(const struct cluster *c, uint64_t lsn, uint64_t now_ms)
{
	uint32_t able = 0, holding = 0, receiving = 0;
	unsigned n;

	for (n = 0; n < c->count; n++) {
		const struct wire_node_status *s = &c->members[n].status;

		if (!can_acknowledge(c, n, now_ms))
			continue;
		able |= 1u << n;
		holding |= (uint32_t)(s->last.term == c->term && s->durable_lsn >= lsn) << n;
		receiving |= (uint32_t)!s->starved << n;
	}
	return (holding >> c->master & 1) && quorum_acknowledges(c, able) &&
	       (quorum_acknowledges(c, holding) || !quorum_acknowledges(c, holding | receiving) ||
		c->members[c->master].status.unfit[0] != '\0');
}

static void watch_commits(struct cluster *c, uint64_t now_ms)
{
	const struct wire_node_status *s = &c->members[c->master].status;
	uint64_t lsn = s->committed_lsn + 1;

	if (lsn != c->handover.next_lsn || s->draining || !is_held_up(c, lsn, now_ms))
		c->handover.progress_ms = now_ms;
	c->handover.next_lsn = lsn;
	c->handover.blocked = now_ms - c->handover.progress_ms >= BLOCKED_MS + distance_of(c, DISTANCE_FIRST_COMMIT);
}

void handover_fill_ask(const struct cluster *c, unsigned n, struct wire_ask *ask)
{
	if (n != c->master || c->handover.term != c->term || !c->handover.blocked)
		return;
	ask->blocked_lsn = c->handover.next_lsn;
	for (unsigned voter = 0; voter < c->count; voter++)
		ask->blocked_by_space |= voter != n && member_votes(c, voter) && c->members[voter].status.lacks_space;
}

/* ---- handing over */

/* Whether the successor has the blocked record, for which n would still have no space. */
static bool would_stay_blocked(const struct cluster *c, unsigned successor, unsigned n)
{
	const struct wal_pos record = {c->term, c->handover.next_lsn};

	return c->handover.blocked && n != c->master && c->members[n].status.lacks_space &&
	       wal_pos_cmp(c->members[successor].status.last, record) >= 0;
}

/* stuck: the master's last records will not reach the successor, so it needs the promises of the other nodes. */
static bool could_succeed(const struct cluster *c, unsigned successor, bool stuck, uint64_t now_ms)
{
	const struct member *m = &c->members[successor];
	uint32_t able = 0, promises = 0;
	unsigned n;

	if (c->membership.entries[successor].state != MEMBERS_VOTER || !member_fit(c, m) ||
	    !can_acknowledge(c, successor, now_ms) || (!stuck && !member_keeps_up(m)))
		return false;
	for (n = 0; n < c->count; n++) {
		if (!can_acknowledge(c, n, now_ms))
			continue;
		able |= (uint32_t)!would_stay_blocked(c, successor, n) << n;
		promises |= (uint32_t)(!stuck || wal_pos_cmp(c->members[n].status.last, m->status.last) <= 0) << n;
	}
	return quorum_acknowledges(c, able) && quorum_elects(c, promises);
}

static bool has_successor(const struct cluster *c, bool stuck, uint64_t now_ms)
{
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (could_succeed(c, n, stuck, now_ms))
			return true;
	return false;
}

static uint64_t patience_ms(const struct cluster *c, uint64_t now_ms)
{
	return UNFIT_MS + (c->members[c->master].local ? 0 : STEP_IN_MS + TURN_MS * watch_rank(c, now_ms));
}

static void hand_over(struct cluster *c, bool stuck, uint64_t now_ms)
{
	const struct wire_node_status *s = &c->members[c->master].status;
	char why[CLUSTER_TEXT_MAX];

	if (!member_stalled(c, &c->members[c->master], why))
		snprintf(why, sizeof(why), "%s", s->unfit[0] != '\0' ? s->unfit : s->reason);
	cluster_log(c, LOG_LEVEL_WARN, NODE_NAME_FMT " is unfit to be master, and is replaced: %.180s",
		    NODE_NAME(c->master), why);
	if (!stuck)
		switchover_begin(c, CLUSTER_NOBODY, SWITCHOVER_FOR_UNFIT, now_ms);
	else if (c->hosts)
		watch_elect(c, why, now_ms);
	else
		election_master_lost(c, now_ms, why);
}

/* Heartbeats bring it here often enough: it needs no timer. */
void handover_progress(struct cluster *c, uint64_t now_ms)
{
	const struct member *m;
	char why[CLUSTER_TEXT_MAX];
	bool stuck;

	if (!handover_has_master(c, now_ms) || c->handover.term != c->term)
		c->handover = (struct handover){.term = c->term, .progress_ms = now_ms, .content_ms = now_ms};
	if (!handover_has_master(c, now_ms))
		return;
	m = &c->members[c->master];
	watch_commits(c, now_ms);
	stuck = c->handover.blocked || !member_usable(m) || member_stalled(c, m, why);
	if (member_fit(c, m) || !has_successor(c, stuck, now_ms) || c->switchover.stage != SWITCHOVER_NONE ||
	    (!stuck && c->phase != PHASE_SERVING) || (c->hosts && watch_own_node(c) == CLUSTER_NOBODY)) {
		c->handover.content_ms = now_ms;
	} else if (now_ms - c->handover.content_ms >= patience_ms(c, now_ms)) {
		c->handover.content_ms = now_ms;
		hand_over(c, stuck, now_ms);
	}
}
