/*
 * host.c - a machine: the clock and the power that its supervisor and its nodes share.
 */
#include "tests/sim/world.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

void host_reset(struct world *w, uint32_t index)
{
	struct host *h = &w->hosts[index];

	h->world = w;
	h->index = index;
	snprintf(h->address, sizeof(h->address), "192.0.2.%u", index + 1);
	h->off = h->is_absent = false;
	h->clock_us = h->clock_since_us = h->boots_us = h->cached_us = h->empty_us = 0;
	h->clock_per_mille = 1000;
	h->preferred = (struct preferred_host){0};
	super_reset(h);
}

uint32_t host_nodes(const struct host *h)
{
	uint32_t nodes = 0, i;

	for (i = 0; i < SIM_NODES_MAX; i++)
		if (h->world->nodes[i].host == h)
			nodes |= 1u << i;
	return nodes;
}

uint64_t host_now_us(const struct host *h)
{
	uint64_t now_us = h->world->now_us;

	return h->clock_us +
	       (now_us > h->clock_since_us ? (now_us - h->clock_since_us) * h->clock_per_mille / 1000 : 0);
}

uint64_t host_now_ms(const struct host *h)
{
	return host_now_us(h) / 1000;
}

uint64_t host_time_of(const struct host *h, uint64_t clock_ms)
{
	if (MS(clock_ms) <= host_now_us(h))
		return h->world->now_us;
	return h->clock_since_us + ((MS(clock_ms) - h->clock_us) * 1000 + h->clock_per_mille - 1) / h->clock_per_mille;
}

void host_pause(struct host *h, uint64_t us, bool clock_stops)
{
	struct world *w = h->world;
	uint32_t i;

	trace(w, "host%u is paused for %" PRIu64 " ms%s", h->index + 1, us / 1000,
	      clock_stops ? ", and its clock" : "");
	for (i = 0; i < w->node_count; i++)
		if (w->nodes[i].host == h)
			w->nodes[i].paused_us = w->now_us + us;
	h->supervisor.paused_us = w->now_us + us;
	if (clock_stops) {
		h->clock_us = host_now_us(h);
		h->clock_since_us = w->now_us + us;
	}
}

void host_power_off(struct host *h)
{
	struct world *w = h->world;
	uint32_t i;

	trace(w, "host%u loses power", h->index + 1);
	h->off = true;
	super_die(&h->supervisor);
	for (i = 0; i < w->node_count; i++)
		if (w->nodes[i].host == h)
			node_die(&w->nodes[i], DEATH_POWER, -1, SIGKILL);
}

/* Its clock begins anew, and the other hosts learn that their connections are gone. */
static void boot(struct host *h)
{
	struct world *w = h->world;
	uint32_t i;

	h->off = false;
	h->clock_us = MS(1000);
	h->clock_since_us = w->now_us;
	for (i = 0; i < w->node_count; i++)
		if (w->nodes[i].host == h)
			network_reset_links_to(w, i);
}

void host_up(struct host *h)
{
	struct sim_supervisor *s = &h->supervisor;

	if (h->is_absent || (h->off && h == h->world->faults.lasting))
		return;
	if (h->off && h->world->now_us < h->boots_us) {
		host_up_later(h, h->boots_us - h->world->now_us);
		return;
	}
	if (h->off)
		boot(h);
	if (s->alive || s->gathers)
		return;
	memset(s->announced, 0, sizeof(s->announced));
	if (h->world->peers.count > 0 && members_on_host(&s->files.members, h->address) == 0)
		newcomer_start(s);
	else if (members_count(&s->files.members) > 0)
		super_start(s);
}

void host_arrive(struct host *h)
{
	h->is_absent = false;
	host_up(h);
}

void host_up_later(struct host *h, uint64_t delay_us)
{
	event_add(h->world, (struct event){.at_us = h->world->now_us + delay_us, .kind = EV_HOST_UP, .host = h->index});
}
