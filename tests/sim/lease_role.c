/*
 * lease_role.c - a master's clocks and the replicas' echoes, around the real master/replication/lease and replica/promise.
 *
 * They travel beside the records and acknowledgements, so the same partitions and closed ports stop them.
 */
#include "tests/sim/world.h"

static void post(struct node *n, enum event_kind kind, uint32_t to, uint64_t term, uint64_t clock_us)
{
	struct world *w = n->world;
	struct event ev = {
	    .kind = kind, .node = to, .sender = n->index, .process = w->nodes[to].process, .a = term, .b = clock_us};

	if (!w->nodes[to].up || w->nodes[to].checker != n->checker)
		return;
	ev.number = n->number;
	ev.members_version = n->master.versions.force.version;
	ev.at_us =
	    network_arrival_us(w, network_blocked_us(w, kind == EV_CLOCK ? PIPE_RECORDS : PIPE_ACKS, n->index, to),
			       n->host != w->nodes[to].host);
	if (ev.at_us != NEVER)
		event_add(w, ev);
}

static void send_clocks(struct node *n)
{
	const struct master_role *m = &n->master;
	uint64_t clock_us = lease_clock(&m->lease, host_now_us(n->host));
	uint32_t peer;

	for (peer = 0; peer < SIM_NODES_MAX; peer++) {
		const struct sender *s = &m->senders[peer];
		const struct node *to = s->walsender != NULL ? book_node(n->host, &s->entry, peer) : NULL;

		if (to != NULL)
			post(n, EV_CLOCK, to->index, m->term, clock_us);
	}
}

void lease_role_set_members(struct node *n, const struct members *members)
{
	struct master_role *m = &n->master;

	lease_set_members(&m->lease, members, host_now_us(n->host));
	if (m->sends_clocks || !members_name_hosts(members))
		return;
	m->sends_clocks = n->knows_hosts = true;
	node_later(n, EV_LEASE_TICK, 0, m->term, 0);
}

static void on_clock(struct node *n, const struct event *ev)
{
	if (ev->a < n->promise.term || node_ignores_master(n, ev->sender, ev->a, ev->members_version))
		return;
	n->knows_hosts = true;
	if (n->master.running) {
		node_depose(n, ev->a);
		return;
	}
	post(n, EV_ECHO, ev->sender, n->promise.term,
	     promise_on_clock(&n->promise, ev->a, ev->b, !n->world->trusts_clocks, host_now_us(n->host)));
	promise_on_host_lost(&n->promise); /* No guarantee depends on the probe, so each one fails. */
}

void lease_role_handle(struct node *n, const struct event *ev)
{
	struct master_role *m = &n->master;

	if (ev->kind == EV_CLOCK)
		on_clock(n, ev);
	if (!m->running || ev->a != m->term)
		return;
	if (ev->kind == EV_ECHO && seats_find(&m->versions.force, ev->number) != NULL) {
		lease_on_echo(&m->lease, members_seat(ev->number), ev->b,
			      n->world->nodes[ev->sender].promise.firm_us / 1000, host_now_us(n->host));
	} else if (ev->kind == EV_LEASE_TICK) {
		send_clocks(n);
		node_later(n, EV_LEASE_TICK, lease_interval_us(CONFIG_LEASE_MS), m->term, 0);
	}
}
