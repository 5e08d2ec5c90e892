/*
 * book.c - host names and addresses: a model of the address book, announcements and DNS.
 *
 * A node dials the address that its host's book has, and reaches whoever listens there. A supervisor's request names
 * its receiver, so a host with another name refuses it. Without --peers, addresses never change.
 */
#include "tests/sim/world.h"

#include <inttypes.h>

static struct host *host_at(struct world *w, uint32_t ip)
{
	for (struct host *h = w->hosts; h < w->hosts + w->host_count; h++)
		if (h->ip == ip)
			return h;
	return NULL;
}

uint32_t book_name(const struct members_entry *entry)
{
	return (uint32_t)(entry->host[sizeof(SIM_NAME_PREFIX) - 1] - '1');
}

struct node *book_node(const struct host *from, const struct members_entry *entry, unsigned seat)
{
	struct world *w = from->world;
	const struct supervisor_files *files = &from->supervisor.files;
	const struct host *h;

	if (w->peers.count == 0)
		return &w->nodes[seat];
	h = members_is_on(entry, from->address) ? from : host_at(w, files->book[book_name(entry)]);
	if (h == NULL || w->nodes[h->index].seat != seat || w->nodes[h->index].checker != files->checker)
		return NULL;
	return &w->nodes[h->index];
}

/* If two hosts have the name, DNS gives either address. */
static uint32_t ask_dns(struct world *w, uint32_t name)
{
	const struct host *h = &w->hosts[name], *twin = w->peers.twin;

	if (twin != NULL && twin->name == name && rng_once_in(&w->rng, 2))
		h = twin;
	return w->now_us < h->cached_us ? h->cached_ip : h->ip;
}

static struct host *call(const struct host *from, uint32_t ip, uint32_t name)
{
	struct host *h = host_at(from->world, ip);

	if (h == NULL || h->name != name || (!h->supervisor.alive && !h->supervisor.gathers) ||
	    h->supervisor.paused_us > h->world->now_us || !network_joins(from, h))
		return NULL;
	h->supervisor.announced[from->name] = from->ip;
	return h;
}

struct host *book_call(const struct host *from, uint32_t name)
{
	const struct sim_supervisor *s = &from->supervisor;
	struct host *h = call(from, s->files.book[name], name), *other;

	if (h != NULL && (s->gathers || h->supervisor.files.checker == s->files.checker))
		return h;
	other = call(from, rng_once_in(&s->world->rng, 2) ? s->announced[name] : ask_dns(s->world, name), name);
	return other != NULL ? other : h;
}

void book_learn(struct host *from, const struct host *h)
{
	struct world *w = from->world;
	const struct node *n = &w->nodes[from->index];

	if (from->supervisor.files.book[h->name] == h->ip)
		return;
	trace(w, "host%u finds %s at address %u", from->index + 1, h->address, h->ip);
	from->supervisor.files.book[h->name] = h->ip;
	for (uint32_t seat = 0; seat < SIM_NODES_MAX; seat++)
		if (n->master.senders[seat].walsender != NULL && book_name(&n->master.senders[seat].entry) == h->name)
			pipe_break(w, pipe_id(PIPE_RECORDS, n->index, seat));
}

void book_move(struct host *h, uint32_t ip)
{
	struct world *w = h->world;

	host_power_off(h);
	h->cached_ip = h->ip;
	h->cached_us = w->now_us + rng_below(&w->rng, MS(2000));
	h->ip = ip;
	trace(w, "host%u moves to address %u; DNS has the old one until %" PRIu64, h->index + 1, ip,
	      h->cached_us / 1000);
	w->totals.moves++;
	host_up_later(h, rng_between(&w->rng, MS(10), MS(300)));
}
