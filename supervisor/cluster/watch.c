/*
 * watch.c - with several hosts: which master this supervisor follows, and when it holds an election itself.
 *
 * Safety does not depend on when a supervisor elects: the nodes keep to their master's lease, and each term has at most
 * one master. But a needless election deposes a good master. So a supervisor first hears a majority say that no lease
 * binds them (pre-vote: Ongaro's dissertation, 9.6). It waits RANK_MS for each host before it, and it gives another
 * supervisor's election time to succeed.
 *
 * A lease ends early when its master has certainly ended: we saw its process end, or it has answered that it is no
 * longer the master of that term. Silence proves nothing. Our requests name the newest such term, c->released_term.
 */
#include "supervisor/cluster/cluster.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/planted.h"
#include "supervisor/cluster/cluster_internal.h"

#define TERM_CYCLE    (CLUSTER_NODES_MAX + 1u)
#define RANK_MS       50u
#define DOUBLINGS_MAX 3u    /* of the time that an election is given, while one after the other fails */
#define FRESH_LEASES  4u    /* how long a new master that answers may take to reach its replicas */
#define FAST_POLLS_MS 1000u /* after the loss of a master */

/* Round trips that are added to those times (distance.c). */
#define RANK_TRIPS     2u /* the supervisor before us asks once more, then its SET_TERM arrives */
#define ELECTION_TRIPS 6u /* the master's promise, the replicas', PROMOTE, and until the others have seen it */
#define LEASE_TRIPS    3u /* from a master's first commit until the others see its lease */

/* ---- terms */

unsigned watch_own_node(const struct cluster *c)
{
	unsigned found = CLUSTER_NOBODY;
	unsigned n;

	for (n = 0; n < c->count; n++) {
		if (!member_present(c, n) || !c->members[n].local)
			continue;
		if (member_votes(c, n))
			return n;
		if (found == CLUSTER_NOBODY)
			found = n;
	}
	return found;
}

/* A seat has the terms that leave it, counted from 1, as their remainder. */
uint64_t watch_own_term(const struct cluster *c, uint64_t lowest)
{
	if (PLANTED(BUG_SAME_TERM))
		return lowest;
	return lowest + (watch_own_node(c) + 1 + TERM_CYCLE - lowest % TERM_CYCLE) % TERM_CYCLE;
}

void watch_on_election(struct cluster *c, uint64_t term, uint64_t now_ms)
{
	c->watch.unheard = 0;
	c->watch.election_term = term;
	c->watch.election_ms = now_ms + (c->opt.lease_ms << c->watch.doublings) + distance_of(c, ELECTION_TRIPS);
	c->watch.doublings += c->watch.doublings < DOUBLINGS_MAX;
	c->watch.stage = WATCH_CONTENT;
}

void watch_release(struct cluster *c, uint64_t term, uint64_t now_ms)
{
	if (term <= c->released_term)
		return;
	c->released_term = term;
	if (c->hosts && c->phase == PHASE_ELECTING)
		request_heartbeats_now(c, now_ms);
}

bool watch_is_free(const struct cluster *c, const struct member *m)
{
	const struct wire_node_status *s = &m->status;

	if (s->role == WIRE_ROLE_REPLICA &&
	    (PLANTED(BUG_NO_LEASE) || (PLANTED(BUG_RELEASE_ANY) && c->released_term > 0)))
		return true;
	return s->lease_left_ms == 0 || (s->role == WIRE_ROLE_REPLICA && s->promised_term <= c->released_term);
}

/* ---- following */

void watch_look_for_master(struct cluster *c, uint64_t now_ms)
{
	switchover_on_master_change(c, now_ms);
	hosts_drop_proposal(c, now_ms);
	c->master = CLUSTER_NOBODY;
	c->held = false;
	c->claiming = false;
	c->watch.stranded_ms = UINT64_MAX;
	cluster_set_phase(c, PHASE_GATHERING, now_ms);
}

static bool should_follow(const struct cluster *c, uint64_t term)
{
	if (term <= c->released_term || term < c->watch.master_term)
		return false;
	return c->phase == PHASE_GATHERING || term > c->term;
}

static void on_master(struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct wire_node_status *s = &c->members[n].status;
	uint64_t fresh_ms = (FRESH_LEASES - 1) * c->opt.lease_ms + distance_of(c, DISTANCE_FIRST_COMMIT);
	uint64_t hold_ms = now_ms + c->opt.lease_ms + distance_of(c, LEASE_TRIPS);

	if (should_follow(c, s->promised_term)) {
		if (s->promised_term == c->watch.master_term)
			c->outage.open = false; /* it served on; we only did not hear it */
		else if (c->phase == PHASE_SERVING && !cluster_serves(c))
			election_note_outage(c, false, now_ms, "the master had lost its lease");
		watch_look_for_master(c, now_ms);
		c->term = s->promised_term;
		election_adopt(c, n, now_ms);
	}
	if (s->promised_term > c->watch.master_term)
		c->watch.master_term = s->promised_term;
	if (n != c->master)
		return;
	/* It may still connect and shake hands with its replicas, and a successor would take as long. */
	if (c->phase == PHASE_PROMOTING && !s->ready && now_ms - c->phase_ms < fresh_ms &&
	    c->watch.election_ms < hold_ms)
		c->watch.election_ms = hold_ms;
	if (!s->ready || s->lease_left_ms == 0)
		return;
	c->watch.doublings = 0;
	if (s->promised_term >= c->watch.election_term)
		c->watch.election_ms = 0;
}

static void on_promise(struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct wire_node_status *s = &c->members[n].status;
	bool overtaken = c->phase == PHASE_ELECTING || (n == c->master && s->role != WIRE_ROLE_MASTER);
	/* We have asked no node yet, so even a lower term goes first. Ours would only depose its master. */
	bool gives_way = c->claiming && s->promised_term > c->watch.promised_term;

	if (s->promised_term > c->watch.promised_term) {
		c->watch.promised_term = s->promised_term;
		if (s->promised_term != c->watch.election_term)
			watch_on_election(c, s->promised_term, now_ms);
	}
	if (!gives_way && (s->promised_term <= c->term || !overtaken))
		return;
	watch_look_for_master(c, now_ms);
	cluster_set_reason(c, "another host holds an election for term %" PRIu64, s->promised_term);
	request_heartbeats_now(c, now_ms);
}

void watch_on_status(struct cluster *c, unsigned n, uint64_t now_ms)
{
	struct member *m = &c->members[n];
	const struct wire_node_status *s = &m->status;
	uint64_t master_term = s->role == WIRE_ROLE_MASTER ? s->promised_term : 0;

	if (m->distrusted)
		return;
	if (master_term != m->master_term)
		watch_release(c, m->master_term, now_ms);
	m->master_term = master_term;
	if (s->failovers > c->failovers) {
		c->failovers = s->failovers;
		c->outage.counted = true;
	}
	on_promise(c, n, now_ms);
	if (master_term == 0)
		return;
	m->may_serve = m->local;
	on_master(c, n, now_ms);
}

uint64_t watch_poll_ms(const struct cluster *c, const struct member *m, uint64_t now_ms)
{
	uint64_t left_ms = m->status.lease_left_ms;
	uint64_t poll_ms = c->opt.interval_ms;

	if (c->phase == PHASE_GATHERING && now_ms - c->phase_ms < FAST_POLLS_MS && 2 * CLUSTER_POLL_MS < poll_ms)
		poll_ms = 2 * CLUSTER_POLL_MS;
	return left_ms > 0 && left_ms < poll_ms ? left_ms : poll_ms;
}

/* ---- electing */

static bool answers(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	return member_usable(&c->members[n]) && !member_silent(c, &c->members[n], now_ms);
}

/* Would a majority promise a new term? Counts by the members of the newest log, for ours may be out of date, and only
 * the answers to requests sent at since_ms or later. */
static bool majority_is_free(const struct cluster *c, uint64_t since_ms, uint64_t now_ms)
{
	unsigned newest = CLUSTER_NOBODY;
	uint32_t free_nodes = 0;
	unsigned n;

	for (n = 0; n < c->count; n++) {
		const struct member *m = &c->members[n];

		if (!answers(c, n, now_ms) || !watch_is_free(c, m) || m->status_ms < since_ms)
			continue;
		free_nodes |= 1u << n;
		if (newest == CLUSTER_NOBODY || wal_pos_cmp(m->status.last, c->members[newest].status.last) > 0)
			newest = n;
	}
	if (PLANTED(BUG_OLD_ELECTOR))
		return quorum_is_majority(&c->agreed, free_nodes);
	return newest != CLUSTER_NOBODY && hosts_may_elect(c, newest, cluster_number(c, watch_own_node(c))) &&
	       quorum_is_majority(hosts_members_of(c, newest),
				  free_nodes & member_seats_in(c, hosts_members_of(c, newest)));
}

static bool master_has_lease(const struct cluster *c, uint64_t now_ms)
{
	const struct member *m = c->master == CLUSTER_NOBODY ? NULL : &c->members[c->master];

	return m != NULL && m->status.role == WIRE_ROLE_MASTER && now_ms - m->status_ms < m->status.lease_left_ms;
}

/* The first supervisor is the one that saw the master end. Then come those of the voters that are left, by their
 * numbers. */
unsigned watch_rank(const struct cluster *c, uint64_t now_ms)
{
	unsigned lost = c->master != CLUSTER_NOBODY ? c->master : c->last_failed;
	bool ended = c->released_term > 0 && c->released_term >= c->watch.promised_term;
	unsigned before = ended;
	unsigned n;

	if (ended && lost != CLUSTER_NOBODY && c->members[lost].local)
		return 0;
	for (n = 0; n < c->count; n++) {
		if (n == lost || !member_votes(c, n) || !answers(c, n, now_ms))
			continue;
		if (c->members[n].local)
			break;
		before++;
	}
	return before;
}

/* Until then we begin no election. */
static uint64_t held_until_ms(const struct cluster *c)
{
	bool decided = c->released_term >= c->watch.election_term;

	return decided || c->retry_ms > c->watch.election_ms ? c->retry_ms : c->watch.election_ms;
}

void watch_elect(struct cluster *c, const char *why, uint64_t now_ms)
{
	uint32_t unheard = 0;

	if (c->master != CLUSTER_NOBODY) {
		unheard = members_on_host(&c->membership, cluster_entry(c, c->master)->host);
		election_master_lost(c, now_ms, why);
	}
	if (c->outage.open && !c->outage.counted) {
		c->failovers++;
		c->outage.counted = true;
	}
	election_start(c, ELECTION_FAILURE, now_ms, c->outage.open ? c->outage.why : "a majority has no master");
	c->watch.unheard = unheard;
}

static void suspect(struct cluster *c, uint64_t now_ms)
{
	if (now_ms < held_until_ms(c) || master_has_lease(c, now_ms) || !majority_is_free(c, 0, now_ms)) {
		c->watch.stage = WATCH_CONTENT;
		return;
	}
	if (c->watch.stage == WATCH_CONTENT) {
		c->watch.stage = WATCH_WAITS;
		c->watch.turn_ms = now_ms + (RANK_MS + distance_of(c, RANK_TRIPS)) * watch_rank(c, now_ms);
	}
	if (c->watch.stage == WATCH_WAITS && now_ms >= c->watch.turn_ms) {
		c->watch.stage = WATCH_ASKS; /* another supervisor may have elected since the last answers */
		request_heartbeats_now(c, now_ms);
	}
	if (c->watch.stage == WATCH_ASKS && majority_is_free(c, c->watch.turn_ms, now_ms))
		watch_elect(c, "a majority has not heard it for as long as its lease lasts", now_ms);
}

/* A node that promised a term which got no master cannot follow the master that serves. Returns such a node if enough
 * nodes answer to elect that master anew; else CLUSTER_NOBODY. */
static unsigned find_stranded(const struct cluster *c, uint64_t now_ms)
{
	unsigned stranded = CLUSTER_NOBODY;
	uint32_t answering = 0;
	unsigned n;

	for (n = 0; n < c->count; n++) {
		const struct member *m = &c->members[n];

		answering |= (uint32_t)answers(c, n, now_ms) << n;
		if (m->status.promised_term > c->term && member_present(c, n) && !member_silent(c, m, now_ms))
			stranded = n;
	}
	return stranded != CLUSTER_NOBODY && quorum_is_majority(&c->membership, answering) ? stranded : CLUSTER_NOBODY;
}

static void rescue_stranded(struct cluster *c, uint64_t now_ms)
{
	unsigned n = master_has_lease(c, now_ms) ? find_stranded(c, now_ms) : CLUSTER_NOBODY;
	char why[CLUSTER_TEXT_MAX];

	if (n == CLUSTER_NOBODY || c->switchover.stage != SWITCHOVER_NONE || PLANTED(BUG_STRANDED)) {
		c->watch.stranded_ms = UINT64_MAX;
		return;
	}
	/* The supervisor beside the master does this. The others step in if it is away. */
	if (c->watch.stranded_ms == UINT64_MAX)
		c->watch.stranded_ms =
		    now_ms + c->opt.lease_ms * (c->members[c->master].local ? 1 : 3 + watch_rank(c, now_ms));
	if (now_ms < c->watch.stranded_ms || now_ms < held_until_ms(c))
		return;
	snprintf(why, sizeof(why), NODE_NAME_FMT " promised term %" PRIu64 ", which got no master", NODE_NAME(n),
		 c->members[n].status.promised_term);
	c->watch.stranded_ms = UINT64_MAX;
	c->preferred = c->master;
	election_note_outage(c, true, now_ms, why);
	election_start(c, ELECTION_SWITCHOVER, now_ms, why);
}

/* ---- what is due */

static uint64_t give_up_ms(const struct cluster *c)
{
	return c->watch.election_ms + CLUSTER_COMMAND_GRACE_MS / 2;
}

static void give_up(struct cluster *c, uint64_t now_ms)
{
	cluster_set_reason(c, "the election for term %" PRIu64 " was given up: %s", c->term,
			   c->claiming ? "the coordinator (etcd) does not answer" : "too few nodes promised");
	if (c->claiming) /* no node was asked, so the old master serves on */
		switchover_cancel(c, now_ms, "the coordinator (etcd) does not answer");
	watch_look_for_master(c, now_ms);
}

static void lose_silent_master(struct cluster *c, uint64_t now_ms)
{
	const struct member *m = &c->members[c->master];
	char why[CLUSTER_TEXT_MAX];

	if (m->local || (member_present(c, c->master) &&
			 (!member_silent(c, m, now_ms) || now_ms - m->silent_since_ms < c->opt.lease_ms)))
		return;
	snprintf(why, sizeof(why), "no answer from %.190s for %" PRIu64 " ms", cluster_entry(c, c->master)->host,
		 now_ms - m->answered_ms);
	if (PLANTED(BUG_LOOKS_DEAD))
		watch_release(c, c->term, now_ms);
	election_master_lost(c, now_ms, why);
}

void watch_progress(struct cluster *c, uint64_t now_ms)
{
	if (c->phase == PHASE_ELECTING && now_ms >= give_up_ms(c))
		give_up(c, now_ms);
	if (c->master != CLUSTER_NOBODY)
		lose_silent_master(c, now_ms);
	if (c->phase == PHASE_ELECTING || watch_own_node(c) == CLUSTER_NOBODY)
		return;
	suspect(c, now_ms);
	rescue_stranded(c, now_ms);
}

/* The rest can wait for the next heartbeat. */
uint64_t watch_wake_ms(const struct cluster *c, uint64_t now_ms)
{
	if (c->phase == PHASE_ELECTING)
		return give_up_ms(c);
	if (c->watch.stage == WATCH_WAITS && now_ms < c->watch.turn_ms)
		return c->watch.turn_ms;
	return now_ms < held_until_ms(c) ? held_until_ms(c) : UINT64_MAX;
}
