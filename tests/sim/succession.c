/*
 * succession.c - steers a schedule with --peers to the rare states in which a seat's heir meets its former node.
 *
 * A node is removed, and a spare host inherits its seat. Meanwhile either
 *   - the former node's supervisor sleeps, from the middle or the end of its election until the heir's supervisor has
 *     promoted a node, perhaps in the same term; or
 *   - another node gets no records, and is then left alone with the heir, which has none yet either.
 */
#include "tests/sim/world.h"

#include <signal.h>

#define SLEEP_US MS(60) /* until the next look */
#define LIMIT_US MS(8000)

static void isolate(struct host *h, uint64_t us)
{
	host_faults_cut(h->world, 1u << h->index, ~(1u << h->index), h->world->now_us + us);
}

static void starve(const struct host *h)
{
	struct world *w = h->world;

	trace(w, "the node of host%u is cut off from the other nodes", h->index + 1);
	for (uint32_t i = 0; i < SIM_NODES_MAX; i++)
		w->network.blocked_us[i][h->index] = w->now_us + LIMIT_US;
}

/* With trust_clocks, no clock may stop. */
static void keep_asleep(struct host *h)
{
	host_pause(h, SLEEP_US, !h->world->trusts_clocks);
	isolate(h, SLEEP_US);
}

static void begin(struct world *w, struct succession *s)
{
	struct node *master = faults_some_master(w);

	s->end_us = w->now_us + LIMIT_US;
	s->former = master->host;
	s->heir = &w->hosts[w->peers.count];
	if (rng_once_in(&w->rng, 2)) {
		s->stage = SUCCESSION_FORMER_ELECTS;
		node_die(master, DEATH_KILLED, -1, SIGKILL);
		return;
	}
	s->stage = SUCCESSION_GROWS;
	s->laggard = &w->hosts[(master->index + 1) % w->peers.count];
	starve(s->laggard);
	host_arrive(s->heir + 1);
}

static void remove_former(struct world *w, struct succession *s)
{
	const struct node *n = &w->nodes[s->former->index];
	struct sim_supervisor *asked = &faults_any_host(w)->supervisor;

	w->peers.has_removals = true;
	if (members_present(node_state_in(n, check_committed_members(w)))) {
		supervisor_later(asked, EV_CHANGE, 0, 0, CHANGE_REMOVE_NUMBER, n->number);
		return;
	}
	s->stage = SUCCESSION_INHERITS;
	host_arrive(s->heir);
}

static void meet_heir(struct world *w, struct succession *s)
{
	const struct node *heir = &w->nodes[s->heir->index];
	uint32_t pair;

	if (s->laggard == NULL) {
		if (node_state_in(heir, check_committed_members(w)) == MEMBERS_VOTER)
			supervisor_later(&s->heir->supervisor, EV_SWITCHOVER, 0, 0, NOBODY, 0);
		return;
	}
	starve(s->heir);
	if (!heir->up)
		return;
	pair = 1u << s->heir->index | 1u << s->laggard->index;
	host_faults_cut(w, pair, ~pair, w->now_us + rng_between(&w->rng, MS(500), MS(2000)));
	s->stage = SUCCESSION_NONE;
}

bool succession_look(struct world *w)
{
	struct succession *s = &w->peers.succession;

	if (w->healed_us != 0 || (s->end_us != 0 && w->now_us > s->end_us))
		s->stage = SUCCESSION_NONE;
	if (s->stage == SUCCESSION_PLANNED)
		begin(w, s);
	else if (s->stage == SUCCESSION_GROWS && members_voters(check_committed_members(w)) > w->peers.count)
		s->stage = SUCCESSION_REMOVES;
	else if (s->stage == SUCCESSION_REMOVES)
		remove_former(w, s);
	else if (s->stage == SUCCESSION_INHERITS)
		meet_heir(w, s);
	if (s->stage >= SUCCESSION_REMOVES && s->laggard == NULL)
		keep_asleep(s->former);
	return s->stage != SUCCESSION_NONE;
}

void succession_on_request(struct host *h, enum wire_type type)
{
	struct world *w = h->world;
	struct succession *s = &w->peers.succession;

	if (s->stage == SUCCESSION_FORMER_ELECTS && h == s->former &&
	    (type == WIRE_SET_TERM ? !s->finishes : type == WIRE_HEARTBEAT && faults_some_master(w)->master.ready)) {
		s->stage = SUCCESSION_REMOVES;
		keep_asleep(h);
	} else if (s->stage == SUCCESSION_INHERITS && h == s->heir && type == WIRE_PROMOTE) {
		s->stage = SUCCESSION_NONE;
		isolate(h, rng_between(&w->rng, MS(50), MS(1000)));
	}
}
