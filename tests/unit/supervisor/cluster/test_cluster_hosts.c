/*
 * test_cluster_hosts.c - one supervisor's core in a cluster over several hosts. The tests set what the nodes say, and
 * so play the other supervisors; tests/sim runs several cores against each other.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/wire/exit_code.h"
#include "supervisor/cluster/gather.h"
#include "tests/unit/unit.h"

#define NODES    6
#define LEASE_MS 500
#define TERM     33 /* of the first master, node 0 */
#define VERSION  7  /* of the first members */

struct node {
	struct wire_node_status status;
	bool silent;
	struct cluster_action request; /* under way, unless its seq is 0 */
	struct members told;           /* by that request */
	uint64_t deadline_ms;
	unsigned requests, spawns;
	struct floor floor; /* of its last start */
	int signal;
};

struct scene {
	struct cluster_options options;
	struct members members, stored;
	struct cluster *c;
	uint64_t now_ms;
	struct node nodes[NODES];
	bool commits; /* the master commits the members that it takes */
	bool cannot_store;
	bool lease_is_late; /* a promoted node has none */
	unsigned set_terms;
	uint64_t released_term, claimed_term;
	unsigned answers; /* to changes of the members */
	bool change_ok;
	unsigned switchovers; /* that succeeded */
	struct cluster_actions out;
};

static struct scene s; /* large */

/* ---- the core's surroundings */

static void carry_out(const struct cluster_action *a)
{
	struct node *n = &s.nodes[a->node % NODES];

	if (a->type == CLUSTER_SEND) {
		n->request = *a;
		n->requests++;
		n->deadline_ms = s.now_ms + a->u.send.timeout_ms;
		if (a->u.send.members != NULL)
			n->told = *a->u.send.members;
		s.set_terms += a->u.send.type == WIRE_SET_TERM;
		if (a->u.send.type == WIRE_SET_TERM)
			s.released_term = a->u.send.ask.released_term;
	} else if (a->type == CLUSTER_SPAWN) {
		n->spawns++;
		n->floor = a->u.spawn.floor;
	} else if (a->type == CLUSTER_KILL) {
		n->signal = a->u.signal;
	} else if (a->type == CLUSTER_PERSIST) {
		s.stored = *a->u.persist.members;
	} else if (a->type == CLUSTER_CLAIM) {
		s.claimed_term = a->u.claim_term;
	} else if (a->type == CLUSTER_CHANGE_DONE) {
		s.answers++;
		s.change_ok = a->u.ok;
	} else if (a->type == CLUSTER_SWITCHOVER_DONE) {
		s.switchovers += a->u.ok;
	}
}

static void step(struct cluster_event ev)
{
	bool failed = false;
	size_t i;

	cluster_step(s.c, &ev, s.now_ms, &s.out);
	for (i = 0; i < s.out.count; i++) {
		if (s.out.items[i].type == CLUSTER_PERSIST && s.cannot_store)
			failed = true;
		else
			carry_out(&s.out.items[i]);
	}
	if (failed)
		step((struct cluster_event){.type = CLUSTER_PERSIST_FAILED});
}

/* The replicas that may follow it do so at once. */
static void make_master(unsigned master, uint64_t term)
{
	unsigned n;

	for (n = 0; n < NODES; n++) {
		struct wire_node_status *status = &s.nodes[n].status;

		if (status->promised_term > term)
			continue;
		status->role = n == master ? WIRE_ROLE_MASTER : WIRE_ROLE_REPLICA;
		status->promised_term = term;
		status->lease_left_ms = LEASE_MS;
	}
}

static bool promise(struct wire_node_status *status, uint64_t term, uint64_t released_term)
{
	bool bound = status->role == WIRE_ROLE_REPLICA && status->lease_left_ms > 0;

	if (term <= status->promised_term || (bound && released_term < status->promised_term))
		return term == status->promised_term;
	status->role = WIRE_ROLE_REPLICA;
	status->promised_term = term;
	status->lease_left_ms = 0;
	status->draining = false;
	return true;
}

static bool obey(struct node *n)
{
	switch (n->request.u.send.type) {
	case WIRE_SET_TERM:
		return promise(&n->status, n->request.u.send.term, n->request.u.send.ask.released_term);
	case WIRE_PROMOTE:
		CU_ASSERT(members_equal(&n->told, &n->status.log_members));
		make_master(n->request.node, n->request.u.send.term);
		n->status.lease_left_ms = s.lease_is_late ? 0 : LEASE_MS;
		return true;
	case WIRE_MEMBERS:
		if (n->told.version == n->status.log_members.version + 1)
			n->status.log_members = n->told;
		if (s.commits)
			n->status.members = n->status.log_members;
		return members_equal(&n->told, &n->status.log_members);
	case WIRE_DRAIN:
	case WIRE_RESUME:
		n->status.draining = n->request.u.send.type == WIRE_DRAIN;
		return true;
	default:
		return true;
	}
}

static void answer(struct node *n)
{
	struct cluster_event ev = {.type = n->silent ? CLUSTER_NO_REPLY : CLUSTER_REPLY, .node = n->request.node};

	if (n->request.u.send.seq == 0 || (n->silent && s.now_ms < n->deadline_ms))
		return;
	n->status.accepted = !n->silent && obey(n);
	ev.u.reply.seq = n->request.u.send.seq;
	ev.u.reply.status = &n->status;
	n->request.u.send.seq = 0;
	step(ev);
}

static void run(uint64_t ms)
{
	unsigned n;

	while (ms-- > 0) {
		if (++s.now_ms >= cluster_wake_ms(s.c))
			step((struct cluster_event){.type = CLUSTER_TICK});
		for (n = 0; n < NODES; n++)
			answer(&s.nodes[n]);
	}
}

static struct members_entry voter_on(char host)
{
	struct members_entry entry = {MEMBERS_VOTER, 0, 1, 2, 3, 4, ""};

	snprintf(entry.host, sizeof(entry.host), "2001:db8::%c", host);
	return entry;
}

/* layout: the host of each voter, "aabc". */
static void prepare(const char *layout, char our_host)
{
	unsigned n;

	cluster_free(s.c);
	memset(&s, 0, sizeof(s));
	s.options = (struct cluster_options){.node_count = 1,
					     .ack_nodes = 1,
					     .interval_ms = 100,
					     .misses = 3,
					     .term = TERM,
					     .members = &s.members,
					     .endpoint_port = 4,
					     .lease_ms = LEASE_MS};
	snprintf(s.options.host, sizeof(s.options.host), "%s", voter_on(our_host).host);
	s.members.version = VERSION;
	for (n = 0; layout[n] != '\0'; n++)
		s.members.entries[n] = voter_on(layout[n]);
	s.now_ms = 10000;
	s.commits = true;
}

/* running: the nodes of our host that are adopted. */
static void begin(uint32_t running)
{
	struct errmsg em = {0};
	unsigned n;

	for (n = 0; n < NODES; n++)
		s.nodes[n].status = (struct wire_node_status){.state = WIRE_STATE_UP,
							      .ready = true,
							      .last = {TERM, 10},
							      .durable_lsn = 10,
							      .committed_lsn = 10,
							      .members = s.members,
							      .log_members = s.members};
	make_master(0, TERM);
	s.stored = s.members;
	UNIT_OK(cluster_create(&s.c, &s.options, &em), &em);
	step((struct cluster_event){.type = CLUSTER_BEGIN, .u.begin = {.adopted = running, .answered = running}});
}

static unsigned master(void)
{
	struct cluster_view view;

	view = cluster_view(s.c);
	return view.master;
}

static void serve(const char *layout, char our_host)
{
	prepare(layout, our_host);
	begin(members_on_host(&s.members, s.options.host));
	run(1000);
	CU_ASSERT(master() == 0 && s.set_terms == 0);
}

static void serve_with_coordinator(void)
{
	prepare("abc", 'b');
	s.options.claims = true;
	begin(2);
	run(1000);
}

static void answer_claim(uint64_t taken_term)
{
	step((struct cluster_event){.type = CLUSTER_CLAIMED, .u.claimed = {s.claimed_term, taken_term}});
}

static void end_leases(void)
{
	unsigned n;

	for (n = 0; n < NODES; n++)
		s.nodes[n].status.lease_left_ms = 0;
}

static void end_process(unsigned n, int code)
{
	s.nodes[n].silent = true;
	step((struct cluster_event){.type = CLUSTER_NODE_EXITED, .node = n, .u.exited.code = code});
}

static void witness(unsigned by, unsigned about, struct floor floor)
{
	struct floor floors[CLUSTER_NODES_MAX] = {{0}};

	floors[about] = floor;
	step((struct cluster_event){.type = CLUSTER_WITNESS, .node = by, .u.floors = floors});
}

/* Another supervisor's version comes into the log of node n. */
static void log_version(unsigned n, unsigned about, enum members_state state, bool committed)
{
	struct wire_node_status *status = &s.nodes[n].status;

	status->log_members.version++;
	status->log_members.entries[about].state = state;
	status->last.lsn++;
	if (committed)
		status->members = status->log_members;
}

/* ---- elections */

static void a_silent_master_is_replaced_only_after_its_lease(void)
{
	serve("abc", 'b');
	s.nodes[0].silent = true;
	run(5000);
	CU_ASSERT(master() == CLUSTER_NOBODY && s.set_terms == 0 && s.nodes[0].signal == 0);
	end_leases();
	run(150);
	CU_ASSERT(master() == 1 && s.released_term == 0);
}

static unsigned requests_within(unsigned n, uint64_t ms)
{
	const unsigned before = s.nodes[n].requests;

	run(ms);
	return s.nodes[n].requests - before;
}

static void an_idle_cluster_asks_other_hosts_rarely(void)
{
	for (const char *host = "ab"; *host != '\0'; host++) {
		serve("abc", *host);
		run(4000);
		UNIT_EQ(requests_within(2, 10000), 10);
		UNIT_EQ(requests_within((unsigned)(*host - 'a'), 10000), 100);
		CU_ASSERT_STRING_EQUAL(cluster_node_view(s.c, 2, s.now_ms).state, "up");
		step((struct cluster_event){.type = CLUSTER_UNSTEADY});
		UNIT_EQ(requests_within(2, 850), 8);
		run(1000);
		s.nodes[2].silent = true;
		run(1400);
		CU_ASSERT_STRING_EQUAL(cluster_node_view(s.c, 2, s.now_ms).state, "away");
	}
}

static void a_node_of_an_idle_cluster_is_only_presumed_to_run_until_it_answers(void)
{
	serve("abcd", 'b');
	CU_ASSERT_FALSE(cluster_node_view(s.c, 2, s.now_ms).is_presumed);
	run(5000);
	while (requests_within(2, 1) == 0)
		continue;
	s.nodes[2].silent = true;
	run(500);
	step((struct cluster_event){.type = CLUSTER_UNSTEADY});
	run(1);
	CU_ASSERT_TRUE(cluster_node_view(s.c, 2, s.now_ms).is_presumed);
	CU_ASSERT_FALSE(cluster_node_view(s.c, 3, s.now_ms).is_presumed);
}

static void a_write_after_idleness_raises_the_floors_within_a_heartbeat(void)
{
	for (uint64_t idle_ms = 5000; idle_ms < 6000; idle_ms += 70) {
		serve("abc", 'b');
		run(idle_ms);
		for (unsigned n = 0; n < 3; n++) {
			struct wire_node_status *status = &s.nodes[n].status;

			status->last.lsn = status->durable_lsn = status->committed_lsn = 11;
		}
		run(102);
		CU_ASSERT(cluster_floors(s.c)[0].lsn == 11 && cluster_floors(s.c)[2].lsn == 11);
	}
}

/* Returns how long the election took from the master's last clock. The replicas give its host up after 300 ms. */
static uint64_t lose_host_after(uint64_t served_ms)
{
	uint64_t ms;

	serve("abc", 'b');
	s.nodes[0].status.lease_left_ms = 270;
	run(200 + served_ms);
	s.nodes[0].silent = true;
	for (ms = 0; master() != 1 && ms < 2000; ms++) {
		for (unsigned n = 1; n < 3; n++)
			if (s.nodes[n].status.promised_term == TERM)
				s.nodes[n].status.lease_left_ms = ms < 150 ? LEASE_MS - ms : ms < 300 ? 300 - ms : 0;
		run(1);
	}
	return ms;
}

static void an_idle_cluster_fails_over_as_fast_as_a_busy_one(void)
{
	uint64_t busy_ms = 0, idle_ms = 0;

	for (uint64_t phase_ms = 0; phase_ms < 1100; phase_ms += 13) {
		busy_ms = MAX(busy_ms, lose_host_after(phase_ms));
		idle_ms = MAX(idle_ms, lose_host_after(5000 + phase_ms));
	}
	UNIT_EQ(busy_ms, 303);
	UNIT_EQ(idle_ms, busy_ms);
}

static void an_idle_cluster_with_rare_heartbeats_fails_over_within_one(void)
{
	prepare("abc", 'b');
	s.options.interval_ms = 2 * LEASE_MS;
	begin(2);
	run(15000);
	CU_ASSERT(master() == 0 && cluster_is_idle(s.c, s.now_ms));
	s.nodes[0].silent = true;
	end_leases();
	run(s.options.interval_ms);
	UNIT_EQ(master(), 1);
}

static void each_host_takes_its_own_terms(void)
{
	unsigned n;

	for (n = 0; n < 3; n++) {
		serve("abc", "abc"[n]);
		end_leases();
		run(500);
		CU_ASSERT(s.nodes[1].status.promised_term > TERM && s.nodes[1].status.promised_term % 32 == n + 1);
	}
}

static void a_minority_does_not_elect_and_says_why(void)
{
	char reason[CLUSTER_REASON_MAX];

	serve("abc", 'c');
	s.nodes[0].silent = s.nodes[1].silent = true;
	end_leases();
	run(5000);
	cluster_reason(s.c, s.now_ms, reason, sizeof(reason));
	CU_ASSERT(s.set_terms == 0 && strstr(reason, "reaches 1 of the 3 voters") != NULL);
}

static void the_end_of_our_master_releases_the_replicas(void)
{
	serve("abc", 'a');
	end_process(0, 1);
	run(10);
	CU_ASSERT(master() == 1 && s.released_term == TERM);
	run(100);
	CU_ASSERT(s.nodes[0].spawns == 1); /* it had answered, so it needs no witness */
}

static void a_master_that_another_host_elected_is_followed(void)
{
	serve("abc", 'b');
	make_master(2, TERM + 2);
	run(2000);
	CU_ASSERT(master() == 2 && s.set_terms == 0);
}

static void a_master_without_answers_is_succeeded_on_another_host(void)
{
	serve("aabbc", 'b');
	s.nodes[0].status.last.lsn = s.nodes[1].status.last.lsn = 11;
	end_leases();
	run(500);
	CU_ASSERT(master() == 2);
}

static void a_stranded_voter_has_the_master_elected_anew(void)
{
	serve("abc", 'a');
	s.nodes[2].status.promised_term = TERM + 2;
	s.nodes[2].status.lease_left_ms = 0;
	run(LEASE_MS - 1);
	CU_ASSERT(s.set_terms == 0);
	run(LEASE_MS);
	CU_ASSERT(master() == 0 && s.nodes[2].status.promised_term == TERM + 32);
}

static void an_election_counts_by_the_candidates_log(void)
{
	serve("abcd", 'b');
	s.nodes[0].silent = s.nodes[3].silent = true;
	log_version(2, 3, MEMBERS_LEAVING, false);
	end_leases();
	run(2 * CLUSTER_CHANGE_MS);
	CU_ASSERT(s.set_terms == 0); /* the old voters have no majority */
	log_version(2, 3, MEMBERS_REMOVED, false);
	run(500);
	CU_ASSERT(master() == 2);
}

static void a_master_that_knows_no_hosts_is_not_replaced_from_another_host(void)
{
	unsigned n;

	prepare("aaab", 'b');
	s.members.entries[3].state = MEMBERS_LEARNING;
	begin(8);
	for (n = 0; n < NODES; n++)
		s.nodes[n].status.members = s.nodes[n].status.log_members = (struct members){0};
	s.nodes[0].silent = true;
	end_leases();
	run(5000);
	CU_ASSERT(s.set_terms == 0);
}

static void no_promise_is_asked_before_the_coordinator_grants_the_term(void)
{
	prepare("abc", 'b');
	s.options.claims = true;
	begin(2);
	run(1000);
	end_leases();
	run(300);
	CU_ASSERT(s.claimed_term == TERM + 1);
	step((struct cluster_event){.type = CLUSTER_CLAIMED, .u.claimed = {s.claimed_term, 99}});
	run(500);
	CU_ASSERT(s.claimed_term == 130 && s.set_terms == 0);
	step((struct cluster_event){.type = CLUSTER_CLAIMED, .u.claimed = {s.claimed_term, 0}});
	run(100);
	CU_ASSERT(master() == 1 && s.nodes[1].status.promised_term == 130);
}

/* ---- switchovers */

static void a_switchover_works_from_a_third_host(void)
{
	serve("abc", 'b');
	step((struct cluster_event){.type = CLUSTER_SWITCHOVER, .node = 2});
	run(20);
	CU_ASSERT(master() == 2 && s.released_term == TERM);
}

static void a_switchover_ends_when_the_new_master_has_its_lease(void)
{
	serve("abc", 'b');
	s.lease_is_late = true;
	step((struct cluster_event){.type = CLUSTER_SWITCHOVER, .node = 2});
	run(30);
	CU_ASSERT(s.nodes[2].status.role == WIRE_ROLE_MASTER && s.switchovers == 0);
	s.nodes[2].status.lease_left_ms = LEASE_MS;
	run(5);
	CU_ASSERT(master() == 2 && s.switchovers == 1);
}

static void a_switchover_waits_for_a_target_that_promises_late(void)
{
	serve("abc", 'b');
	step((struct cluster_event){.type = CLUSTER_SWITCHOVER, .node = 2});
	for (unsigned ms = 0; ms < 20 && s.set_terms == 0; ms++)
		run(1);
	s.nodes[2].silent = true;
	run(450);
	CU_ASSERT(s.nodes[0].status.promised_term > TERM && s.nodes[2].status.promised_term == TERM);
	s.nodes[2].silent = false;
	run(20);
	CU_ASSERT(master() == 2 && s.switchovers == 1);
}

static void a_switchover_starts_from_a_master_that_another_host_has_just_elected(void)
{
	serve("abc", 'b');
	make_master(2, TERM + 2);
	step((struct cluster_event){.type = CLUSTER_SWITCHOVER, .node = 0});
	run(50);
	CU_ASSERT(master() == 0 && s.nodes[0].status.role == WIRE_ROLE_MASTER);
}

static void stop_waits_for_a_replica_to_hand_over_to(void)
{
	serve("ab", 'a');
	s.nodes[1].status.state = WIRE_STATE_CATCHING_UP;
	s.nodes[1].status.ready = false;
	run(200);
	step((struct cluster_event){.type = CLUSTER_STOP});
	run(100);
	CU_ASSERT(s.nodes[0].signal == 0);
	s.nodes[1].status.ready = true;
	run(100);
	CU_ASSERT(s.nodes[1].status.role == WIRE_ROLE_MASTER && s.nodes[0].signal == SIGTERM);
}

static void an_outdated_host_stops(bool switches_over)
{
	const struct cluster_event outdated = {.type = CLUSTER_OUTDATED, .u.outdated = "an older copy"};
	const struct cluster_event stop = {.type = CLUSTER_STOP};

	serve("abc", 'a');
	step(switches_over ? outdated : stop);
	if (switches_over)
		step((struct cluster_event){.type = CLUSTER_SWITCHOVER, .node = CLUSTER_NOBODY});
	CU_ASSERT_EQUAL(cluster_view(s.c).switching, !switches_over);
	step(switches_over ? stop : outdated);
	end_process(0, 0);
	CU_ASSERT(s.out.count > 0 && s.out.items[s.out.count - 1].type == CLUSTER_STOPPED);
}

static void an_outdated_host_refuses_a_switchover_and_stops(void)
{
	an_outdated_host_stops(true);
}

static void a_host_that_turns_out_outdated_in_its_handover_stops(void)
{
	an_outdated_host_stops(false);
}

static void the_time_to_store_a_term_does_not_count_against_its_election(void)
{
	serve("abc", 'b');
	s.nodes[0].silent = true;
	end_leases();
	while (s.set_terms == 0) {
		if (++s.now_ms >= cluster_wake_ms(s.c))
			step((struct cluster_event){.type = CLUSTER_TICK});
		for (unsigned n = 0; n < NODES && s.set_terms == 0; n++)
			answer(&s.nodes[n]);
	}
	s.now_ms += 4 * LEASE_MS;
	run(200);
	CU_ASSERT_EQUAL(master(), 1);
	CU_ASSERT_EQUAL(cluster_view(s.c).term, TERM + 1);
}

static void the_time_to_claim_a_term_does_not_count_against_its_election(void)
{
	serve_with_coordinator();
	step((struct cluster_event){.type = CLUSTER_SWITCHOVER, .node = 2});
	run(LEASE_MS + 400);
	s.nodes[2].silent = true;
	answer_claim(0);
	run(400);
	s.nodes[2].silent = false;
	run(100);
	CU_ASSERT(master() == 2 && s.switchovers == 1 && s.claimed_term == TERM + 1);
}

static void a_late_claim_does_not_depose_the_master_that_another_host_has_elected(void)
{
	prepare("abc", 'c');
	s.options.claims = true;
	begin(4);
	run(1000);
	end_leases();
	run(300);
	CU_ASSERT(s.claimed_term == TERM + 2);
	make_master(1, TERM + 1);
	run(200);
	answer_claim(0);
	run(200);
	CU_ASSERT(master() == 1 && s.set_terms == 0);
}

static void a_switchover_passes_a_term_that_was_claimed_and_never_used(void)
{
	serve_with_coordinator();
	step((struct cluster_event){.type = CLUSTER_SWITCHOVER, .node = 2});
	run(20);
	answer_claim(99);
	run(20);
	CU_ASSERT(s.claimed_term == 130 && s.set_terms == 0);
	answer_claim(0);
	run(50);
	CU_ASSERT(master() == 2 && s.switchovers == 1);
}

static void the_drain_of_another_supervisor_is_left_alone(void)
{
	serve("abc", 'a');
	s.nodes[0].status.draining = true;
	run(1000);
	CU_ASSERT(s.nodes[0].status.draining);
}

static void stop_hands_over_to_another_host_and_ends_only_our_nodes(void)
{
	serve("aabbc", 'a');
	step((struct cluster_event){.type = CLUSTER_STOP});
	CU_ASSERT(s.nodes[0].signal == 0);
	run(100);
	CU_ASSERT(s.nodes[2].status.role == WIRE_ROLE_MASTER && s.nodes[2].signal == 0);
	CU_ASSERT(s.nodes[0].signal == SIGTERM && s.nodes[1].signal == SIGTERM);
}

static void a_draining_host_hands_over_and_keeps_its_nodes(void)
{
	serve("aabbc", 'a');
	step((struct cluster_event){.type = CLUSTER_HAND_OVER});
	run(100);
	CU_ASSERT(s.nodes[2].status.role == WIRE_ROLE_MASTER && s.nodes[0].signal == 0 && s.nodes[1].signal == 0);
}

static void hosts_that_all_drain_stop_without_a_handover(void)
{
	serve("abc", 'a');
	for (unsigned n = 0; n < 3; n++)
		strcpy(s.nodes[n].status.unfit, "its host is draining");
	run(200);
	step((struct cluster_event){.type = CLUSTER_HAND_OVER});
	run(2000);
	step((struct cluster_event){.type = CLUSTER_STOP});
	run(100);
	CU_ASSERT(s.nodes[0].signal == SIGTERM);
	CU_ASSERT(s.nodes[1].status.role != WIRE_ROLE_MASTER && s.nodes[2].status.role != WIRE_ROLE_MASTER);
}

/* ---- members */

static void only_a_committed_version_is_stored_and_ends_a_node(void)
{
	serve("abc", 'c');
	s.commits = false;
	log_version(0, 2, MEMBERS_LEAVING, true);
	run(1000);
	CU_ASSERT(s.nodes[0].status.log_members.entries[2].state == MEMBERS_REMOVED);
	CU_ASSERT(s.stored.version == VERSION + 1 && s.nodes[2].signal == 0);
	s.commits = true;
	run(200);
	CU_ASSERT(s.stored.version == VERSION + 2 && s.nodes[2].signal == SIGTERM);
}

static void a_new_node_starts_when_its_host_has_stored_it(void)
{
	serve("abc", 'b');
	witness(0, 1, (struct floor){0, 0, 0, 0});
	s.cannot_store = true;
	s.nodes[0].status.log_members.entries[3] = voter_on('b');
	log_version(0, 3, MEMBERS_LEARNING, true);
	run(5000);
	CU_ASSERT(s.nodes[3].spawns == 0);
	s.cannot_store = false;
	run(2000);
	CU_ASSERT(s.nodes[3].spawns == 1 && members_present(s.stored.entries[3].state));
}

static void of_two_additions_with_one_number_the_second_fails(void)
{
	serve("abc", 'b');
	step((struct cluster_event){.type = CLUSTER_ADD, .node = 3, .u.add = voter_on('b')});
	s.nodes[0].status.log_members.entries[3] = voter_on('d');
	log_version(0, 3, MEMBERS_LEARNING, true);
	s.nodes[3].status.durable_lsn = s.nodes[0].status.last.lsn;
	run(1000);
	CU_ASSERT(s.answers == 1 && !s.change_ok && s.nodes[3].spawns == 0);
	CU_ASSERT_STRING_EQUAL(s.stored.entries[3].host, voter_on('d').host);
}

static void undoing_an_addition_is_answered_by_its_result(void)
{
	unsigned too_late;

	for (too_late = 0; too_late < 2; too_late++) {
		prepare("abcd", 'b');
		s.members.entries[3].state = MEMBERS_JOINING;
		begin(2);
		run(1000);
		step((struct cluster_event){.type = CLUSTER_REMOVE, .node = 3});
		CU_ASSERT(s.answers == 0);
		if (too_late)
			log_version(0, 3, MEMBERS_VOTER, true);
		run(200);
		CU_ASSERT(s.answers == 1 && s.change_ok == !too_late);
		CU_ASSERT(s.stored.entries[3].state == (too_late ? MEMBERS_VOTER : MEMBERS_REMOVED));
	}
}

static void an_addition_is_answered_when_our_supervisor_has_heard_the_node(void)
{
	struct members_entry entry = voter_on('d');
	unsigned stays_silent;

	for (stays_silent = 0; stays_silent < 2; stays_silent++) {
		serve("abc", 'b');
		s.nodes[3].silent = true;
		step((struct cluster_event){.type = CLUSTER_ADD, .node = 3, .u.add = entry});
		run(200);
		log_version(0, 3, MEMBERS_VOTER, true);
		run(1000);
		CU_ASSERT(s.answers == 0);
		s.nodes[3].silent = stays_silent;
		run(stays_silent ? 4000 : 200);
		CU_ASSERT(s.answers == 1 && s.change_ok);
	}
}

/* ---- floors */

static void a_node_waits_for_a_witness_though_its_neighbour_runs(void)
{
	prepare("abbcc", 'b');
	begin(2);
	run(5000);
	CU_ASSERT(s.nodes[2].spawns == 0);
	witness(0, 2, (struct floor){TERM, 8, 0, 0});
	run(100);
	witness(3, 2, (struct floor){TERM, 9, 0, 0}); /* a further one is waited for, however late the first came */
	CU_ASSERT(s.nodes[2].spawns == 1 && s.nodes[2].floor.promised_term == TERM && s.nodes[2].floor.lsn == 9);
}

static void the_floor_holds_where_our_file_knows_the_others_only_as_learners(void)
{
	prepare("ab", 'a');
	s.members.entries[1].state = MEMBERS_LEARNING;
	begin(0);
	witness(1, 0, (struct floor){TERM + 1, 20, 0, 0});
	CU_ASSERT(s.nodes[0].spawns == 1 && s.nodes[0].floor.promised_term == TERM + 1);
}

static void a_floor_has_only_what_is_durable_and_committed(void)
{
	serve("abc", 'a');
	s.nodes[1].status.durable_lsn = s.nodes[2].status.committed_lsn = 20;
	s.nodes[1].status.committed_lsn = s.nodes[2].status.durable_lsn = 15;
	run(200);
	CU_ASSERT(cluster_floors(s.c)[1].lsn == 15 && cluster_floors(s.c)[2].lsn == 15);
}

static void a_new_host_is_not_enough_of_a_witness(void)
{
	prepare("abcd", 'b');
	s.members.entries[3].state = MEMBERS_LEARNING;
	begin(0);
	s.nodes[0].silent = s.nodes[2].silent = true;
	witness(3, 1, (struct floor){0, 0, 0, 0});
	run(5000);
	CU_ASSERT(s.nodes[1].spawns == 0);
	witness(0, 1, (struct floor){TERM, 9, 0, 0});
	run(500);
	CU_ASSERT(s.nodes[1].spawns == 1 && s.nodes[1].floor.lsn == 9);
}

UNIT_TEST(a_host_that_was_added_meanwhile_can_be_the_witness)
{
	struct members newer;

	prepare("ab", 'b');
	begin(0);
	s.nodes[0].silent = s.nodes[2].silent = true;
	newer = s.members;
	newer.version += 3;
	newer.entries[2] = voter_on('c');
	step((struct cluster_event){.type = CLUSTER_AGREED, .u.agreed = &newer});
	run(5000);
	CU_ASSERT(s.nodes[1].spawns == 0 && members_equal(&s.stored, &newer));
	witness(2, 1, (struct floor){TERM, 9, 0, 0});
	run(500);
	CU_ASSERT(s.nodes[1].spawns == 1 && s.nodes[1].floor.lsn == 9);
}

UNIT_TEST(a_running_host_learns_of_its_removal_though_all_nodes_that_it_knows_are_gone)
{
	struct members newer;

	serve("ab", 'b');
	s.nodes[0].silent = s.nodes[2].silent = true;
	run(5000);
	newer = s.members;
	newer.version += 7;
	newer.entries[0].state = newer.entries[1].state = MEMBERS_REMOVED;
	newer.entries[2] = voter_on('c');
	step((struct cluster_event){.type = CLUSTER_AGREED, .u.agreed = &newer});
	run(500);
	CU_ASSERT(members_equal(&s.stored, &newer));
}

UNIT_TEST(only_the_masters_supervisor_keeps_a_ticket_for_one_addition_and_one_term)
{
	struct gather_ticket kept = {0};

	serve("abc", 'b');
	gather_keep_ticket(&kept, s.c, 1);
	UNIT_EQ(gather_get_ticket(&kept, s.c), 0);
	serve("abc", 'a');
	gather_keep_ticket(&kept, s.c, 2);
	s.nodes[3].silent = true;
	step((struct cluster_event){.type = CLUSTER_ADD, .node = 3, .u.add = voter_on('d')});
	run(200);
	gather_keep_ticket(&kept, s.c, 3);
	UNIT_EQ(gather_get_ticket(&kept, s.c), 2);
	CU_ASSERT(gather_answer(s.c, voter_on('d').host, s.now_ms).is_learner);
	make_master(0, TERM + 1);
	run(GATHER_WELCOME_MS);
	CU_ASSERT(master() == 0 && gather_get_ticket(&kept, s.c) == 0);
	CU_ASSERT(!gather_answer(s.c, voter_on('d').host, s.now_ms).is_learner);
}

static void a_node_that_has_forgotten_is_not_started_again(void)
{
	serve("abc", 'b');
	end_process(1, EXIT_CODE_FORGOT);
	run(2 * CLUSTER_BACKOFF_MAX_MS);
	CU_ASSERT(s.nodes[1].spawns == 0 && master() == 0);
}

/* ---- seats */

/* The log of node n shows that a node on host d has inherited the seat. */
static void log_heir(unsigned n, unsigned seat, bool committed)
{
	s.nodes[n].status.log_members.entries[seat] = voter_on('d');
	s.nodes[n].status.log_members.entries[seat].generation = 1;
	log_version(n, seat, MEMBERS_VOTER, committed);
}

UNIT_TEST(a_supervisor_does_not_promote_a_log_that_has_removed_its_node)
{
	serve("abc", 'c');
	end_leases();
	while (s.set_terms == 0)
		run(1);
	log_version(0, 2, MEMBERS_REMOVED, false);
	log_version(1, 2, MEMBERS_REMOVED, false);
	run(5000);
	CU_ASSERT(master() == CLUSTER_NOBODY && s.nodes[0].status.role == WIRE_ROLE_REPLICA);
	UNIT_EQ(s.nodes[1].status.promised_term, TERM + 2); /* it has not tried again */
}

UNIT_TEST(a_supervisor_does_not_promote_a_log_that_ends_in_the_term_of_its_election)
{
	serve("abc", 'b');
	s.nodes[0].silent = true;
	end_leases();
	while (s.set_terms == 0)
		run(1);
	s.nodes[1].status.last.term = s.nodes[2].status.last.term = TERM + 1;
	run(400);
	UNIT_EQ(master(), CLUSTER_NOBODY);
	run(5000);
	CU_ASSERT(master() != CLUSTER_NOBODY && s.nodes[1].status.promised_term == TERM + 1 + 32);
}

UNIT_TEST(the_promise_of_an_heir_does_not_count_for_the_former_node)
{
	serve("abc", 'b');
	log_heir(0, 2, true);
	s.nodes[2].status.last.lsn = 1;
	run(200);
	UNIT_EQ(cluster_number(s.c, 2), 34);
	end_leases();
	while (s.set_terms == 0)
		run(1);
	s.nodes[0].silent = true; /* the log of node2 still has node3 in that seat */
	run(5000);
	CU_ASSERT(master() == CLUSTER_NOBODY && s.nodes[1].status.role == WIRE_ROLE_REPLICA);
}

UNIT_TEST(a_node_that_missed_its_removal_makes_way_for_the_master_in_its_seat)
{
	serve("abc", 'a');
	log_heir(1, 0, false);
	end_leases();
	s.nodes[0].status.role = WIRE_ROLE_REPLICA;
	s.nodes[1].status.lease_left_ms = s.nodes[2].status.lease_left_ms = LEASE_MS;
	s.nodes[1].status.promised_term = s.nodes[2].status.promised_term = TERM + 32;
	run(500);
	CU_ASSERT(s.nodes[0].signal == SIGKILL && cluster_number(s.c, 0) == 1 && s.stored.version == VERSION);
	end_process(0, -1);
	s.nodes[0].silent = false;
	s.nodes[0].status.members = s.nodes[0].status.log_members = s.nodes[1].status.log_members;
	make_master(0, TERM + 32);
	run(2000);
	CU_ASSERT(master() == 0 && cluster_number(s.c, 0) == 32 && s.stored.entries[0].generation == 1);
	CU_ASSERT(s.nodes[0].spawns == 0 && s.set_terms == 0);
}

UNIT_TEST(a_floor_holds_only_for_its_own_number)
{
	prepare("abc", 'b');
	s.members.entries[1].generation = 1;
	begin(0);
	witness(0, 1, (struct floor){TERM, 9, 0, 0});
	run(500);
	CU_ASSERT(s.nodes[1].spawns == 1 && s.nodes[1].floor.lsn == 0 && s.nodes[1].floor.promised_term == 0);

	prepare("abc", 'b');
	begin(0);
	witness(0, 1, (struct floor){TERM, 9, 0, 1}); /* node2 was removed, and nobody knows its floor any more */
	run(5000);
	UNIT_EQ(s.nodes[1].spawns, 0);
}

/* ---- founding, and removed hosts */

static void the_vote_of_the_last_awaited_host_ends_the_founding(void)
{
	unsigned awaited;

	for (awaited = 3; awaited <= 4; awaited++) {
		prepare("abc", 'a');
		s.members.entries[2].state = MEMBERS_JOINING;
		s.members.awaited = (uint8_t)awaited;
		begin(1);
		run(1000);
		UNIT_EQ(s.stored.entries[2].state, MEMBERS_VOTER);
		UNIT_EQ(s.stored.awaited, awaited == 3 ? 0 : awaited);
	}
}

static void a_name_is_free_when_its_node_has_been_silent_for_a_while(void)
{
	struct gather_state state;

	serve("abc", 'a');
	s.nodes[2].silent = true;
	run(GATHER_SILENT_MS / 2);
	state = gather_answer(s.c, voter_on('c').host, s.now_ms);
	CU_ASSERT(state.kind == GATHER_MEMBER && state.serves && state.old_node == 3 && state.name_answers);
	run(GATHER_SILENT_MS);
	CU_ASSERT(!gather_answer(s.c, voter_on('c').host, s.now_ms).name_answers);
	UNIT_EQ(gather_answer(s.c, voter_on('d').host, s.now_ms).old_node, 0);
}

static void a_name_stays_used_between_the_heartbeats_of_an_idle_cluster(void)
{
	prepare("abc", 'b');
	s.options.interval_ms = GATHER_SILENT_MS / 5;
	begin(2);
	run(8000);
	CU_ASSERT(cluster_is_idle(s.c, s.now_ms));
	for (unsigned ms = 0; ms < 2 * GATHER_SILENT_MS; ms++) {
		run(1);
		CU_ASSERT_FATAL(gather_answer(s.c, voter_on('c').host, s.now_ms).name_answers);
	}
	s.nodes[2].silent = true;
	run(4 * GATHER_SILENT_MS);
	CU_ASSERT(!gather_answer(s.c, voter_on('c').host, s.now_ms).name_answers);
}

/* Returns whether host c stops to join anew, if it hears of its removal so long after its start. */
static bool rejoins_after(uint64_t ms, bool has_peers)
{
	struct cluster_view view;

	prepare("abc", 'c');
	s.options.has_peers = has_peers;
	begin(0);
	run(ms);
	log_version(0, 2, MEMBERS_REMOVED, true);
	run(1000);
	view = cluster_view(s.c);
	return view.rejoins && view.stopping;
}

static void only_a_host_that_was_removed_before_its_start_joins_anew(void)
{
	CU_ASSERT(rejoins_after(0, true));
	CU_ASSERT(!rejoins_after(1000, true));
	CU_ASSERT(!rejoins_after(0, false));
}

static void a_new_node_under_our_name_is_ours_only_after_an_invitation(void)
{
	struct members_entry *added = &s.nodes[0].status.log_members.entries[3];
	unsigned invited;

	for (invited = 0; invited <= 1; invited++) {
		prepare("abc", 'c');
		strcpy(s.options.host, "c.example.org");
		strcpy(s.members.entries[2].host, s.options.host);
		begin(4);
		witness(0, 2, (struct floor){0});
		run(1000);
		if (invited)
			step((struct cluster_event){.type = CLUSTER_INVITED});
		log_version(0, 2, MEMBERS_REMOVED, true);
		*added = s.members.entries[2];
		log_version(0, 3, MEMBERS_LEARNING, true);
		run(1000);
		UNIT_EQ(s.nodes[3].spawns, invited);
		UNIT_EQ(s.stored.version > VERSION, invited);
	}
}

#define TEST(name)                                                                                                     \
	{                                                                                                              \
#name, name                                                                                            \
	}

/* ---- where the master runs */

static const struct placement_survey prefers_c = {.list_hash = 1, .listed = 4, .agreeing = 7, .is_used = true};

static void run_with(const struct placement_survey *survey, unsigned seconds)
{
	for (unsigned i = 0; i < 4 * seconds; i++) {
		step((struct cluster_event){.type = CLUSTER_SURVEY, .u.survey = survey});
		run(250);
	}
}

static void expect_move_after(unsigned seconds)
{
	run_with(&prefers_c, seconds - 1);
	UNIT_EQ(master(), 0);
	run_with(&prefers_c, 2);
	UNIT_EQ(master(), 2);
}

static void a_preferred_voter_must_be_fit_for_30_s_without_a_break(void)
{
	serve("abc", 'a');
	run_with(&prefers_c, 25);
	s.nodes[2].status.low_space = true;
	run_with(&prefers_c, 1);
	s.nodes[2].status.low_space = false;
	run_with(&prefers_c, 25);
	s.nodes[2].status.pid++;
	run_with(&prefers_c, 25);
	s.nodes[2].silent = true;
	run_with(&prefers_c, 2);
	s.nodes[2].silent = false;
	expect_move_after(30);
}

static void a_failed_move_doubles_the_wait(void)
{
	serve("abc", 'a');
	s.nodes[2].status.last.lsn++; /* so it never reaches the master's position */
	run_with(&prefers_c, 30 + CLUSTER_SWITCHOVER_MS / 1000 + 1);
	s.nodes[2].status.last.lsn--;
	expect_move_after(59);
}

static void a_preferred_master_that_lasts_resets_the_wait(void)
{
	const struct placement_survey prefers_a = {.listed = 1, .agreeing = 7, .is_used = true};
	const struct placement_record record = {.backoff = {.version = 2, .doublings = 2}};

	serve("abc", 'a');
	step((struct cluster_event){.type = CLUSTER_PLACEMENT, .u.placement = &record});
	run_with(&prefers_a, 295);
	UNIT_EQ(cluster_placement_view(s.c, s.now_ms).wait_ms, 120000);
	run_with(&prefers_a, 5);
	UNIT_EQ(cluster_placement_view(s.c, s.now_ms).wait_ms, 30000);
}

static void switch_over_with(const struct placement_survey *survey)
{
	prepare("abcd", 'd');
	s.members.entries[3].state = MEMBERS_READONLY;
	begin(8);
	run_with(survey, 1);
	step((struct cluster_event){.type = CLUSTER_SWITCHOVER, .node = CLUSTER_NOBODY});
	run(500);
}

static void a_switchover_goes_to_the_voter_nearest_to_the_master(void)
{
	const struct placement_survey survey = {.trips_ms = {{0, 40, 1}}};

	switch_over_with(&survey);
	UNIT_EQ(master(), 2);
}

static void a_switchover_avoids_a_preferred_voter_with_a_closed_port(void)
{
	struct placement_survey survey = prefers_c;

	survey.broken_links[0] = survey.broken_links[1] = 1;
	survey.broken_links[2] = 2;
	switch_over_with(&survey);
	UNIT_EQ(master(), 1);
}

static const struct unit_test tests[] = {
    TEST(a_silent_master_is_replaced_only_after_its_lease),
    TEST(an_idle_cluster_asks_other_hosts_rarely),
    TEST(a_node_of_an_idle_cluster_is_only_presumed_to_run_until_it_answers),
    TEST(a_write_after_idleness_raises_the_floors_within_a_heartbeat),
    TEST(an_idle_cluster_fails_over_as_fast_as_a_busy_one),
    TEST(an_idle_cluster_with_rare_heartbeats_fails_over_within_one),
    TEST(each_host_takes_its_own_terms),
    TEST(a_minority_does_not_elect_and_says_why),
    TEST(the_end_of_our_master_releases_the_replicas),
    TEST(a_master_that_another_host_elected_is_followed),
    TEST(a_master_without_answers_is_succeeded_on_another_host),
    TEST(a_stranded_voter_has_the_master_elected_anew),
    TEST(an_election_counts_by_the_candidates_log),
    TEST(a_master_that_knows_no_hosts_is_not_replaced_from_another_host),
    TEST(no_promise_is_asked_before_the_coordinator_grants_the_term),
    TEST(a_switchover_works_from_a_third_host),
    TEST(a_switchover_ends_when_the_new_master_has_its_lease),
    TEST(a_switchover_waits_for_a_target_that_promises_late),
    TEST(a_switchover_starts_from_a_master_that_another_host_has_just_elected),
    TEST(stop_waits_for_a_replica_to_hand_over_to),
    TEST(an_outdated_host_refuses_a_switchover_and_stops),
    TEST(a_host_that_turns_out_outdated_in_its_handover_stops),
    TEST(the_time_to_store_a_term_does_not_count_against_its_election),
    TEST(the_time_to_claim_a_term_does_not_count_against_its_election),
    TEST(a_late_claim_does_not_depose_the_master_that_another_host_has_elected),
    TEST(a_switchover_passes_a_term_that_was_claimed_and_never_used),
    TEST(the_drain_of_another_supervisor_is_left_alone),
    TEST(stop_hands_over_to_another_host_and_ends_only_our_nodes),
    TEST(a_draining_host_hands_over_and_keeps_its_nodes),
    TEST(hosts_that_all_drain_stop_without_a_handover),
    TEST(only_a_committed_version_is_stored_and_ends_a_node),
    TEST(a_new_node_starts_when_its_host_has_stored_it),
    TEST(of_two_additions_with_one_number_the_second_fails),
    TEST(undoing_an_addition_is_answered_by_its_result),
    TEST(an_addition_is_answered_when_our_supervisor_has_heard_the_node),
    TEST(a_node_waits_for_a_witness_though_its_neighbour_runs),
    TEST(the_floor_holds_where_our_file_knows_the_others_only_as_learners),
    TEST(a_floor_has_only_what_is_durable_and_committed),
    TEST(a_new_host_is_not_enough_of_a_witness),
    TEST(a_node_that_has_forgotten_is_not_started_again),
    TEST(the_vote_of_the_last_awaited_host_ends_the_founding),
    TEST(a_name_is_free_when_its_node_has_been_silent_for_a_while),
    TEST(a_name_stays_used_between_the_heartbeats_of_an_idle_cluster),
    TEST(only_a_host_that_was_removed_before_its_start_joins_anew),
    TEST(a_new_node_under_our_name_is_ours_only_after_an_invitation),
    TEST(a_preferred_voter_must_be_fit_for_30_s_without_a_break),
    TEST(a_failed_move_doubles_the_wait),
    TEST(a_preferred_master_that_lasts_resets_the_wait),
    TEST(a_switchover_goes_to_the_voter_nearest_to_the_master),
    TEST(a_switchover_avoids_a_preferred_voter_with_a_closed_port),
    {NULL, NULL},
};

int main(void)
{
	int code = unit_run("cluster_hosts", tests);

	cluster_free(s.c);
	return code;
}
