/*
 * super.c - a supervisor's process: supervisor/daemon/supervisor.c, re-created around the real cluster core.
 *
 * It can die at any instant and be started again: then it has the term file, the roster (written a little after what it
 * says has happened), and what listens on the nodes' control sockets.
 */
#include "tests/sim/world.h"

#include <assert.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/bugs.h"

#define ROSTER_DELAY_US MS(20)
#define ROUND_US        MS(200)

static void enqueue(struct sim_supervisor *s, const struct cluster_event *ev)
{
	assert(s->queue_count < sizeof(s->queue) / sizeof(s->queue[0]));
	s->queue[s->queue_count++] = *ev;
}

static void enqueue_not_started(struct sim_supervisor *s, uint32_t node, const char *why)
{
	struct cluster_event ev = {.type = CLUSTER_NODE_EXITED, .node = node};

	ev.u.exited.code = -1;
	ev.u.exited.why = why;
	enqueue(s, &ev);
}

static void roster_changed(struct sim_supervisor *s)
{
	if (s->roster_due)
		return;
	s->roster_due = true;
	supervisor_later(s, EV_ROSTER, 0, ROSTER_DELAY_US, 0, 0);
}

static void write_roster(struct sim_supervisor *s)
{
	struct cluster_node_view view;
	uint32_t n;

	s->roster_due = false;
	for (n = 0; n < SIM_NODES_MAX; n++) {
		view = cluster_node_view(s->cluster, n, host_now_ms(s->host));
		s->files.roster_restarts[n] = view.restarts;
		s->files.roster_process[n] = s->watched[n];
		s->files.roster_answered[n] = s->answered[n];
	}
}

/* ---- actions */

static struct node *own_node(const struct sim_supervisor *s, unsigned seat)
{
	return &s->world->nodes[s->world->peers.count > 0 ? s->host->index : seat];
}

/* With --peers a host has one node, and a node has one host. False: this one would break that rule. */
static bool place_node(struct sim_supervisor *s, struct node *n, unsigned number)
{
	struct world *w = s->world;

	if (n->number == number)
		return true;
	if (n->alive || n->disk.has_store)
		violated(w, "host%u starts node%u beside node%u", s->host->index + 1, number, n->number);
	for (const struct node *other = w->nodes; other < w->nodes + w->node_count; other++)
		if (other->checker == s->files.checker && other->number == number)
			violated(w, "node%u is started on two hosts", number);
	if (w->failed)
		return false;
	node_assign(n, s->files.checker, number);
	return true;
}

/* A process that the supervisor does not know may have the node's directory: one with a socket is found and killed, one
 * without keeps the new one from opening its files. */
static void do_spawn(struct sim_supervisor *s, const struct cluster_action *a)
{
	struct node *n = own_node(s, a->node);

	assert(s->watched[a->node] == 0);
	if (s->world->peers.count > 0 && !place_node(s, n, a->number))
		return;
	if (n->host != s->host && (n->alive || n->disk.has_store)) {
		violated(s->world, "node%u is started on two hosts", a->node + 1);
		return;
	}
	n->host = s->host;
	if (n->alive && n->up) {
		node_die(n, DEATH_KILLED, -1, SIGKILL);
		enqueue_not_started(s, a->node, "a process that was not ours had its socket and was killed");
		return;
	}
	if (n->alive) {
		s->watched[a->node] = UINT32_MAX; /* the new process, which will not get far */
		supervisor_later(s, EV_EXIT, a->node, rng_between(&s->world->rng, MS(2), MS(8)), 1, UINT32_MAX);
		return;
	}
	node_spawn(n, a->u.spawn.as_master, members_count(cluster_members(s->cluster)));
	n->knows_hosts = members_name_hosts(cluster_members(s->cluster));
	n->floor = a->u.spawn.floor;
	n->members_version =
	    n->knows_hosts ? cluster_agreed_members(s->cluster)->version : 0; /* by its first heartbeat */
	s->watched[a->node] = n->process;
	s->answered[a->node] = false;
	roster_changed(s);
}

static void do_kill(struct sim_supervisor *s, const struct cluster_action *a)
{
	struct world *w = s->world;
	struct node *n = own_node(s, a->node);
	uint64_t delay_us = rng_between(&w->rng, 100, rng_once_in(&w->rng, 10) ? MS(120) : MS(3));
	struct event ev = {.at_us = w->now_us + delay_us,
			   .kind = EV_DIES,
			   .node = n->index,
			   .process = n->process,
			   .a = rng_once_in(&w->rng, 4) ? DEATH_TORN : DEATH_KILLED,
			   .b = (uint64_t)a->u.signal};

	if (a->u.signal == SIGTERM && n->paused_us > w->now_us)
		ev.at_us = n->paused_us + delay_us;
	if (n->alive && s->watched[a->node] == n->process)
		event_add(w, ev);
}

static void do_probe(struct sim_supervisor *s, const struct cluster_action *a)
{
	struct world *w = s->world;
	const struct node *n = own_node(s, a->node);
	bool advancing = n->alive && n->paused_us <= w->now_us && (n->busy_us <= w->now_us || rng_once_in(&w->rng, 2));
	struct cluster_event ev = {.type = CLUSTER_PROGRESS, .node = a->node};

	ev.u.advancing = advancing && !(a->u.probe.starting && n->up);
	if (a->u.probe.compare)
		enqueue(s, &ev);
}

/* Sets the node's files aside. If the node still runs, a supervisor that died has left it behind. That process has lost
 * its files, and the next supervisor kills it. */
void super_retire(struct node *n)
{
	if (n->checker == NULL)
		return;
	check_retired(n);
	trace(n->world, "node%u: its directory is put aside", n->number);
	node_die(n, DEATH_KILLED, -1, SIGKILL);
	if (n->world->peers.count > 0)
		node_assign(n, NULL, 0);
	n->retired |= n->disk.has_store;
	disk_clear(&n->disk);
	memset(&n->replica.incoming_state, 0, sizeof(n->replica.incoming_state));
}

static void do_retire(struct sim_supervisor *s, const struct cluster_action *a)
{
	struct node *n = own_node(s, a->node);

	assert(s->watched[a->node] == 0);
	if (n->host == s->host && n->number == a->number)
		super_retire(n);
}

/* A node whose seat has a later number in the stored members. */
static void retire_former(struct sim_supervisor *s)
{
	struct node *n = own_node(s, 0);

	if (members_number(&s->files.members, n->seat) > n->number)
		super_retire(n);
}

static bool do_persist(struct sim_supervisor *s, const struct cluster_action *a)
{
	struct world *w = s->world;
	const struct cluster_event failed = {.type = CLUSTER_PERSIST_FAILED};

	if (bug_planted(BUG_TERM_NOT_STORED)) {
		s->files.ever_started = true;
		return true;
	}
	if (s->store_fails > 0) {
		s->store_fails--;
		if (rng_once_in(&w->rng, 2)) { /* stored after all */
			s->files.term = a->u.persist.term;
			s->files.members = *a->u.persist.members;
		}
		enqueue(s, &failed);
		return false;
	}
	s->files.ever_started = true;
	s->files.term = a->u.persist.term;
	s->files.failovers = a->u.persist.failovers;
	s->files.members = *a->u.persist.members;
	if (s->host != w->astray)
		check_members_stored(s);
	retire_former(s);
	w->totals.elections++;
	return true;
}

static void do_claim(struct sim_supervisor *s, uint64_t term)
{
	struct world *w = s->world;
	struct coordinator *c = &w->coordinator;
	uint64_t taken_term = c->term >= term ? c->term : 0;
	bool away = c->away_us > w->now_us;

	if (taken_term == 0 && (!away || rng_once_in(&w->rng, 2))) /* only its answer may be lost */
		c->term = term;
	if (!away)
		supervisor_later(s, EV_CLAIMED, 0, MS(2) + network_delay(w), term, taken_term);
}

static void change_done(struct sim_supervisor *s, const struct cluster_action *a)
{
	struct world *w = s->world;

	trace(w, "supervisor%u: change of the members %s: %s", s->host->index + 1, a->u.ok ? "done" : "not done",
	      a->text);
	if (s->changes_asked == 0)
		violated(w, "a change of the members is answered twice: %s", a->text);
	else
		s->changes_asked--;
	w->totals.changes += a->u.ok;
}

static void stopped(struct sim_supervisor *s)
{
	struct cluster_view view;

	view = cluster_view(s->cluster);
	super_die(s);
	if (view.rejoins)
		newcomer_start(s);
	else
		host_up_later(s->host, rng_between(&s->world->rng, MS(1), MS(1000)));
}

static void carry_out(struct sim_supervisor *s)
{
	struct world *w = s->world;
	bool stored = true;
	size_t i;

	for (i = 0; i < w->actions->count && s->alive; i++) {
		const struct cluster_action *a = &w->actions->items[i];

		preferred_on_action(s, a);
		switch (a->type) {
		case CLUSTER_SPAWN:
			if (stored || !a->u.spawn.as_master)
				do_spawn(s, a);
			else
				enqueue_not_started(s, a->node, "its term could not be stored");
			break;
		case CLUSTER_KILL:
			do_kill(s, a);
			break;
		case CLUSTER_SEND:
			if (stored)
				control_send(s, a);
			break;
		case CLUSTER_PROBE:
			do_probe(s, a);
			break;
		case CLUSTER_PERSIST:
			stored = do_persist(s, a);
			break;
		case CLUSTER_CLAIM:
			if (stored)
				do_claim(s, a->u.claim_term);
			break;
		case CLUSTER_LOG:
			trace(w, "supervisor%u: %s", s->host->index + 1, a->text);
			break;
		case CLUSTER_SWITCHOVER_DONE:
			w->totals.switchovers += a->u.ok;
			roster_changed(s);
			break;
		case CLUSTER_CHANGE_DONE:
			change_done(s, a);
			break;
		case CLUSTER_RETIRE:
			if (stored)
				do_retire(s, a);
			break;
		case CLUSTER_NOTE: /* for people; the log lines say the same */
			break;
		case CLUSTER_STOPPED:
			stopped(s);
			break;
		}
	}
}

static void arm_tick(struct sim_supervisor *s)
{
	struct world *w = s->world;
	uint64_t wake_ms = cluster_wake_ms(s->cluster);
	uint64_t at_us = wake_ms == UINT64_MAX ? 0 : host_time_of(s->host, wake_ms);

	if (at_us == 0 || (s->tick_us != 0 && s->tick_us <= at_us && s->tick_us >= w->now_us))
		return; /* a tick that comes too early does no harm */
	s->tick_us = at_us;
	supervisor_later(s, EV_SUPERVISOR_TICK, 0, at_us - w->now_us, at_us, 0);
}

static void step(struct sim_supervisor *s, const struct cluster_event *ev)
{
	cluster_step(s->cluster, ev, host_now_ms(s->host), s->world->actions);
	s->files.placement = *cluster_placement_record(s->cluster);
	carry_out(s);
}

static void feed(struct sim_supervisor *s, const struct cluster_event *ev)
{
	assert(!s->stepping);
	s->stepping = true;
	step(s, ev);
	while (s->queue_count > 0 && s->alive) {
		struct cluster_event next = s->queue[0];

		s->queue_count--;
		memmove(&s->queue[0], &s->queue[1], s->queue_count * sizeof(s->queue[0]));
		step(s, &next);
	}
	s->stepping = false;
	if (s->alive)
		arm_tick(s);
}

void super_feed(struct sim_supervisor *s, const struct cluster_event *ev)
{
	feed(s, ev);
}

/* ---- events */

static void on_node_exit(struct sim_supervisor *s, const struct event *ev)
{
	struct cluster_event exited = {.type = CLUSTER_NODE_EXITED, .node = ev->node};

	if (s->watched[ev->node] == 0)
		return;
	s->watched[ev->node] = 0;
	s->answered[ev->node] = false;
	s->exits++;
	exited.u.exited.code = ev->b == 0 || ev->b == UINT32_MAX ? (int)(int64_t)ev->a : -1;
	exited.u.exited.signal = ev->b == UINT32_MAX ? 0 : (int)ev->b;
	feed(s, &exited);
	roster_changed(s);
}

static void on_answer(struct sim_supervisor *s, const struct event *ev)
{
	struct cluster_event reply = {.type = CLUSTER_REPLY, .node = ev->node};

	if (s->world->nodes[ev->sender].host == s->host && ev->b != s->watched[ev->node])
		return; /* its process is gone */
	if (ev->a == s->seq[ev->node])
		s->seq[ev->node] = 0;
	reply.u.reply.seq = (uint32_t)ev->a;
	reply.u.reply.status = control_status_of(s->world, ev);
	if (reply.u.reply.status == NULL || ev->number != cluster_number(s->cluster, ev->node))
		reply.type = CLUSTER_NO_REPLY;
	feed(s, &reply);
	if (s->alive && reply.type == CLUSTER_REPLY && !s->answered[ev->node] && s->watched[ev->node] != 0) {
		s->answered[ev->node] = true;
		roster_changed(s);
	}
}

/* False: the shell refuses the request. */
static bool read_change(struct sim_supervisor *s, const struct event *ev, struct cluster_event *event)
{
	struct world *w = s->world;

	switch ((enum change)ev->a) {
	case CHANGE_REMOVE_NUMBER:
		*event = (struct cluster_event){.type = CLUSTER_REMOVE, .node = members_seat((unsigned)ev->b)};
		return members_number(cluster_members(s->cluster), event->node) == (uint32_t)ev->b &&
		       (ev->b >> 32 == 0 || (char)(ev->b >> 32) == newcomer_cluster_id(s));
	case CHANGE_REMOVE:
		event->type = CLUSTER_REMOVE;
		return peers_may_remove(s);
	case CHANGE_JOIN:
		return newcomer_invite(s, (uint32_t)ev->b, event);
	case CHANGE_ADD:
	case CHANGE_ADD_READONLY:
		break;
	}
	if (w->peers.count > 0 || &w->hosts[ev->b] == w->astray)
		return false;
	event->u.add =
	    (struct members_entry){ev->a == CHANGE_ADD ? MEMBERS_VOTER : MEMBERS_READONLY, 0, 1, 1, 1, 0, ""};
	if (ev->b != s->host->index) {
		memcpy(event->u.add.host, w->hosts[ev->b].address, sizeof(event->u.add.host));
		event->u.add.endpoint_port = SIM_ENDPOINT_PORT;
	}
	if (w->node_count <= ev->node)
		w->node_count = ev->node + 1;
	return true;
}

static void on_change(struct sim_supervisor *s, const struct event *ev)
{
	struct cluster_event event = {.type = CLUSTER_ADD, .node = ev->node};

	if (s->host == s->world->astray || !read_change(s, ev, &event))
		return;
	trace(s->world, "supervisor%u is asked to %s a node in seat %u%s", s->host->index + 1,
	      event.type == CLUSTER_ADD ? "add" : "remove", event.node + 1,
	      ev->a == CHANGE_ADD_READONLY ? ", not to vote" : "");
	s->changes_asked++;
	feed(s, &event);
}

/* supervisor/net/outdated.c, for a host with the caller's cluster id. */
static void claim(const struct sim_supervisor *caller, struct sim_supervisor *s)
{
	const struct cluster_event event = {.type = CLUSTER_OUTDATED, .u.outdated = "a member has called"};
	uint32_t i;

	if (cluster_agreed_members(caller->cluster)->version <= cluster_members(s->cluster)->version)
		return;
	if (s->host == s->world->updated && s->world->astray == NULL) {
		s->world->astray = s->host;
		for (i = 0; i < SIM_NODES_MAX; i++)
			s->world->nodes[i].forgot |= s->world->nodes[i].host == s->host;
	}
	if (s->host != s->world->astray)
		violated(s->world, "host%u yields to a claim, though it has forgotten nothing", s->host->index + 1);
	s->files.outdated = !bug_planted(BUG_CALL_IGNORED);
	feed(s, &event);
}

static void tell_agreed(const struct sim_supervisor *from, struct sim_supervisor *s)
{
	if (s->world->tells_agreed && from->alive && s->alive)
		feed(s, &(struct cluster_event){.type = CLUSTER_AGREED,
						.u.agreed = cluster_agreed_members(from->cluster)});
}

static void ask_witness(struct sim_supervisor *s, struct host *h)
{
	const struct cluster_event call = {
	    .type = CLUSTER_WITNESS, .node = CLUSTER_NOBODY, .u.floors = cluster_floors(s->cluster)};
	struct cluster_event event = {.type = CLUSTER_WITNESS};
	enum members_state state;
	uint32_t nodes;

	if (!h->supervisor.alive || h->supervisor.paused_us > s->world->now_us || !network_joins(s->host, h))
		return;
	nodes = members_on_host(cluster_members(s->cluster), h->address);
	if (nodes == 0 || !members_name_hosts(cluster_members(s->cluster)))
		return;
	if (!members_name_hosts(cluster_members(h->supervisor.cluster))) {
		claim(s, &h->supervisor);
		return;
	}
	tell_agreed(s, &h->supervisor);
	if (h->supervisor.alive)
		feed(&h->supervisor, &call);
	tell_agreed(&h->supervisor, s);
	preferred_on_report(s, &h->supervisor);
	preferred_on_report(&h->supervisor, s);
	if (!h->supervisor.alive || !s->alive)
		return;
	event.node = (unsigned)__builtin_ctz(nodes);
	state = cluster_members(s->cluster)->entries[event.node].state;
	if (members_votes(state) || state == MEMBERS_READONLY) /* a learner's host is not enough */
		s->witnesses |= 1u << h->index;
	event.u.floors = cluster_floors(h->supervisor.cluster);
	feed(s, &event);
}

static void call_by_name(struct sim_supervisor *s, uint32_t name)
{
	const struct members *members = cluster_members(s->cluster);
	struct host *h;

	if (name == s->host->name || !members_name_hosts(members) ||
	    members_on_host(members, s->world->hosts[name].address) == 0)
		return;
	h = book_call(s->host, name);
	if (h != NULL && h->supervisor.gathers) {
		newcomer_welcome(s, h);
	} else if (h != NULL && h->supervisor.files.checker == s->files.checker) {
		book_learn(s->host, h);
		ask_witness(s, h);
	}
}

static void on_round(struct sim_supervisor *s)
{
	uint32_t h;

	memcpy(s->files.floors, cluster_floors(s->cluster), sizeof(s->files.floors));
	supervisor_later(s, EV_ROUND, 0, ROUND_US, 0, 0);
	for (h = 0; h < s->world->host_count && s->alive; h++)
		if (h < s->world->peers.name_count)
			call_by_name(s, h);
		else if (s->world->peers.count == 0 && h != s->host->index)
			ask_witness(s, &s->world->hosts[h]);
	preferred_on_round(s);
}

void super_handle(struct sim_supervisor *s, struct event *ev)
{
	struct cluster_event event = {.type = CLUSTER_TICK, .node = ev->node};

	switch (ev->kind) {
	case EV_SUPERVISOR_TICK:
		if (ev->a != s->tick_us)
			return;
		s->tick_us = 0;
		feed(s, &event);
		return;
	case EV_EXIT:
		on_node_exit(s, ev);
		return;
	case EV_ANSWER:
		on_answer(s, ev);
		return;
	case EV_DEADLINE:
		if (!control_is_overdue(s, ev))
			return;
		event.type = CLUSTER_NO_REPLY;
		event.u.reply.seq = s->seq[ev->node];
		s->seq[ev->node] = 0;
		feed(s, &event);
		return;
	case EV_ROUND:
		on_round(s);
		return;
	case EV_CLAIMED:
		event.type = CLUSTER_CLAIMED;
		event.u.claimed.term = ev->a;
		event.u.claimed.taken_term = ev->b;
		feed(s, &event);
		return;
	case EV_STOP:
		event.type = CLUSTER_STOP;
		event.u.all_hosts = ev->a != 0;
		feed(s, &event);
		return;
	case EV_ROSTER:
		write_roster(s);
		return;
	case EV_SWITCHOVER:
		event.type = CLUSTER_SWITCHOVER;
		event.node = ev->a == NOBODY ? CLUSTER_NOBODY : (unsigned)ev->a;
		event.u.for_restart = preferred_on_command(s);
		feed(s, &event);
		return;
	case EV_CHANGE:
		on_change(s, ev);
		return;
	default:
		assert(!"an event that is not the supervisor's");
	}
}

void super_exit_seen(struct sim_supervisor *s, uint32_t seat, uint32_t process, int code, int signal)
{
	if (s->alive && s->watched[seat] == process)
		supervisor_later(s, EV_EXIT, seat, rng_between(&s->world->rng, 20, 500), (uint64_t)(int64_t)code,
				 (uint64_t)signal);
}

/* ---- life */

/* What it finds running: by the roster, or by a control socket that somebody listens on. */
static void adopt(struct sim_supervisor *s, struct cluster_event *begin)
{
	uint32_t n;

	for (n = 0; n < SIM_NODES_MAX; n++) {
		const struct node *node = own_node(s, n);
		bool written = s->files.roster_process[n] == node->process;

		begin->u.begin.restarts[n] = s->files.roster_restarts[n];
		if (node->host != s->host || node->seat != n || !node->alive || (!written && !node->up))
			continue;
		s->watched[n] = node->process;
		s->answered[n] = written && s->files.roster_answered[n];
		begin->u.begin.adopted |= 1u << n;
		begin->u.begin.answered |= s->answered[n] ? 1u << n : 0;
	}
}

void super_first_members(struct world *w, struct members *out)
{
	uint32_t n;

	memset(out, 0, sizeof(*out));
	for (n = 0; n < w->first_count; n++)
		out->entries[n] = (struct members_entry){MEMBERS_VOTER, 0, 1, 1, 1, 0, ""};
}

static enum db_err create_core(struct sim_supervisor *s, struct errmsg *em)
{
	const struct world *w = s->world;
	struct cluster_options o = {.node_count = w->first_count,
				    .ack_nodes = config_acks_of(w->durability, w->first_count),
				    .all = w->durability == DURABILITY_ALL,
				    .async = w->durability == DURABILITY_ASYNC,
				    .members = &s->files.members,
				    .interval_ms = 100,
				    .misses = 3,
				    .term = s->files.term,
				    .failovers = s->files.failovers,
				    .placement = s->files.placement,
				    .endpoint_port = SIM_ENDPOINT_PORT,
				    .lease_ms = CONFIG_LEASE_MS,
				    .has_peers = w->peers.count > 0,
				    .claims = w->coordinator.used};

	memcpy(o.host, s->host->address, sizeof(o.host));
	memcpy(o.floors, s->files.floors, sizeof(o.floors));
	return cluster_create(&s->cluster, &o, em);
}

void super_start(struct sim_supervisor *s)
{
	struct world *w = s->world;
	struct cluster_event begin = {.type = CLUSTER_BEGIN, .node = CLUSTER_NOBODY};
	struct errmsg em = {0};

	if (create_core(s, &em) != DB_OK) {
		violated(w, "the supervisor's core cannot be created: %s", em.text);
		return;
	}
	s->alive = true;
	s->process++;
	s->paused_us = s->tick_us = s->ticket.value = 0;
	s->stepping = s->roster_due = false;
	s->queue_count = s->changes_asked = s->witnesses = s->exits = 0;
	s->was_joining = false;
	memset(s->watched, 0, sizeof(s->watched));
	memset(s->timer_us, 0, sizeof(s->timer_us));
	memset(s->seq, 0, sizeof(s->seq));
	retire_former(s);
	adopt(s, &begin);
	begin.u.begin.first_start = s->files.term == 0 && begin.u.begin.adopted == 0 && !s->files.ever_started;
	begin.u.begin.outdated = s->files.outdated ? "a member has called before" : NULL;
	trace(w, "supervisor%u starts, adopts %x", s->host->index + 1, begin.u.begin.adopted);
	feed(s, &begin);
	write_roster(s);
	if (w->host_count > 1)
		supervisor_later(s, EV_ROUND, 0, MS(1), 0, 0);
}

void super_die(struct sim_supervisor *s)
{
	if (!s->alive && !s->gathers)
		return;
	trace(s->world, "supervisor%u is gone", s->host->index + 1);
	s->alive = s->gathers = false;
	s->process++;
	cluster_free(s->cluster);
	s->cluster = NULL;
}

void super_reset(struct host *h)
{
	struct sim_supervisor *s = &h->supervisor;

	cluster_free(s->cluster);
	memset(s, 0, sizeof(*s));
	s->world = h->world;
	s->host = h;
	s->files.checker = h->world->checker;
}
