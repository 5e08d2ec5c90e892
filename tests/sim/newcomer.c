/*
 * newcomer.c - a supervisor with --peers that has no node yet: supervisor/join/roll_call.c and the admission of a
 * host, re-created around the real supervisor/cluster/gather.
 *
 * A host answers at once, and its answer may then take long: that is the oldest that an answer can be.
 */
#include "tests/sim/world.h"

#include <stdlib.h>
#include <string.h>

#define ROLL_CALL_US MS(100)

static enum gather_kind own_kind(const struct sim_supervisor *s)
{
	return s->files.checker == NULL ? GATHER_EMPTY : GATHER_FORMER;
}

static uint64_t ticket_of(const struct sim_supervisor *s)
{
	return (uint64_t)s->process << 32 | s->removals << 8 | s->host->index;
}

void newcomer_start(struct sim_supervisor *s)
{
	const struct world *w = s->world;

	super_retire(&s->world->nodes[s->host->index]);
	memset(&s->files.members, 0, sizeof(s->files.members));
	s->list_length = w->checker->serves ? w->peers.name_count : w->peers.count;
	trace(s->world, "supervisor%u starts without a node, as %s", s->host->index + 1, s->host->address);
	s->gathers = true;
	s->process++;
	s->paused_us = 0;
	s->started_us = s->world->now_us;
	memset(s->states, 0, sizeof(s->states));
	s->states[s->host->name].kind = own_kind(s);
	supervisor_later(s, EV_ROLL_CALL, 0, MS(1), 0, 0);
}

/* Sends ev, with a copy of body, to the present process of to's supervisor. */
static void post(const struct host *from, struct host *to, struct event ev, const void *body, size_t len)
{
	struct world *w = to->world;

	ev.at_us = network_arrival_us(w, 0, true);
	ev.host = to->index;
	ev.sender = from->index;
	ev.process = to->supervisor.process;
	ev.bytes = len > 0 ? malloc(len) : NULL;
	if (ev.bytes != NULL)
		memcpy(ev.bytes, body, len);
	if (len > 0 && ev.bytes == NULL)
		violated(w, "the simulator is out of memory");
	else
		event_add(w, ev);
}

char newcomer_cluster_id(const struct sim_supervisor *s)
{
	return (char)(1 + (s->files.checker - s->world->checkers));
}

static void ask(struct sim_supervisor *s, uint32_t name)
{
	struct host *h = book_call(s->host, name);
	struct gather_state state = {.kind = GATHER_OTHER_LIST};

	if (h == NULL)
		return;
	book_learn(s->host, h);
	if (h->supervisor.alive)
		state = gather_answer(h->supervisor.cluster, s->host->address, host_now_ms(h));
	else if (h->supervisor.list_length == s->list_length)
		state.kind = own_kind(&h->supervisor);
	state.cluster[0] = h->supervisor.alive ? newcomer_cluster_id(&h->supervisor) : 0;
	state.asked_ms = host_now_ms(s->host);
	post(h, s->host, (struct event){.kind = EV_STATE, .a = name}, &state, sizeof(state));
}

static void become_member(struct sim_supervisor *s, struct checker *checker, const struct members *members)
{
	if (s->files.checker == NULL)
		s->host->empty_us = s->world->now_us;
	s->files.checker = checker;
	s->files.members = *members;
	s->gathers = false;
	super_start(s);
}

static void found(struct sim_supervisor *s)
{
	struct world *w = s->world;
	struct members members;

	trace(w, "host%u founds a cluster", s->host->index + 1);
	check_founding(s);
	if (w->cluster_count == SIM_CLUSTERS_MAX)
		violated(w, "more than %u clusters were founded", SIM_CLUSTERS_MAX);
	if (w->failed)
		return;
	w->totals.foundings++;
	super_first_members(w, &members);
	gather_found(&members, w->peers.count);
	become_member(s, check_new_cluster(w), &members);
}

/* Through the endpoint of that host, whose node forwards it to the master. */
static void request_change(struct sim_supervisor *s, uint32_t via, enum change what, uint64_t detail)
{
	struct host *h = book_call(s->host, via);
	const struct node *n = h != NULL ? &s->world->nodes[h->index] : NULL;

	if (n == NULL || !n->up)
		return;
	if (n->replica.running && n->replica.master != NOBODY && network_joins(h, &s->world->hosts[n->replica.master]))
		h = &s->world->hosts[n->replica.master];
	post(s->host, h, (struct event){.kind = EV_CHANGE, .a = what, .b = detail}, NULL, 0);
}

static void call_roll(struct sim_supervisor *s)
{
	struct gather_decision d = gather_decide(s->states, s->list_length, s->host->name, host_now_ms(s->host));

	if (d.action == GATHER_FOUND) {
		found(s);
		return;
	}
	s->removals += d.action == GATHER_REMOVE;
	if (d.action == GATHER_YIELD)
		s->states[s->host->name].yielded_ms += ROLL_CALL_US / MS(1);
	if (d.action == GATHER_REMOVE)
		request_change(s, d.via, CHANGE_REMOVE_NUMBER,
			       (uint64_t)s->states[d.via].cluster[0] << 32 | s->states[d.via].old_node);
	else if (d.action == GATHER_JOIN && !s->states[d.via].changing)
		request_change(s, d.via, CHANGE_JOIN, s->host->name);
	for (uint32_t name = 0; name < s->list_length; name++)
		if (name != s->host->name)
			ask(s, name);
	supervisor_later(s, EV_ROLL_CALL, 0, ROLL_CALL_US, 0, 0);
}

void newcomer_handle(struct sim_supervisor *s, const struct event *ev)
{
	const struct gather_state *state = (const void *)ev->bytes;

	if (ev->kind == EV_ROLL_CALL) {
		call_roll(s);
	} else if (ev->kind == EV_STATE && state->asked_ms >= s->states[ev->a].asked_ms) {
		s->states[ev->a] = *state;
	} else if (ev->kind == EV_WELCOME && ev->b == ticket_of(s)) {
		struct checker *checker = &s->world->checkers[ev->a];

		trace(s->world, "host%u is welcomed by host%u", s->host->index + 1, ev->sender + 1);
		if (s->files.checker != checker) /* its floors are about another cluster's nodes */
			memset(s->files.floors, 0, sizeof(s->files.floors));
		s->files.ever_started = true;
		become_member(s, checker, (const void *)ev->bytes);
	}
}

/* ---- the members' side */

/* admission_is_new() of supervisor/net/admission.c. */
static bool is_new(const struct members *m, const struct host *h)
{
	unsigned n = members_pending(m);

	return members_name_hosts(m) && n != MEMBERS_NOBODY && !members_votes(m->entries[n].state) &&
	       members_on_host(m, h->address) == 1u << n;
}

void newcomer_welcome(const struct sim_supervisor *s, struct host *h)
{
	const struct members *agreed = cluster_agreed_members(s->cluster);
	const struct event ev = {.kind = EV_WELCOME,
				 .a = (uint64_t)(s->files.checker - s->world->checkers),
				 .b = gather_get_ticket(&s->ticket, s->cluster)};
	struct cluster_view view;

	if (!is_new(agreed, h) || !is_new(cluster_members(s->cluster), h))
		return;
	view = cluster_view(s->cluster);
	if (view.master != CLUSTER_NOBODY)
		post(s->host, h, ev, agreed, sizeof(*agreed));
}

/* Most new nodes inherit a seat at once, as they would if all other seats were taken. */
static unsigned choose_number(struct world *w, const struct members *m)
{
	unsigned first = seats_next_number(m), number;

	for (number = first; number < first + MEMBERS_MAX; number++)
		if (m->entries[members_seat(number)].state == MEMBERS_REMOVED && !rng_once_in(&w->rng, 4))
			return number;
	return first;
}

bool newcomer_invite(struct sim_supervisor *s, uint32_t name, struct cluster_event *add)
{
	const struct members *m = cluster_members(s->cluster);
	struct host *h = name != s->host->name ? book_call(s->host, name) : NULL;
	unsigned number;

	if (h == NULL || !h->supervisor.gathers || (members_name_hosts(m) && members_on_host(m, h->address) != 0))
		return false;
	book_learn(s->host, h);
	h->supervisor.states[name].invited = true;
	gather_keep_ticket(&s->ticket, s->cluster, ticket_of(&h->supervisor));
	number = choose_number(s->world, m);
	if (number >= SIM_NUMBERS_MAX) {
		violated(s->world, "the simulator has no room for node%u", number);
		return false;
	}
	add->node = members_seat(number);
	add->u.add = (struct members_entry){MEMBERS_VOTER, seats_generation(number), 1, 1, 1, SIM_ENDPOINT_PORT, ""};
	memcpy(add->u.add.host, h->address, sizeof(add->u.add.host));
	return true;
}
