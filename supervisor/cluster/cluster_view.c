/*
 * cluster_view.c - what the cluster core tells about itself: copies for the status command. Pure, reads only.
 */
#include "supervisor/cluster/cluster.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "supervisor/cluster/cluster_internal.h"

#define NO_LEASE_FMT NODE_NAME_FMT " is the master of term %" PRIu64 ", but does not hear a majority of the voters"

struct cluster_view cluster_view(const struct cluster *c)
{
	struct cluster_view v = {0};

	v.term = c->term;
	v.failovers = c->failovers;
	v.node_count = c->count;
	v.master = cluster_serves(c) ? c->master : CLUSTER_NOBODY;
	v.switching = c->switchover.stage != SWITCHOVER_NONE;
	change_describe(c, v.change, sizeof(v.change));
	v.ending = change_is_ending(c);
	v.ending_node = c->change.node;
	if (v.ending && c->change.ok)
		memcpy(v.outcome, c->change.text, sizeof(v.outcome));
	v.rejoins = c->rejoins;
	v.stops_last = c->stops_last;
	v.outdated = c->outdated;
	v.changing = v.change[0] != '\0';
	v.stopping = c->phase == PHASE_STOPPING || c->phase == PHASE_ENDED || c->hands_over;
	if (v.master == CLUSTER_NOBODY && c->phase == PHASE_SERVING)
		snprintf(v.reason, sizeof(v.reason), NO_LEASE_FMT, NODE_NAME(c->master), c->term);
	else if (v.master == CLUSTER_NOBODY)
		memcpy(v.reason, c->reason, sizeof(v.reason));
	return v;
}

static const char *state_of(const struct cluster *c, const struct member *m, uint64_t now_ms)
{
	char why[CLUSTER_TEXT_MAX];

	if (m->phase == MEMBER_DOWN || m->phase == MEMBER_ABSENT)
		return "down";
	if (m->phase == MEMBER_STARTING)
		return "starting";
	if (!m->local && member_silent(c, m, now_ms))
		return "away";
	if (m->phase == MEMBER_ENDING || member_silent(c, m, now_ms) || member_stalled(c, m, why))
		return "hung";
	if (m->status.state == WIRE_STATE_FAILED)
		return "down";
	return m->status.role == 0 ? "starting" : wire_state_name(m->status.state);
}

bool cluster_node_is_present(const struct cluster *c, unsigned n)
{
	return member_present(c, n) || c->members[n].phase != MEMBER_ABSENT;
}

struct cluster_node_view cluster_node_view(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	struct cluster_node_view v = {0};
	const struct member *m;
	bool is_master;

	assert(n < CLUSTER_NODES_MAX);
	m = &c->members[n];
	v.entry = c->membership.entries[n].state != MEMBERS_NONE ? c->membership.entries[n] : *cluster_entry(c, n);
	v.local = members_is_on(&v.entry, c->opt.host);
	v.membership = v.entry.state;
	v.present = cluster_node_is_present(c, n);
	v.voting = member_votes(c, n);
	v.forgot = m->forgot;
	v.running = m->local ? member_has_process(m) : member_runs(m) && !member_silent(c, m, now_ms);
	v.answered = m->status.role != 0;
	v.state = state_of(c, m, now_ms);
	is_master = v.running && (v.answered ? m->status.role == WIRE_ROLE_MASTER : n == c->master);
	v.role = is_master ? "master" : "replica";
	v.heard_ms = m->silent_since_ms;
	v.round_trip_ms = distance_to(m);
	v.restarts = m->restarts;
	v.status = m->status;
	v.keeps_up = v.running && member_usable(m) && strcmp(v.state, "hung") != 0 && member_keeps_up(m);
	v.is_presumed = !m->local && m->silent_since_ms > m->answered_ms;
	memcpy(v.ended, m->ended, sizeof(v.ended));
	if (!v.local && !v.running)
		snprintf(v.reason, sizeof(v.reason), "no answer from %.200s", v.entry.host);
	else if (!member_stalled(c, m, v.reason))
		snprintf(v.reason, sizeof(v.reason), "%s",
			 m->phase == MEMBER_ALIVE && m->status.role != 0 ? m->status.reason : m->reason);
	return v;
}

/* ---- why there is no master */

struct text {
	char *at;
	size_t size; /* with the terminating NUL; what does not fit is cut */
};

static void PRINTF_LIKE(2, 3) put(struct text *t, const char *fmt, ...)
{
	const size_t len = strlen(t->at);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(t->at + len, t->size - len, fmt, ap);
	va_end(ap);
}

/* What n does for an election, or what keeps it from helping. */
static void put_member(struct text *t, const struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];
	bool electing = c->phase == PHASE_ELECTING && !c->held;

	put(t, NODE_NAME_FMT " ", NODE_NAME(n));
	if (m->phase == MEMBER_DOWN) {
		put(t, "is down (%.160s", m->reason);
		if (m->restart_ms > now_ms && !m->forgot)
			put(t, "; restarts in %.1f s", (double)(m->restart_ms - now_ms) / 1000);
		put(t, ")");
	} else if (m->phase == MEMBER_ENDING) {
		put(t, "is being killed (%.160s)", m->reason);
	} else if (m->phase == MEMBER_STARTING) {
		put(t, "has been starting for %.1f s", (double)(now_ms - m->started_ms) / 1000);
	} else if (!m->local && member_silent(c, m, now_ms)) {
		put(t, "on %s is away", cluster_entry(c, n)->host);
	} else if (member_silent(c, m, now_ms)) {
		put(t, "hangs (no answer for %.1f s)", (double)(now_ms - m->silent_since_ms) / 1000);
	} else if (m->status.role != 0 && !member_usable(m)) {
		put(t, "%s (%.160s)", m->status.state == WIRE_STATE_DIVERGED ? "cannot be used" : "has failed",
		    m->status.reason);
	} else if (electing && m->promised) {
		put(t, "promised");
	} else if (electing && m->refused) {
		put(t, "refused (%.160s)", m->status.reason);
	} else if (c->hosts && m->status.role == WIRE_ROLE_REPLICA && !electing) {
		put(t, "%s", watch_is_free(c, m) ? "hears no master" : "keeps to its last master");
	} else {
		put(t, "%s", electing || m->status.role == 0 ? "was asked" : wire_state_name(m->status.state));
	}
}

static void put_members(struct text *t, const struct cluster *c, uint64_t now_ms)
{
	const char *separator = ": ";
	unsigned n;

	for (n = 0; n < c->count; n++) {
		if (!member_votes(c, n))
			continue;
		put(t, "%s", separator);
		put_member(t, c, n, now_ms);
		separator = ", ";
	}
}

static void put_stopping(struct text *t, const struct cluster *c)
{
	const char *separator = ", waiting for ";
	unsigned n;

	put(t, "%s", c->reason);
	for (n = 0; n < c->count; n++) {
		if (!member_has_process(&c->members[n]))
			continue;
		put(t, "%s" NODE_NAME_FMT, separator, NODE_NAME(n));
		separator = ", ";
	}
}

/* Like c->reason, but up to date and with more about each node. */
static void put_electing(struct text *t, const struct cluster *c)
{
	unsigned promised = 0;
	unsigned n;

	for (n = 0; n < c->count; n++)
		promised += member_votes(c, n) && c->members[n].promised && member_usable(&c->members[n]);
	if (c->claiming)
		put(t, "election for term %" PRIu64 " waits for the coordinator (etcd)", c->term);
	else if (promised < c->need)
		put(t, "election for term %" PRIu64 " waits for enough nodes, %u of the %u needed promised", c->term,
		    promised, c->need);
	else
		put(t, "%s", c->reason);
	if (c->outage.open)
		put(t, " (%.120s)", c->outage.why);
}

/* False: this host reaches a majority, and nothing was put. */
static bool put_minority(struct text *t, const struct cluster *c, uint64_t now_ms)
{
	uint32_t reached = 0;
	unsigned voters = 0;
	unsigned n;

	for (n = 0; n < c->count; n++) {
		if (!member_votes(c, n))
			continue;
		voters++;
		reached |= (uint32_t)(c->members[n].local || !member_silent(c, &c->members[n], now_ms)) << n;
	}
	if (quorum_is_majority(&c->membership, reached))
		return false;
	put(t, "%s reaches %d of the %u voters, and waits for a majority of %u", c->opt.host,
	    __builtin_popcount(reached), voters, voters / 2 + 1);
	return true;
}

static bool has_outdated_voter(const struct cluster *c)
{
	for (unsigned n = 0; n < c->count; n++)
		if (member_votes(c, n) && c->members[n].forgot)
			return true;
	return false;
}

static void put_lost_log(struct text *t, const struct cluster *c)
{
	const uint64_t lsn = lost_log_awaited_lsn(c);

	if (lsn > 0)
		put(t,
		    "log files are missing or damaged: no running voter has the acknowledged writes up to LSN %" PRIu64
		    ". Stop the cluster, then put the files back or run grizzly-supervisor recover; ",
		    lsn);
	else if (has_outdated_voter(c))
		put(t, "log files are missing or outdated on this host. Empty no data directory until a master serves. "
		       "If the other hosts cannot elect one, stop all hosts, then put the files back or run "
		       "grizzly-supervisor recover on one; ");
}

void cluster_reason(const struct cluster *c, uint64_t now_ms, char *out, size_t size)
{
	struct text t = {out, size};

	out[0] = '\0';
	if (c->phase == PHASE_ELECTING || c->phase == PHASE_GATHERING)
		put_lost_log(&t, c);
	switch (c->phase) {
	case PHASE_SERVING:
		if (cluster_serves(c))
			return;
		if (!put_minority(&t, c, now_ms))
			put(&t, NO_LEASE_FMT, NODE_NAME(c->master), c->term);
		break;
	case PHASE_IDLE:
		put(&t, "the supervisor is starting");
		return;
	case PHASE_STOPPING:
		put_stopping(&t, c);
		return;
	case PHASE_ENDED:
		put(&t, "the cluster has been stopped");
		return;
	case PHASE_ELECTING:
		if (!c->held) {
			put_electing(&t, c);
			break;
		}
		put(&t, "%s", c->reason);
		if (c->retry_ms > now_ms)
			put(&t, "; the next election is in %" PRIu64 " ms", c->retry_ms - now_ms);
		break;
	case PHASE_GATHERING:
	case PHASE_PROMOTING:
		if (c->outdated) {
			put(&t, "%s", c->reason);
			return;
		}
		if (!put_minority(&t, c, now_ms))
			put(&t, "%s", c->reason);
		break;
	}
	put_members(&t, c, now_ms);
}
