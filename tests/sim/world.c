/* world.c - see world.h: one schedule from its seed to its end. */
#include "tests/sim/world.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static bool alloc_node(struct node *n)
{
	n->replica.position = calloc(1, sizeof(*n->replica.position));
	n->replica.ack = calloc(1, sizeof(*n->replica.ack));
	return n->replica.position != NULL && n->replica.ack != NULL && disk_init(&n->disk);
}

struct world *world_create(void)
{
	struct world *w = calloc(1, sizeof(*w));
	bool ok = w != NULL;
	uint32_t i;

	if (!ok)
		return NULL;
	event_init(&w->events);
	w->incoming = calloc(1, sizeof(*w->incoming));
	w->outgoing = calloc(1, sizeof(*w->outgoing));
	w->actions = calloc(1, sizeof(*w->actions));
	ok = w->incoming != NULL && w->outgoing != NULL && w->actions != NULL && check_init(w);
	for (i = 0; i < SIM_NODES_MAX; i++)
		ok = alloc_node(&w->nodes[i]) && disk_init(&w->image.disks[i]) && ok;
	if (!ok) {
		world_free(w);
		return NULL;
	}
	return w;
}

void world_free(struct world *w)
{
	uint32_t i;

	if (w == NULL)
		return;
	event_clear(w);
	for (i = 0; i < SIM_HOSTS_MAX; i++)
		host_reset(w, i);
	for (i = 0; i < SIM_NODES_MAX; i++) {
		node_reset(w, i);
		disk_fini(&w->image.disks[i]);
		disk_fini(&w->nodes[i].disk);
		free(w->nodes[i].replica.position);
		free(w->nodes[i].replica.ack);
	}
	check_fini(w);
	free(w->actions);
	free(w->incoming);
	free(w->outgoing);
	free(w);
}

/* ---- events and whom they are for */

/* Puts an event off, in order among those put off to the same time. */
static void put_off(struct world *w, struct event *ev, uint64_t until_us)
{
	ev->at_us = until_us;
	event_add(w, *ev);
	ev->bytes = NULL;
}

static void to_node(struct world *w, struct event *ev)
{
	struct node *n = &w->nodes[ev->node];
	uint64_t free_us = n->paused_us > n->busy_us ? n->paused_us : n->busy_us;

	if (!n->alive || ev->process != n->process)
		return;
	if (free_us > w->now_us) {
		if (ev->kind == EV_PACKET)
			network_keep(w, ev, free_us + rng_below(&w->rng, 300));
		else
			put_off(w, ev, free_us);
		return;
	}
	if (ev->kind == EV_CONTROL && !n->up) { /* nobody listens yet: the dialer tries again */
		put_off(w, ev, w->now_us + rng_between(&w->rng, MS(5), MS(30)));
		return;
	}
	if (ev->kind == EV_PACKET) {
		enum pipe_use use = ev->a < SIM_NODES_MAX * SIM_NODES_MAX ? PIPE_RECORDS : PIPE_ACKS;
		uint32_t from = (uint32_t)(ev->a / SIM_NODES_MAX % SIM_NODES_MAX),
			 to = (uint32_t)(ev->a % SIM_NODES_MAX);
		bool was_full = pipe_of(w, ev->a)->connected && !pipe_may_send(w, use, from, to);

		if (!network_arrives(w, ev))
			return;
		node_handle(n, ev);
		if (was_full)
			node_kick(&w->nodes[from], use, to);
		return;
	}
	node_handle(n, ev);
}

static void to_supervisor(struct world *w, struct event *ev)
{
	struct sim_supervisor *s = &w->hosts[ev->host].supervisor;

	if ((!s->alive && !s->gathers) || ev->process != s->process)
		return;
	if (s->paused_us > w->now_us)
		put_off(w, ev, s->paused_us);
	else if (s->gathers)
		newcomer_handle(s, ev);
	else
		super_handle(s, ev);
}

static void to_world(struct world *w, struct event *ev)
{
	switch (ev->kind) {
	case EV_DIAL:
		if (w->nodes[ev->node].paused_us > w->now_us)
			put_off(w, ev, w->nodes[ev->node].paused_us);
		else
			network_on_dial(w, ev);
		return;
	case EV_DIES:
		if (w->nodes[ev->node].alive && w->nodes[ev->node].process == ev->process)
			node_die(&w->nodes[ev->node], (enum death)ev->a, -1, (int)ev->b);
		return;
	case EV_FAR_CONTROL:
		control_on_far(w, ev);
		return;
	case EV_HOST_UP:
		host_up(&w->hosts[ev->host]);
		return;
	case EV_OPERATOR:
		operator_act(w);
		return;
	case EV_CLIENT:
		if (!w->clients_stop)
			client_begin(w, (uint32_t)ev->a);
		return;
	case EV_CLIENT_REPLY:
		client_on_reply(w, ev);
		return;
	case EV_CLIENT_TIMEOUT:
		client_on_timeout(w, ev);
		return;
	case EV_FAULT:
		if (w->healed_us == 0)
			faults_strike(w, ev->a);
		return;
	case EV_HEAL:
		if (w->healed_us == 0)
			recovery_begin(w);
		return;
	case EV_LOOK:
		recovery_look(w);
		return;
	default:
		violated(w, "an event of kind %d is nobody's", (int)ev->kind);
	}
}

static void handle(struct world *w, struct event *ev)
{
	if (ev->kind <= EV_NODE_UP)
		to_node(w, ev);
	else if (ev->kind >= EV_SUPERVISOR_TICK && ev->kind <= EV_CHANGE)
		to_supervisor(w, ev);
	else
		to_world(w, ev);
}

/* ---- one schedule */

static void draw(struct world *w)
{
	static const unsigned counts[] = {1, 2, 3, 3, 3, 3, 4, 5, 5, 3};
	static const enum durability modes[] = {
	    DURABILITY_QUORUM, DURABILITY_QUORUM, DURABILITY_QUORUM, DURABILITY_QUORUM, DURABILITY_QUORUM,
	    DURABILITY_QUORUM, DURABILITY_QUORUM, DURABILITY_ALL,    DURABILITY_ALL,    DURABILITY_ASYNC};

	w->first_count = w->node_count = counts[rng_below(&w->rng, sizeof(counts) / sizeof(counts[0]))];
	w->durability = modes[rng_below(&w->rng, sizeof(modes) / sizeof(modes[0]))];
	w->client_count = (unsigned)rng_between(&w->rng, 1, SIM_CLIENTS_MAX);
	w->think_max_us = MS(rng_between(&w->rng, 5, 60));
	faults_plan(w);
}

/* Schedules over hosts last longer, as each lease must run out; so their clients take more time, too. */
static void draw_hosts(struct world *w, uint64_t seed)
{
	uint32_t i;

	if (seed >= SIM_PEERS_SEEDS && seed < SIM_TRANSFER_SEEDS && seed % 2 == 1)
		peers_plan(w, seed);
	operator_plan(w);
	w->preferred.is_used = seed >= SIM_PREFERRED_SEEDS;
	host_faults_plan(w);
	if (w->preferred.is_used)
		preferred_plan(w);
	w->think_max_us *= 3 * w->client_count;
	w->trusts_clocks = !rng_once_in(&w->rng, w->peers.succession.stage == SUCCESSION_PLANNED ? 2 : 5);
	w->coordinator.used = rng_once_in(&w->rng, 6);
	for (i = 0; i < w->host_count; i++) {
		w->hosts[i].clock_us = rng_below(&w->rng, MS(100000));
		w->hosts[i].clock_per_mille = 995 + 5 * rng_below(&w->rng, 3);
	}
	trace(w, "%u hosts, layout %s%s%s, faults of hosts %x", w->host_count, w->layout,
	      w->trusts_clocks ? ", trust_clocks" : "", w->coordinator.used ? ", a coordinator" : "", w->faults.host_kinds);
}

static void reset(struct world *w, uint64_t seed, bool tracing)
{
	uint32_t i;

	w->cluster_count = 0;
	w->versions_seen = 0;
	w->checker = NULL;
	check_new_cluster(w);
	for (i = 0; i < SIM_HOSTS_MAX; i++)
		host_reset(w, i);
	for (i = 0; i < SIM_NODES_MAX; i++)
		node_reset(w, i);
	event_clear(w);
	w->now_us = MS(1000);
	w->rng.state = seed;
	w->has_damage = seed >= SIM_DAMAGE_SEEDS && seed < SIM_PREFERRED_SEEDS;
	w->has_transfers = seed >= SIM_TRANSFER_SEEDS && seed < SIM_DAMAGE_SEEDS;
	w->tells_agreed = seed >= SIM_PEERS_SEEDS;
	w->trace = tracing;
	w->failed = w->over = w->clients_stop = false;
	w->why[0] = '\0';
	w->last_operation = w->last_value = 0;
	w->last_pid = 0;
	w->healed_us = 0;
	w->host_count = 1;
	w->trusts_clocks = true;
	w->image.host = w->astray = w->updated = NULL;
	memset(&w->peers, 0, sizeof(w->peers));
	memset(&w->preferred, 0, sizeof(w->preferred));
	memset(&w->coordinator, 0, sizeof(w->coordinator));
	memset(w->clients, 0, sizeof(w->clients));
	memset(w->wall_us, 0, sizeof(w->wall_us));
	network_reset(w);
}

bool world_run(struct world *w, uint64_t seed, bool hosts, bool tracing)
{
	struct event ev;
	uint32_t c;

	reset(w, seed, tracing);
	draw(w);
	if (hosts)
		draw_hosts(w, seed);
	trace(w, "seed %" PRIu64 ": %u nodes, durability %s, %u clients, faults %x", seed, w->node_count,
	      w->durability == DURABILITY_ASYNC ? "async"
	      : w->durability == DURABILITY_ALL ? "all"
						: "quorum",
	      w->client_count, w->faults.kinds);
	if (w->peers.count == 0) {
		super_first_members(w, &w->hosts[0].supervisor.files.members);
		host_up(&w->hosts[0]);
	}
	for (c = 0; c < w->client_count; c++) {
		w->clients[c].favourite = NOBODY;
		world_later(w, EV_CLIENT, 0, MS(10), c, 0);
	}
	if (!hosts || w->peers.twin != NULL || rng_once_in(&w->rng, 4)) /* else when the cluster has grown */
		faults_begin(w);
	while (!w->over && !w->failed && event_take(w, &ev)) {
		w->now_us = ev.at_us;
		w->totals.events++;
		handle(w, &ev);
		free(ev.bytes);
	}
	w->totals.schedules++;
	w->totals.simulated_us += w->now_us - MS(1000);
	return !w->failed;
}
