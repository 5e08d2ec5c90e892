/*
 * election.c - terms, promises and promotion: how a node becomes master.
 *
 * An election takes a new term, makes it durable, and asks every running node to promise it. A node that promises
 * refuses records of older terms from then on: that deposes the old master, and fixes the node's position.
 * election_progress() decides. It looks again after each event until it succeeds; without enough promises the cluster
 * waits, and says for which nodes. The rules are Raft's (Ongaro's dissertation, 3.4 to 3.6), with the supervisor
 * counting the votes.
 *
 * The numbers in comments are the invariants of cluster.h. This file asserts its share of them:
 * (1) An election's term is higher than every term seen. It promotes at most one node, and none while it is held or its
 *     term is unclaimed. An adopted master keeps the term that it has.
 * (2) The promoted node has a quorum of promises, its own among them, from nodes that are not ahead of it.
 */
#include "supervisor/cluster/cluster.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/planted.h"
#include "supervisor/cluster/cluster_internal.h"

#define PREFERRED_WINDOW_MS 1000u /* how long an election waits for the target of a switchover, or for a fit node */
#define REFUSED_RETRY_MS    200u  /* after a promotion that was refused or never answered */
#define PERSIST_RETRY_MS    200u
#define BURST_MS            1000u
#define BURST_MAX           8u /* elections within BURST_MS */

static bool too_many_elections(struct cluster *c, uint64_t now_ms)
{
	if (now_ms - c->burst_ms >= BURST_MS) {
		c->burst_ms = now_ms;
		c->burst = 0;
	}
	return ++c->burst > BURST_MAX;
}

/* No election before delay_ms; until then there is no master, and promises do not count. */
static void election_hold(struct cluster *c, uint64_t delay_ms, uint64_t now_ms)
{
	c->retry_ms = now_ms + delay_ms;
	if (c->hosts) {
		watch_look_for_master(c, now_ms);
		return;
	}
	cluster_set_phase(c, PHASE_ELECTING, now_ms);
	c->master = CLUSTER_NOBODY;
	c->held = true;
}

static void persist_term(struct cluster *c, uint64_t term)
{
	cluster_before_persist(c);
	c->durable_term = c->term;
	c->term = term;
	c->term_unsure = true;
	cluster_persist(c);
}

/* (1) before any SET_TERM */
static uint64_t take_term(struct cluster *c, uint64_t now_ms)
{
	uint64_t term = (c->term > c->seen_term ? c->term : c->seen_term) + 1;

	if (PLANTED(BUG_SEAT_SAME_TERM) && c->hosts && c->elector == 0 && c->opt.term == 0 &&
	    cluster_number(c, watch_own_node(c)) > MEMBERS_MAX)
		term--; /* otherwise an heir never takes a term that it has seen, and the bug has no effect */
	assert((term > c->term && term > c->seen_term) || PLANTED(BUG_SEAT_SAME_TERM)); /* (1) */
	if (c->hosts) {
		assert(watch_own_node(c) != CLUSTER_NOBODY); /* (1): each term belongs to one seat */
		c->seen_term = term = watch_own_term(c, term); /* c->term goes back if an older master serves on */
		c->elector = cluster_number(c, watch_own_node(c));
		c->claiming = c->opt.claims;
		hosts_drop_proposal(c, now_ms);
		watch_on_election(c, term, now_ms);
	}
	persist_term(c, term);
	if (c->claiming)
		cluster_emit(c, CLUSTER_CLAIM, CLUSTER_NOBODY)->u.claim_term = term;
	return term;
}

void election_on_claimed(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	uint64_t taken_term = ev->u.claimed.taken_term;
	unsigned n;

	if (c->phase != PHASE_ELECTING || !c->claiming || ev->u.claimed.term != c->term)
		return;
	if (taken_term != 0) {
		if (taken_term > c->seen_term && taken_term <= CLUSTER_TERM_MAX)
			c->seen_term = taken_term;
		/* An election that was given up leaves its claim behind, and nothing would repeat a switchover. */
		if (c->switchover.stage == SWITCHOVER_ELECT && taken_term <= c->seen_term) {
			election_start(c, ELECTION_SWITCHOVER, now_ms, "the coordinator has a later term");
			return;
		}
		cluster_set_reason(c, "another host has claimed term %" PRIu64 " from the coordinator", taken_term);
		c->watch.election_ms = 0;
		election_hold(c, REFUSED_RETRY_MS, now_ms);
		return;
	}
	c->claiming = false;
	c->watch.election_ms += now_ms - c->phase_ms; /* The nodes are asked only now. */
	c->phase_ms = now_ms;
	for (n = 0; n < c->count; n++)
		member_ask_now(&c->members[n], now_ms);
}

void election_start(struct cluster *c, enum election_cause cause, uint64_t now_ms, const char *why)
{
	uint64_t term;
	unsigned n;

	if (c->hosts && watch_own_node(c) == CLUSTER_NOBODY) { /* removed during its switchover: it has no terms */
		election_hold(c, 0, now_ms);
		return;
	}
	if (too_many_elections(c, now_ms)) {
		cluster_set_reason(c, "too many elections within a second, the last because of: %.180s", why);
		election_hold(c, BURST_MS, now_ms);
		return;
	}
	term = take_term(c, now_ms);
	cluster_set_phase(c, PHASE_ELECTING, now_ms);
	cluster_log(c, LOG_LEVEL_INFO, "election for term %" PRIu64 " why=\"%.200s\"", term, why);
	cluster_note(c, TIMELINE_ELECTION, CLUSTER_NOBODY, "%s", why);
	snprintf(c->reason, sizeof(c->reason), "election for term %" PRIu64 ": %.180s", term, why);
	c->master = CLUSTER_NOBODY;
	c->held = false;
	c->window_ms = cause == ELECTION_COLD ? CLUSTER_COLD_WINDOW_MS : CLUSTER_ELECTION_WINDOW_MS;
	if (cause != ELECTION_SWITCHOVER)
		c->preferred = CLUSTER_NOBODY;
	for (n = 0; n < c->count; n++) {
		struct member *m = &c->members[n];

		m->wait = member_votes(c, n) && (m->local || n != c->last_failed) &&
			  (cause == ELECTION_COLD ? member_runs(m)
						  : m->phase == MEMBER_ALIVE && !member_silent(c, m, now_ms));
		m->promised = false;
		m->refused = false;
		if (member_runs(m))
			member_ask_now(m, now_ms);
	}
}

/* No node has heard of a later term than c->term, so its master can serve on. False: it has none. */
static bool keep_master(struct cluster *c, uint64_t now_ms)
{
	for (unsigned n = 0; n < c->count; n++) {
		const struct member *m = &c->members[n];

		if (member_usable(m) && m->status.role == WIRE_ROLE_MASTER && m->status.promised_term == c->term) {
			c->outage.open = false;
			election_adopt(c, n, now_ms);
			return true;
		}
	}
	return false;
}

/* The caller could not store the term, and dropped the messages that announce it. */
void election_persist_failed(struct cluster *c, uint64_t now_ms)
{
	static const char why[] = "the new term cannot be stored in the data directory; see the supervisor's log";

	if (!c->term_unsure)
		return;
	c->term_unsure = false;
	if (c->term > c->seen_term)
		c->seen_term = c->term; /* the file may have it nevertheless: never use it again */
	if (c->phase != PHASE_ELECTING && c->phase != PHASE_PROMOTING && c->phase != PHASE_SERVING)
		return;
	c->term = c->durable_term;
	if (c->switchover.stage == SWITCHOVER_ELECT) {
		switchover_cancel(c, now_ms, why);
		if (!c->hosts && keep_master(c, now_ms))
			return;
	}
	if (c->phase == PHASE_ELECTING || c->hosts) {
		election_hold(c, PERSIST_RETRY_MS, now_ms);
	} else { /* the term was that of a master to be adopted, which serves meanwhile */
		c->master = CLUSTER_NOBODY;
		c->promote_asked = false;
		c->retry_ms = now_ms + PERSIST_RETRY_MS;
		cluster_set_phase(c, PHASE_GATHERING, now_ms);
	}
	cluster_set_reason(c, "%s", why);
}

/* An outage begins. Whatever else goes wrong, it lasts until the next master is ready. */
void election_note_outage(struct cluster *c, bool planned, uint64_t now_ms, const char *why)
{
	if (c->outage.open)
		return;
	c->outage.open = true;
	c->outage.counted = false;
	c->outage.planned = planned;
	c->outage.detected_ms = now_ms;
	c->outage.heard_ms = planned || c->master == CLUSTER_NOBODY ? now_ms : c->members[c->master].answered_ms;
	snprintf(c->outage.why, sizeof(c->outage.why), "%s", why);
}

void election_master_lost(struct cluster *c, uint64_t now_ms, const char *why)
{
	char text[CLUSTER_TEXT_MAX];

	snprintf(text, sizeof(text), "master " NODE_NAME_FMT ": %.200s", NODE_NAME(c->master), why);
	c->last_failed = c->master;
	if (c->phase == PHASE_SERVING)
		c->lost_ms = now_ms;
	/* A promoted node may have served before its answer said so. Masters lost before another one serves are one
	 * failover. */
	if (c->promote_asked)
		election_note_outage(c, false, now_ms, text);
	if (c->promote_asked && !c->hosts) { /* with hosts, the supervisor that elects counts it */
		c->failovers += !c->outage.counted;
		c->outage.counted = true;
	}
	cluster_note(c, TIMELINE_MASTER_LOST, c->master, "%s", why);
	switchover_cancel(c, now_ms, text);
	if (c->hosts) {
		watch_look_for_master(c, now_ms);
		memcpy(c->reason, text, sizeof(c->reason));
	} else {
		election_start(c, ELECTION_FAILURE, now_ms, text);
	}
}

/* ---- answers */

void election_on_promise(struct cluster *c, unsigned n, uint64_t)
{
	struct member *m = &c->members[n];
	const struct wire_node_status *s = &m->status;
	char why[CLUSTER_TEXT_MAX];

	if (s->accepted && s->promised_term == c->term && s->role == WIRE_ROLE_REPLICA) {
		m->promised = c->phase == PHASE_ELECTING;
		m->refused = false;
		m->promised_pos = s->last;
		if (m->may_serve)
			cluster_note(c, TIMELINE_FENCED, n, "it promised term %" PRIu64 " as a replica", c->term);
		m->may_serve = false;
		return;
	}
	if (c->phase != PHASE_ELECTING)
		return;
	if (!m->refused)
		cluster_log(c, LOG_LEVEL_WARN, NODE_NAME_FMT " did not promise term %" PRIu64 ": %.180s", NODE_NAME(n),
			    c->term, s->accepted ? "its answer contradicts itself" : s->reason);
	m->refused = true;
	if (c->hosts && s->role == WIRE_ROLE_REPLICA) { /* it keeps to a lease, or its promise does not count */
		m->may_serve = m->may_serve && s->promised_term < c->term;
	} else if (m->may_serve) { /* (3) it does not step down, so it must be killed */
		snprintf(why, sizeof(why), "it did not step down for term %" PRIu64, c->term);
		member_kill(c, n, why);
	}
}

void election_on_promoted(struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct wire_node_status *s = &c->members[n].status;

	if (c->phase != PHASE_PROMOTING || n != c->master)
		return;
	if (s->accepted && s->role == WIRE_ROLE_MASTER)
		return;
	cluster_log(c, LOG_LEVEL_WARN, NODE_NAME_FMT " refused its promotion in term %" PRIu64 ": %.180s", NODE_NAME(n),
		    c->term, s->reason);
	election_on_no_promotion(c, now_ms);
}

/* The node may or may not have got PROMOTE, and a term has one only (1): another election is needed. */
void election_on_no_promotion(struct cluster *c, uint64_t now_ms)
{
	c->last_failed = c->master;
	cluster_note(c, TIMELINE_NOT_PROMOTED, c->master, "%s",
		     c->members[c->master].status.accepted ? "no answer to its promotion"
							   : c->members[c->master].status.reason);
	cluster_set_reason(c, NODE_NAME_FMT " did not accept its promotion in term %" PRIu64, NODE_NAME(c->master),
			   c->term);
	election_hold(c, REFUSED_RETRY_MS, now_ms);
}

bool election_can_replace(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	uint32_t usable = 0;
	unsigned i;

	for (i = 0; i < c->count; i++)
		if (i != n && member_usable(&c->members[i]) && !member_silent(c, &c->members[i], now_ms) &&
		    member_disk_works(c, &c->members[i], now_ms))
			usable |= 1u << i;
	return quorum_elects(c, usable);
}

static void note_ready(struct cluster *c, uint64_t now_ms)
{
	struct timeline_note *note;

	if (!c->outage.open && c->hosts) {
		cluster_note(c, TIMELINE_MASTER_READY, c->master, "serves on %s", cluster_entry(c, c->master)->host);
		return;
	}
	if (!c->outage.open) {
		cluster_note(c, TIMELINE_MASTER_READY, c->master, "serves, %" PRIu64 " ms after the start",
			     now_ms - c->lost_ms);
		return;
	}
	note =
	    cluster_note(c, TIMELINE_MASTER_READY, c->master,
			 "serves; outage %" PRIu64 " ms since %s, %" PRIu64 " ms since the last good heartbeat: %.120s",
			 now_ms - c->outage.detected_ms, c->outage.planned ? "writes were held" : "it was noticed",
			 now_ms - c->outage.heard_ms, c->outage.why);
	note->outage_ms = now_ms - c->outage.detected_ms;
	note->outage_heard_ms = now_ms - c->outage.heard_ms;
	c->outage.open = false;
}

static void master_is_ready(struct cluster *c, uint64_t now_ms)
{
	cluster_log(c, LOG_LEVEL_INFO, NODE_NAME_FMT " is master of term %" PRIu64 ", ready after %" PRIu64 " ms",
		    NODE_NAME(c->master), c->term, now_ms - c->lost_ms);
	note_ready(c, now_ms);
	cluster_set_phase(c, PHASE_SERVING, now_ms);
	cluster_set_reason(c, "%s", "");
}

/* Compares what a node says with the role that it should have. */
void election_observe(struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct wire_node_status *s = &c->members[n].status;
	char why[CLUSTER_TEXT_MAX];

	if (c->phase != PHASE_PROMOTING && c->phase != PHASE_SERVING)
		return;
	if (n != c->master) {
		/* An adopted node was taken for a possible master until now. It promised c->term, whose PROMOTE went to
		 * another node. */
		if (s->role == WIRE_ROLE_REPLICA && s->promised_term == c->term)
			c->members[n].may_serve = false;
		return;
	}
	if (!c->promote_asked)
		return;
	if (s->role != WIRE_ROLE_MASTER) {
		snprintf(why, sizeof(why), "it stepped down: %.200s", s->reason);
		election_master_lost(c, now_ms, why);
	} else if (s->state == WIRE_STATE_STARTING) {
		return;
	} else if (s->promised_term != c->term) {
		snprintf(why, sizeof(why), "it serves term %" PRIu64 ", not %" PRIu64, s->promised_term, c->term);
		election_master_lost(c, now_ms, why);
	} else if (!member_usable(&c->members[n])) {
		if (!c->members[n].local || !election_can_replace(c, n, now_ms))
			return;
		snprintf(why, sizeof(why), "it failed: %.200s", s->reason);
		member_kill(c, n, why);
		election_master_lost(c, now_ms, why);
	} else if (s->ready && c->phase == PHASE_PROMOTING) {
		master_is_ready(c, now_ms);
	}
}

/* ---- adoption */

void election_adopt(struct cluster *c, unsigned n, uint64_t now_ms)
{
	assert(c->members[n].status.promised_term == c->term); /* (1) */
	c->master = n;
	c->promote_asked = true;
	cluster_log(c, LOG_LEVEL_INFO, "adopted master " NODE_NAME_FMT " of term %" PRIu64, NODE_NAME(n), c->term);
	c->lost_ms = now_ms;
	cluster_set_phase(c, PHASE_PROMOTING, now_ms);
	cluster_set_reason(c, NODE_NAME_FMT " is master of term %" PRIu64 " and waits for its quorum", NODE_NAME(n),
			   c->term);
	election_observe(c, n, now_ms);
}

/* Adopts a running master, which serves on undisturbed: one of our term, or of the highest term that any node knows. */
void gathering_progress(struct cluster *c, uint64_t now_ms)
{
	uint64_t highest = c->term > c->seen_term ? c->term : c->seen_term;
	unsigned found = CLUSTER_NOBODY;
	bool pending = false;
	unsigned n;

	if (c->phase != PHASE_GATHERING || now_ms < c->retry_ms)
		return;
	for (n = 0; n < c->count; n++) {
		const struct member *m = &c->members[n];

		if (m->may_serve && member_runs(m) && m->status.role == 0)
			pending = true;
		if (m->phase == MEMBER_ALIVE && m->status.role == WIRE_ROLE_MASTER &&
		    m->status.promised_term == highest)
			found = n;
	}
	if (found != CLUSTER_NOBODY && (!pending || highest == c->term)) {
		if (highest != c->term)
			persist_term(c, highest);
		election_adopt(c, found, now_ms);
	} else if (!pending) {
		c->lost_ms = c->phase_ms;
		election_start(c, ELECTION_COLD, now_ms, "none of the running nodes is master");
	}
}

/* ---- the decision */

/* Is a the better successor? At equal positions the target of a switchover is, then a fit node, then one that did not
 * just fail, then the lower number. */
static bool better(const struct cluster *c, unsigned a, unsigned b)
{
	int cmp = wal_pos_cmp(c->members[a].promised_pos, c->members[b].promised_pos);

	if (cmp != 0)
		return cmp > 0;
	if (a == c->preferred || b == c->preferred)
		return a == c->preferred;
	if (member_fit(c, &c->members[a]) != member_fit(c, &c->members[b]))
		return member_fit(c, &c->members[a]);
	if (a == c->last_failed || b == c->last_failed)
		return b == c->last_failed;
	return a < b;
}

static unsigned best_candidate(const struct cluster *c)
{
	unsigned best = CLUSTER_NOBODY;
	unsigned n;

	for (n = 0; n < c->count; n++) {
		const struct member *m = &c->members[n];

		if (m->promised && member_votes(c, n) && member_usable(m) &&
		    (best == CLUSTER_NOBODY || better(c, n, best)))
			best = n;
	}
	return best;
}

/* The promises that count for a candidate. Not that of a node that is ahead of it but unusable (diverged): the records
 * that the candidate lacks may have been acknowledged (2). Nor that of a node whose seat has another number in the
 * candidate's log: a new node would vote for a log from before its time. */
static uint32_t promises_for(const struct cluster *c, unsigned candidate)
{
	uint32_t promises = 0;
	unsigned n;

	if (candidate == CLUSTER_NOBODY)
		return 0;
	for (n = 0; n < c->count; n++)
		if (c->members[n].promised && members_votes(hosts_members_of(c, candidate)->entries[n].state) &&
		    wal_pos_cmp(c->members[n].promised_pos, c->members[candidate].promised_pos) <= 0)
			promises |= 1u << n;
	return promises & member_seats_in(c, hosts_members_of(c, candidate));
}

static bool can_win(const struct cluster *c, unsigned n)
{
	uint32_t promises;

	if (!c->members[n].promised || !member_usable(&c->members[n]) || !hosts_may_elect(c, n, c->elector))
		return false;
	if (c->members[n].promised_pos.term >= c->term && c->hosts && !PLANTED(BUG_SEAT_SAME_TERM))
		return false; /* the term has had a master, see hosts_may_elect() */
	if (lost_log_needed_lsn(c, c->members[n].promised_pos) > 0)
		return false;
	promises = promises_for(c, n);
	return (promises >> n & 1) && quorum_elects_by(c, hosts_members_of(c, n), promises);
}

/* With hosts, some nodes win only if no other can. A master that answers but has lost its lease may be on a host that
 * acknowledgements do not reach, and its neighbours would fail likewise. A master that has just failed is passed over
 * too, unless the records that it alone holds may have been acknowledged. */
static uint32_t last_resorts(const struct cluster *c)
{
	if (!c->hosts || c->preferred != CLUSTER_NOBODY)
		return 0;
	return c->watch.unheard | (c->opt.async || c->last_failed == CLUSTER_NOBODY ? 0 : 1u << c->last_failed);
}

static unsigned best_winner(const struct cluster *c, uint32_t among)
{
	unsigned best = CLUSTER_NOBODY;
	unsigned n;

	for (n = 0; n < c->count; n++)
		if ((among >> n & 1) && can_win(c, n) && (best == CLUSTER_NOBODY || better(c, n, best)))
			best = n;
	return best;
}

/* A fit node wins even against a longer log, if it has its promises without that one. With async the records that it
 * lacks may have been acknowledged, so there only the position counts. */
static unsigned find_winner(const struct cluster *c)
{
	uint32_t fit = 0;
	unsigned best, n;

	for (n = 0; n < c->count; n++)
		fit |= (uint32_t)(c->opt.async || n == c->preferred || member_fit(c, &c->members[n])) << n;
	best = best_winner(c, fit & ~last_resorts(c));
	if (best == CLUSTER_NOBODY)
		best = best_winner(c, ~last_resorts(c));
	return best != CLUSTER_NOBODY ? best : best_winner(c, last_resorts(c));
}

bool election_needs_only(const struct cluster *c, uint32_t voters, uint64_t for_ms, uint64_t now_ms)
{
	unsigned best = CLUSTER_NOBODY;
	unsigned promises = 0;
	unsigned n;

	if (c->phase != PHASE_ELECTING || c->held || now_ms - c->phase_ms < for_ms)
		return false;
	for (n = 0; n < c->count; n++)
		if ((voters >> n & 1) && c->members[n].promised && member_usable(&c->members[n]) &&
		    (best == CLUSTER_NOBODY || better(c, n, best)))
			best = n;
	for (n = 0; n < c->count && best != CLUSTER_NOBODY; n++)
		promises += (voters >> n & 1) && c->members[n].promised &&
			    wal_pos_cmp(c->members[n].promised_pos, c->members[best].promised_pos) <= 0;
	return promises >= quorum_promises(c, voters);
}

static const char *member_word(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];

	if (m->phase == MEMBER_DOWN)
		return "is down";
	if (m->phase == MEMBER_ENDING)
		return "is being killed";
	if (m->promised)
		return member_usable(m) ? "promised" : "promised but cannot be used";
	if (m->phase == MEMBER_STARTING)
		return "is starting";
	if (m->refused)
		return "refused";
	if (!member_silent(c, m, now_ms))
		return "was asked";
	return m->local ? "is hung" : "is away";
}

/* Names the set of voters whose promises are missing, where there are two. */
static void say_what_is_missing(struct cluster *c, uint32_t promises, uint64_t now_ms)
{
	uint32_t set = members_new_set(&c->membership);
	char text[CLUSTER_TEXT_MAX];
	bool first = true;
	size_t used;
	unsigned n;
	int len;

	if ((unsigned)__builtin_popcount(promises & set) >= quorum_promises(c, set))
		set = members_old_set(&c->membership);
	len = snprintf(text, sizeof(text), "election for term %" PRIu64 " has %u of %u promises%s:", c->term,
		       (unsigned)__builtin_popcount(promises & set), quorum_promises(c, set),
		       members_old_set(&c->membership) == members_new_set(&c->membership) ? ""
		       : set == members_new_set(&c->membership)                           ? " of the new voters"
											  : " of the old voters");
	used = (size_t)len;
	for (n = 0; n < c->count && used < sizeof(text); n++) {
		if (!member_votes(c, n))
			continue;
		len = snprintf(text + used, sizeof(text) - used, "%s " NODE_NAME_FMT " %s", first ? "" : ",",
			       NODE_NAME(n), member_word(c, n, now_ms));
		used += (size_t)len;
		first = false;
	}
	cluster_set_reason(c, "%s", text);
}

static uint64_t long_window_ms(const struct cluster *c)
{
	return PREFERRED_WINDOW_MS + distance_of(c, 2);
}

/* The election could decide for candidate: should it wait for n? */
static bool waits_for(const struct cluster *c, unsigned candidate, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];
	bool needed = n == c->preferred || !member_fit(c, &c->members[candidate]);
	/* A switchover's target has just answered. If it is silent now, it is probably syncing its promise. */
	bool expected = (c->hosts && n == c->preferred) || (m->wait && !member_silent(c, m, now_ms));
	uint64_t window_ms = needed ? long_window_ms(c) : c->window_ms;

	return expected && member_runs(m) && !m->promised && !m->refused && now_ms - c->phase_ms < window_ms;
}

/* Notes the position of each voter. */
static void note_candidates(struct cluster *c, unsigned winner, uint64_t now_ms)
{
	unsigned n;

	for (n = 0; n < c->count; n++) {
		const struct member *m = &c->members[n];
		struct timeline_note *note;

		if (!member_votes(c, n))
			continue;
		note = cluster_note(c, TIMELINE_CANDIDATE, n, "%s%s", member_word(c, n, now_ms),
				    n == winner ? ", wins" : "");
		note->last = m->promised ? m->promised_pos : (struct wal_pos){0, 0};
	}
}

static const char *why_it_wins(const struct cluster *c, unsigned winner)
{
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (winner != c->preferred && c->members[n].promised && member_usable(&c->members[n]) &&
		    !member_fit(c, &c->members[n]) && member_fit(c, &c->members[winner]))
			return "its position, the highest of the fit nodes";
	for (n = 0; n < c->count; n++)
		if (n != winner && member_votes(c, n) && c->members[n].promised && member_usable(&c->members[n]) &&
		    wal_pos_cmp(c->members[n].promised_pos, c->members[winner].promised_pos) == 0)
			return winner == c->preferred ? "being the switchover's target, at an equal position"
						      : "being the first at an equal position";
	return "its position, the highest";
}

static void promote(struct cluster *c, unsigned n, unsigned count, uint64_t now_ms)
{
	struct member *m = &c->members[n];

	assert(c->phase == PHASE_ELECTING && c->master == CLUSTER_NOBODY && !c->held && !c->claiming); /* (1) */
	assert(m->promised && quorum_elects_by(c, hosts_members_of(c, n), promises_for(c, n)));        /* (2) */
	if (c->hosts)
		hosts_set_members(c, hosts_members_of(c, n), now_ms);
	if (PLANTED(BUG_ELECTION_UNDOES) && members_old_set(&c->membership) > members_new_set(&c->membership))
		c->membership.entries[members_pending(&c->membership)].state = MEMBERS_VOTER;
	note_candidates(c, n, now_ms);
	lost_log_note_promotion(c, n);
	cluster_note(c, TIMELINE_PROMOTION, n, "chosen for %s; %u promises, %u needed", why_it_wins(c, n), count,
		     c->need)
	    ->last = m->promised_pos;
	cluster_log(c, LOG_LEVEL_INFO,
		    NODE_NAME_FMT " is promoted in term %" PRIu64 " at (%" PRIu64 ", %" PRIu64
				  "), promises %u of %u needed",
		    NODE_NAME(n), c->term, m->promised_pos.term, m->promised_pos.lsn, count, c->need);
	c->master = n;
	c->promote_asked = false;
	m->may_serve = m->local;
	member_ask_now(m, now_ms);
	cluster_set_phase(c, PHASE_PROMOTING, now_ms);
	snprintf(c->reason, sizeof(c->reason),
		 NODE_NAME_FMT " is promoted in term %" PRIu64 " and waits for its quorum", NODE_NAME(n), c->term);
}

void election_progress(struct cluster *c, uint64_t now_ms)
{
	unsigned candidate;
	bool leased;
	unsigned n;

	if (c->phase != PHASE_ELECTING || c->claiming)
		return;
	if (c->held) {
		if (now_ms >= c->retry_ms)
			election_start(c, ELECTION_FAILURE, now_ms, "another attempt");
		return;
	}
	candidate = find_winner(c);
	if (candidate == CLUSTER_NOBODY) {
		if (now_ms - c->phase_ms >= c->window_ms)
			say_what_is_missing(c, promises_for(c, best_candidate(c)), now_ms);
		return;
	}
	leased = hosts_votes_elsewhere(c, hosts_members_of(c, candidate)); /* (3) the promises waited for the lease */
	for (n = 0; n < c->count && !leased; n++) {
		const struct member *m = &c->members[n];

		if (m->may_serve && m->phase != MEMBER_DOWN && m->phase != MEMBER_ABSENT && !m->promised) { /* (3) */
			cluster_set_reason(
			    c, NODE_NAME_FMT " may still serve an older term: waiting until it is gone%s", NODE_NAME(n),
			    m->phase == MEMBER_ENDING
				? " (it was killed; a process that waits for its disk ends when that answers)"
				: "");
			return;
		}
	}
	for (n = 0; n < c->count; n++)
		if (waits_for(c, candidate, n, now_ms))
			return;
	promote(c, candidate, (unsigned)__builtin_popcount(promises_for(c, candidate)), now_ms);
}

uint64_t election_wake_ms(const struct cluster *c, uint64_t now_ms)
{
	uint64_t window_end_ms = c->phase_ms + c->window_ms;

	if (c->phase == PHASE_GATHERING && now_ms < c->retry_ms)
		return c->retry_ms;
	if (c->phase != PHASE_ELECTING)
		return UINT64_MAX;
	if (c->held)
		return c->retry_ms;
	if (now_ms < window_end_ms)
		return window_end_ms;
	window_end_ms = c->phase_ms + long_window_ms(c);
	return now_ms < window_end_ms ? window_end_ms : UINT64_MAX;
}
