/*
 * request.c - what the cluster core asks each member next, and what it learns from the answers.
 *
 * A member has one request under way at a time. Heartbeats go out at intervals. Any other request is sent until the
 * member's answer shows that it has been done, so a lost request or answer does no harm. PROMOTE is the exception:
 * invariant (1).
 */
#include "supervisor/cluster/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/planted.h"
#include "supervisor/cluster/cluster_internal.h"

#define CONNECT_TIMEOUT_MS 1000u /* of a request to a process that has not answered yet */
#define RETRY_MS           50u   /* after a request without an answer */
#define FAST_POLLS_MS      2000u /* a promotion that takes longer is polled at the usual interval */

/* ---- answers */

/* Another host has given out a term that high if a majority names one. */
static bool majority_names(const struct cluster *c, uint64_t term)
{
	uint32_t nodes = 0;
	unsigned n;

	for (n = 0; n < c->count; n++)
		nodes |= (uint32_t)(c->members[n].named_term >= term) << n;
	return c->hosts && term < WIRE_TERM_MAX - WIRE_TERM_STEP_MAX && quorum_is_majority(&c->membership, nodes);
}

/* Nothing in its answer counts. */
static void mark_failed(struct cluster *c, unsigned n, const char *why)
{
	struct member *m = &c->members[n];

	if (!m->distrusted)
		cluster_log(c, LOG_LEVEL_ERROR, NODE_NAME_FMT " %s", NODE_NAME(n), why);
	m->distrusted = true;
	m->status.state = WIRE_STATE_FAILED;
	m->status.accepted = false;
	m->status.promised_term = 0;
	m->status.last = (struct wal_pos){0, 0};
	snprintf(m->status.reason, sizeof(m->status.reason), "%s", why);
}

/* Never adopts an implausible term, and never relies on a node that has forgotten: both are marked as failed. */
static void distrust(struct cluster *c, unsigned n)
{
	struct member *m = &c->members[n];
	uint64_t seen = m->status.promised_term > m->status.last.term ? m->status.promised_term : m->status.last.term;

	m->named_term = seen;
	if (hosts_is_below_floor(c, n))
		mark_failed(c, n, "has an older copy of its files");
	else if (seen > CLUSTER_TERM_MAX && seen > c->term && !majority_names(c, seen))
		mark_failed(c, n, "names an impossible term");
	else if (c->hosts)
		m->distrusted = false;
}

/* Notes the highest term that any node knows. True: it is higher than ours, and a new election has begun. */
static bool learn_term(struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct wire_node_status *s = &c->members[n].status;
	uint64_t seen = s->promised_term > s->last.term ? s->promised_term : s->last.term;
	char why[64];

	if (seen > c->seen_term)
		c->seen_term = seen;
	if (seen <= c->term || c->held || c->hosts ||
	    (c->phase != PHASE_ELECTING && c->phase != PHASE_PROMOTING && c->phase != PHASE_SERVING))
		return false;
	snprintf(why, sizeof(why), NODE_NAME_FMT " knows of term %" PRIu64, NODE_NAME(n), seen);
	switchover_cancel(c, now_ms, why);
	if (c->phase == PHASE_SERVING)
		election_note_outage(c, false, now_ms, why);
	election_start(c, ELECTION_FAILURE, now_ms, why);
	return true;
}

static uint64_t poll_ms(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	bool promoting = c->phase == PHASE_PROMOTING && n == c->master && now_ms - c->phase_ms < FAST_POLLS_MS;

	if ((promoting || switchover_polls(c, n) || change_polls(c, n, now_ms)) && CLUSTER_POLL_MS < c->opt.interval_ms)
		return CLUSTER_POLL_MS;
	if (c->hosts)
		return watch_poll_ms(c, &c->members[n], now_ms);
	return c->opt.interval_ms - now_ms % c->opt.interval_ms; /* all heartbeats share one wake-up */
}

/* Notes a new role, and whether and why the node can or cannot be relied on. Catching up is not noted. */
static void note_state(struct cluster *c, unsigned n)
{
	struct member *m = &c->members[n];
	const struct wire_node_status *s = &m->status;
	bool unfit = s->state == WIRE_STATE_DIVERGED || s->state == WIRE_STATE_FAILED;
	bool changed = s->role != m->told_role || unfit != m->told_unfit || strcmp(s->reason, m->told_reason) != 0;

	if (s->role == 0 || !s->accepted || (m->told && !changed))
		return; /* the request that was refused has its own note */
	cluster_note(c, TIMELINE_NODE_STATE, n, "%s %s%s%.180s", s->role == WIRE_ROLE_MASTER ? "master" : "replica",
		     wire_state_name(s->state), s->reason[0] == '\0' ? "" : ": ", s->reason);
	m->told = true;
	m->told_role = s->role;
	m->told_unfit = unfit;
	memcpy(m->told_reason, s->reason, sizeof(m->told_reason));
}

void request_on_reply(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	unsigned n = ev->node;
	struct member *m = &c->members[n];
	char took[48];

	if (m->seq == 0 || ev->u.reply.seq != m->seq || !member_runs(m))
		return; /* late: the request was superseded, or the process is gone */
	m->seq = 0;
	if (c->outdated)
		return;
	m->status = *ev->u.reply.status;
	m->status_ms = m->asked_ms;
	m->vetted = true;
	m->answered_ms = now_ms;
	member_heard(m, now_ms);
	distance_on_reply(m, now_ms);
	health_on_status(c, m, now_ms);
	m->next_send_ms = now_ms + poll_ms(c, n, now_ms);
	if (m->phase == MEMBER_STARTING) {
		snprintf(took, sizeof(took), "answers after %" PRIu64 " ms", now_ms - m->started_ms);
		member_set_phase(c, n, MEMBER_ALIVE, took);
		cluster_note(c, TIMELINE_NODE_ANSWERS, n, "%s", took);
	}
	hosts_notice_old_master(c, n);
	if (m->local && hosts_is_below_floor(c, n) && !PLANTED(BUG_LATE_FLOOR)) {
		hosts_end_forgetful(c, n, now_ms);
		return;
	}
	distrust(c, n);
	note_state(c, n);
	if (!c->hosts)
		change_learn(c, n, now_ms);
	if (c->outdated || learn_term(c, n, now_ms))
		return;
	if (c->hosts) {
		hosts_note_floor(c, n);
		watch_on_status(c, n, now_ms);
		hosts_learn_members(c, n, now_ms);
	}
	if (c->outdated)
		return;
	if (m->asked == WIRE_SET_TERM)
		election_on_promise(c, n, now_ms);
	else if (m->asked == WIRE_PROMOTE)
		election_on_promoted(c, n, now_ms);
	else if (m->asked == WIRE_DRAIN)
		switchover_on_drain(c, now_ms);
	else if (m->asked == WIRE_RESUME)
		c->switchover.drained_term = 0;
	if (m->phase == MEMBER_ALIVE)
		election_observe(c, n, now_ms);
}

void request_on_no_reply(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	struct member *m = &c->members[ev->node];

	if (m->seq == 0 || ev->u.reply.seq != m->seq)
		return;
	m->seq = 0;
	m->next_send_ms = now_ms + (c->opt.interval_ms < RETRY_MS ? c->opt.interval_ms : RETRY_MS);
	if (m->asked == WIRE_PROMOTE && c->phase == PHASE_PROMOTING && ev->node == c->master)
		election_on_no_promotion(c, now_ms);
}

/* The caller has dropped the requests of that step. Awaiting their answers would make healthy nodes count as hung. */
void request_on_persist_failed(struct cluster *c)
{
	for (unsigned n = 0; n < c->count; n++)
		c->members[n].seq = 0;
}

/* ---- what is asked next */

/* With hosts, a replica that keeps to a lease would only refuse. Its master's promise releases it. */
static bool may_promise(const struct cluster *c, const struct member *m)
{
	return !c->hosts || (!c->claiming && (m->status.role == WIRE_ROLE_MASTER || watch_is_free(c, m)));
}

/* With hosts, a replica learns the term from its master. A former master of ours is told, in case it hears nobody.
 * So is a node of ours that is too many terms behind to believe its master. */
static bool lacks_term(const struct cluster *c, const struct member *m)
{
	return m->phase == MEMBER_ALIVE && m->status.role != 0 && m->status.promised_term < c->term &&
	       (!c->hosts || (m->local && (m->status.role == WIRE_ROLE_MASTER ||
					   !wire_term_is_credible(c->term, m->status.promised_term))));
}

static enum wire_type next_request(const struct cluster *c, unsigned n)
{
	const struct member *m = &c->members[n];
	bool settled = c->phase == PHASE_PROMOTING || c->phase == PHASE_SERVING;

	if (c->phase == PHASE_ELECTING && !c->held && !m->promised && may_promise(c, m))
		return WIRE_SET_TERM;
	if (settled && n == c->master) {
		if (!c->promote_asked)
			return WIRE_PROMOTE;
		if (c->switchover.stage == SWITCHOVER_DRAIN && !c->switchover.drain_accepted)
			return WIRE_DRAIN;
		if (c->switchover.stage == SWITCHOVER_NONE && m->status.draining &&
		    (!c->hosts || c->switchover.drained_term == c->term))
			return WIRE_RESUME; /* until it says that it is not draining any more */
		if (change_is_unsent(c))
			return WIRE_MEMBERS; /* until its log has them committed */
	} else if (settled && lacks_term(c, m)) {
		return WIRE_SET_TERM; /* it was not there when the term began */
	}
	return WIRE_HEARTBEAT;
}

/* A node that answers late gets as long as it has been silent, so that in the end its answer is in time.
 * The first connection to an adopted node may lead to a deaf listener, and only a timeout replaces it
 * (common/wire/libnng.h). So the first heartbeats time out well before the node counts as hung. */
static uint64_t answer_timeout_ms(const struct cluster *c, const struct member *m, uint64_t now_ms)
{
	bool has_answered = m->status.role != 0 || m->answered_ms > m->started_ms;
	bool is_first_contact = m->local && !has_answered && m->asked == WIRE_HEARTBEAT;
	uint64_t least_ms = is_first_contact ? c->opt.interval_ms : member_hung_after_ms(c, m);
	uint64_t silent_ms = now_ms - m->silent_since_ms;

	if (m->phase == MEMBER_STARTING)
		return CONNECT_TIMEOUT_MS;
	if (!m->local && silent_ms > c->opt.lease_ms)
		silent_ms = c->opt.lease_ms; /* the request may be lost, and its host may be back at any time */
	return silent_ms > least_ms ? silent_ms : least_ms;
}

static uint64_t version_to_tell(const struct cluster *c, const struct member *m)
{
	return m->asked == WIRE_SET_TERM ? c->membership.version : m->local ? c->agreed.version : 0;
}

static void send_request(struct cluster *c, unsigned n, uint64_t now_ms)
{
	struct member *m = &c->members[n];
	struct cluster_action *a = cluster_emit(c, CLUSTER_SEND, n);

	m->asked = next_request(c, n);
	if (++c->last_seq == 0)
		c->last_seq = 1;
	m->seq = c->last_seq;
	m->asked_ms = now_ms;
	m->asked_floor = hosts_floor_of(c, n);
	m->asked_version = c->agreed.version;
	a->u.send.type = m->asked;
	a->u.send.term = c->term;
	a->u.send.seq = m->seq;
	a->u.send.timeout_ms = answer_timeout_ms(c, m, now_ms);
	if (c->hosts)
		a->u.send.ask = (struct wire_ask){.hosts = true,
						  .released_term = c->released_term,
						  .failovers = c->failovers,
						  .round_trip_ms = distance_of(c, 1),
						  .members_version = version_to_tell(c, m)};
	handover_fill_ask(c, n, &a->u.send.ask);
	if (m->asked == WIRE_DRAIN)
		c->switchover.drained_term = c->term;
	if (m->asked == WIRE_PROMOTE || m->asked == WIRE_MEMBERS)
		a->u.send.members = &c->membership;
	if (m->asked == WIRE_PROMOTE)
		c->promote_asked = true; /* (1) never again in this term */
}

void request_heartbeats_now(struct cluster *c, uint64_t now_ms)
{
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (c->members[n].seq == 0 || c->members[n].asked == WIRE_HEARTBEAT)
			member_ask_now(&c->members[n], now_ms);
}

void request_send_due(struct cluster *c, uint64_t now_ms)
{
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (member_runs(&c->members[n]) && c->members[n].seq == 0 && now_ms >= c->members[n].next_send_ms)
			send_request(c, n, now_ms);
}
