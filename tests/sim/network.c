/*
 * network.c - links between nodes: PUSH sockets on TCP connections.
 *
 * Within a connection messages arrive in order and none is missing; what is under way when it breaks is lost, or (some
 * of it, for a while) still read by the other side, even after the first messages of the next connection:
 * common/wire/link.h says so. Between links there is no order at all. What a partition stops is not lost but late, as
 * TCP has it, unless the connection breaks too; no connection is made while either direction is blocked.
 */
#include "tests/sim/world.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define WINDOW    16u /* messages that a connection takes before the sender has to wait */
#define RESEND_US MS(400)

void network_reset(struct world *w)
{
	memset(&w->network, 0, sizeof(w->network));
	w->network.delay_min_us = 20;
	w->network.delay_max_us = 120;
	w->network.delay_tail_us = 120;
}

/* Most messages are quick, one in sixteen is as slow as this schedule's network gets. */
uint64_t network_delay(struct world *w)
{
	struct network *net = &w->network;
	uint64_t max_us = rng_once_in(&w->rng, 16) ? net->delay_tail_us : net->delay_max_us;

	return rng_between(&w->rng, net->delay_min_us, max_us);
}

uint64_t network_arrival_us(struct world *w, uint64_t blocked_us, bool between_hosts)
{
	if (blocked_us > w->now_us)
		return rng_once_in(&w->rng, 2) ? blocked_us : NEVER;
	if (between_hosts && w->network.straggle_us > 0 && rng_once_in(&w->rng, 4))
		return w->now_us + rng_below(&w->rng, w->network.straggle_us);
	return w->now_us + network_delay(w);
}

bool network_blocked(const struct world *w, uint32_t from, uint32_t to)
{
	return w->network.blocked_us[from][to] > w->now_us;
}

bool network_joins(const struct host *a, const struct host *b)
{
	const struct world *w = a->world;

	return w->network.cut_us[a->index][b->index] <= w->now_us && w->network.cut_us[b->index][a->index] <= w->now_us;
}

uint64_t pipe_id(enum pipe_use use, uint32_t from, uint32_t to)
{
	return ((uint64_t)use * SIM_NODES_MAX + from) * SIM_NODES_MAX + to;
}

struct pipe *pipe_of(struct world *w, uint64_t id)
{
	return &w->network.pipes[0][0][0] + id;
}

static uint32_t from_of(uint64_t id)
{
	return (uint32_t)(id / SIM_NODES_MAX % SIM_NODES_MAX);
}

static uint32_t to_of(uint64_t id)
{
	return (uint32_t)(id % SIM_NODES_MAX);
}

static enum pipe_use use_of(uint64_t id)
{
	return id < (uint64_t)SIM_NODES_MAX * SIM_NODES_MAX ? PIPE_RECORDS : PIPE_ACKS;
}

uint64_t network_blocked_us(const struct world *w, enum pipe_use use, uint32_t from, uint32_t to)
{
	const struct network *net = &w->network;
	uint32_t here = w->nodes[from].host->index, there = w->nodes[to].host->index;
	uint64_t until_us = net->blocked_us[from][to];

	if (net->cut_us[here][there] > until_us)
		until_us = net->cut_us[here][there];
	if (use == PIPE_ACKS && here != there && net->deaf_us[there] > until_us)
		until_us = net->deaf_us[there];
	return until_us;
}

static void dial(struct world *w, uint64_t id, uint64_t delay_us)
{
	struct event ev = {.at_us = w->now_us + delay_us,
			   .kind = EV_DIAL,
			   .node = from_of(id),
			   .process = w->nodes[from_of(id)].process,
			   .a = id,
			   .b = pipe_of(w, id)->connection};

	event_add(w, ev);
}

void pipe_open(struct world *w, enum pipe_use use, uint32_t from, uint32_t to)
{
	struct pipe *p = pipe_of(w, pipe_id(use, from, to));

	assert(!p->open);
	p->open = true;
	p->to = to;
	p->connected = false;
	p->connection++;
	dial(w, pipe_id(use, from, to), rng_between(&w->rng, 100, 2000));
}

/* What was under way may still arrive for a while. */
static void let_linger(struct world *w, struct pipe *p)
{
	const struct node *n = &w->nodes[p->to];

	p->lingering = p->connection;
	p->lingering_arrived = p->arrived;
	p->linger_us = rng_once_in(&w->rng, 2) ? w->now_us : w->now_us + rng_below(&w->rng, MS(15));
	if (p->linger_us > w->now_us && n->paused_us > w->now_us) /* its socket keeps what it has received */
		p->linger_us = n->paused_us + MS(5);
	p->connected = false;
	p->connection++;
	p->under_way = 0;
}

void pipe_close(struct world *w, enum pipe_use use, uint32_t from, uint32_t to)
{
	struct pipe *p = pipe_of(w, pipe_id(use, from, to));

	if (!p->open)
		return;
	let_linger(w, p);
	p->open = false;
}

void pipe_break(struct world *w, uint64_t id)
{
	struct pipe *p = pipe_of(w, id);

	if (!p->open || !p->connected)
		return;
	let_linger(w, p);
	node_later(&w->nodes[from_of(id)], EV_LINK_LOST, rng_between(&w->rng, 50, 2000), id, p->connection);
}

void network_on_dial(struct world *w, const struct event *ev)
{
	struct pipe *p = pipe_of(w, ev->a);
	const struct node *from = &w->nodes[from_of(ev->a)], *n = &w->nodes[to_of(ev->a)];
	uint32_t to = to_of(ev->a);

	if (!p->open || p->connected || ev->b != p->connection || ev->process != from->process)
		return;
	if (use_of(ev->a) == PIPE_RECORDS)
		n = book_node(from->host, &from->master.senders[to].entry, to);
	if (n == NULL || !n->up || n->checker != from->checker ||
	    network_blocked_us(w, use_of(ev->a), from->index, n->index) > w->now_us ||
	    network_blocked(w, n->index, from->index) || !network_joins(from->host, n->host)) {
		dial(w, ev->a, rng_between(&w->rng, MS(5), MS(60)));
		return;
	}
	p->connected = true;
	p->to = n->index;
	p->peer = n->process;
	p->last_us = w->now_us;
	p->under_way = 0;
	p->sent = p->arrived = 0;
	node_on_connected(&w->nodes[from->index], use_of(ev->a), to, true);
}

bool pipe_may_send(struct world *w, enum pipe_use use, uint32_t from, uint32_t to)
{
	const struct pipe *p = pipe_of(w, pipe_id(use, from, to));

	return p->open && p->connected && p->under_way < WINDOW;
}

void pipe_send(struct world *w, enum pipe_use use, uint32_t from, uint32_t to, const struct wire_msg *msg,
	       uint64_t extra_us)
{
	struct pipe *p = pipe_of(w, pipe_id(use, from, to));
	struct event ev = {.kind = EV_PACKET, .node = p->to, .process = p->peer, .a = pipe_id(use, from, to)};
	struct buf bytes = {0};

	assert(p->connected);
	wire_encode(&bytes, msg);
	if (bytes.failed) {
		buf_fini(&bytes);
		violated(w, "the simulator is out of memory");
		return;
	}
	ev.bytes = buf_take(&bytes, &ev.len);
	ev.b = p->connection | (uint64_t)++p->sent << 32;
	ev.at_us = w->now_us + extra_us + network_delay(w);
	if (ev.at_us < p->last_us)
		ev.at_us = p->last_us;
	p->last_us = ev.at_us;
	p->under_way++;
	event_add(w, ev);
}

void network_keep(struct world *w, struct event *ev, uint64_t until_us)
{
	struct pipe *p = pipe_of(w, ev->a);

	if (until_us > p->held_us)
		p->held_us = until_us;
	ev->at_us = until_us;
	event_add(w, *ev);
	ev->bytes = NULL;
}

bool network_arrives(struct world *w, struct event *ev)
{
	struct pipe *p = pipe_of(w, ev->a);
	uint32_t connection = (uint32_t)ev->b, number = (uint32_t)(ev->b >> 32), *arrived = &p->arrived;
	uint64_t until_us = network_blocked_us(w, use_of(ev->a), from_of(ev->a), ev->node);

	if (connection != p->connection) {
		if (connection != p->lingering || w->now_us > p->linger_us)
			return false;
		arrived = &p->lingering_arrived;
	}
	if (until_us > w->now_us) { /* TCP sends again, until it gets through */
		network_keep(w, ev, until_us == NEVER ? w->now_us + RESEND_US : until_us);
		return false;
	}
	if (number != *arrived + 1) { /* one before it is kept back */
		network_keep(w, ev, p->held_us > w->now_us ? p->held_us : w->now_us + 1);
		return false;
	}
	*arrived = number;
	if (arrived == &p->arrived)
		p->under_way--;
	return true;
}

static void break_pipes(struct world *w, enum pipe_use use, uint32_t from, uint32_t to)
{
	for (uint32_t i = 0; i < SIM_NODES_MAX; i++)
		if (w->network.pipes[use][from][i].to == to)
			pipe_break(w, pipe_id(use, from, i));
}

void network_on_death(struct world *w, uint32_t node)
{
	uint32_t other, use;

	for (use = 0; use < 2; use++) {
		for (other = 0; other < SIM_NODES_MAX; other++) {
			pipe_close(w, use, node, other);
			if (!w->nodes[node].host->off) /* else no kernel tells the other end */
				break_pipes(w, use, other, node);
		}
	}
}

void network_reset_links_to(struct world *w, uint32_t node)
{
	uint32_t other;

	for (other = 0; other < SIM_NODES_MAX; other++) {
		break_pipes(w, PIPE_RECORDS, other, node);
		break_pipes(w, PIPE_ACKS, other, node);
	}
}
