/*
 * peers.c - schedules with --peers: their hosts, the faults that only they have, and their operator.
 *
 * Each host has a name and at most one node. The hosts of the list start empty, in any order. A twin has the name of
 * one of them. Spare hosts are added to the list when the cluster serves. The operator does only what the
 * product leaves to people.
 */
#include "tests/sim/world.h"

#include <stdio.h>
#include <string.h>

#define MARATHON_ONCE_IN 2000
#define LEARNER_EXITS    5        /* a supervisor gives its learner up after so many */
#define MUDDLED_US       MS(2000) /* after the faults, until the operator gives a founding up */

/* It gets power within so much time, unless it is a spare host. */
static void add_host(struct world *w, uint32_t name, uint64_t within_us)
{
	struct host *h = &w->hosts[w->host_count++];

	h->name = name;
	h->ip = ++w->peers.last_ip;
	snprintf(h->address, sizeof(h->address), SIM_NAME_PREFIX "%u", name + 1);
	h->supervisor.files.checker = NULL;
	h->off = true;
	h->is_absent = name >= w->peers.count;
	w->nodes[h->index].host = h;
	host_up_later(h, rng_below(&w->rng, within_us));
}

void peers_plan(struct world *w, uint64_t seed)
{
	static const unsigned counts[] = {2, 3, 3, 3, 3, 3, 4, 5};
	struct peers *p = &w->peers;
	bool marathon = seed / 2 % MARATHON_ONCE_IN == 0, has_twin = !marathon && rng_once_in(&w->rng, 4);

	p->count = p->name_count = marathon ? 3 : counts[rng_below(&w->rng, sizeof(counts) / sizeof(counts[0]))];
	if (!has_twin && p->count < 5)
		p->name_count += (unsigned)rng_below(&w->rng, 3);
	if (marathon) {
		p->disks_to_replace = SIM_MARATHON_DISKS;
		w->durability = DURABILITY_QUORUM; /* a lost disk must lose no write, and stop none */
	} else if (p->name_count == p->count + 2 && p->count > 2) {
		p->succession = (struct succession){.stage = SUCCESSION_PLANNED, .finishes = rng_once_in(&w->rng, 3)};
	}
	for (uint32_t i = 0; i < SIM_NODES_MAX; i++)
		node_assign(&w->nodes[i], NULL, 0);
	w->host_count = 0;
	for (uint32_t name = 0; name < p->name_count; name++)
		add_host(w, name, MS(300));
	if (has_twin) {
		p->twin = &w->hosts[w->host_count];
		p->is_muddled = true;
		add_host(w, rng_once_in(&w->rng, 2) ? 0 : (uint32_t)rng_below(&w->rng, p->count), MS(1500));
	}
	w->first_count = 1;
	w->node_count = w->host_count;
	trace(w, "a list of %u hosts, %u spare ones%s", p->count, p->name_count - p->count, has_twin ? ", a twin" : "");
}

/* ---- faults */

static void empty_disk(struct host *h)
{
	struct world *w = h->world;

	host_power_off(h);
	trace(w, "host%u gets an empty disk", h->index + 1);
	if (h->supervisor.files.checker != NULL && !w->checker->serves)
		w->peers.is_muddled = true;
	node_assign(&w->nodes[h->index], NULL, 0);
	memset(&h->supervisor.files, 0, sizeof(h->supervisor.files));
	host_up_later(h, rng_between(&w->rng, MS(10), MS(300)));
}

/* Until a cluster serves, any disk may be lost. Afterwards a majority is rarely lost, and never the last disk. */
static bool may_lose_disk(const struct host *h)
{
	struct world *w = h->world;
	const struct checker *c = h->supervisor.files.checker;

	if (c == NULL || w->cluster_count > SIM_CLUSTERS_MAX / 2)
		return false;
	if (!c->serves)
		return !c->is_complete;
	if (c->lossy || !recovery_is_possible(w, 0))
		return false;
	return recovery_is_possible(w, 1u << h->index) ||
	       (w->peers.twin == NULL && w->peers.disks_to_replace == 0 &&
		members_voters(check_committed_members(w)) > 1 && rng_once_in(&w->rng, 30));
}

static bool replace_disk(struct host *h)
{
	if (!may_lose_disk(h))
		return false;
	h->world->totals.replaced += h->supervisor.files.checker->serves;
	empty_disk(h);
	if (rng_once_in(&h->world->rng, 3))
		book_move(h, ++h->world->peers.last_ip);
	return true;
}

/* Each of these hosts gets the address of the next one. */
static void rotate_addresses(struct world *w, uint32_t first, uint32_t count)
{
	uint32_t ip = w->hosts[first].ip;

	for (uint32_t i = 1; i <= count; i++)
		book_move(&w->hosts[(first + i - 1) % w->host_count],
			  i < count ? w->hosts[(first + i) % w->host_count].ip : ip);
}

void peers_strike(struct world *w)
{
	struct host *h = rng_once_in(&w->rng, 3) ? faults_some_master(w)->host : faults_any_host(w);

	switch (rng_below(&w->rng, 8)) {
	case 0:
		book_move(h, ++w->peers.last_ip);
		return;
	case 1:
		rotate_addresses(w, h->index, rng_once_in(&w->rng, 2) ? 2 : w->host_count);
		return;
	default:
		replace_disk(h);
	}
}

/* ---- the operator */

/* If only the twins' name is left in the cluster, the other hosts may join the second twin. They cannot tell that from
 * a first founding. */
bool peers_may_remove(const struct sim_supervisor *s)
{
	s->world->peers.has_removals = true;
	return s->world->peers.twin == NULL || members_voters(cluster_members(s->cluster)) > 2;
}

static bool has_member(const struct host *h)
{
	const struct node *n = &h->world->nodes[h->index];

	return n->checker == h->world->checker && members_present(node_state_in(n, check_committed_members(h->world)));
}

/* Keeps the one of the two hosts that is a member. */
static void dismiss_twin(struct world *w)
{
	struct host *twin = w->peers.twin, *h = has_member(twin) ? &w->hosts[twin->name] : twin;

	if (twin->is_absent || w->hosts[twin->name].is_absent)
		return;
	trace(w, "the operator switches host%u off for ever", h->index + 1);
	h->is_absent = true;
	empty_disk(h);
}

/* A founding can fail for good if a disk was lost, two hosts had one name, or the founder's only witness was removed.
 * No write has been acknowledged then. */
static void give_founding_up(struct world *w)
{
	bool is_split = false;

	for (uint32_t i = 0; i < w->host_count; i++)
		if (w->hosts[i].supervisor.files.checker != NULL)
			w->checker = w->hosts[i].supervisor.files.checker;
	for (uint32_t i = 0; i < w->host_count; i++)
		is_split |=
		    w->hosts[i].supervisor.files.checker != NULL && w->hosts[i].supervisor.files.checker != w->checker;
	if (!is_split && recovery_is_possible(w, 0) && !recovery_lacks_witness(w))
		return;
	trace(w, "the operator gives the founding up");
	for (uint32_t i = 0; i < w->host_count; i++)
		empty_disk(&w->hosts[i]);
	w->peers.is_muddled = false;
	w->totals.given_up++;
}

/* A host that was removed while it ran is restarted, and one in a cluster that never served is emptied. */
static void bring_back(struct host *h)
{
	struct world *w = h->world;
	struct sim_supervisor *s = &h->supervisor;
	struct cluster_view view;
	uint32_t own;

	if (!s->alive)
		return;
	view = cluster_view(s->cluster);
	own = members_on_host(cluster_members(s->cluster), h->address);
	if (own != 0)
		s->was_joining = cluster_members(s->cluster)->entries[__builtin_ctz(own)].state == MEMBERS_JOINING;
	if (s->files.checker != w->checker && w->checker->serves) {
		empty_disk(h);
	} else if ((w->peers.has_removals || w->peers.twin != NULL || s->exits >= LEARNER_EXITS || s->was_joining) &&
		   !view.rejoins && (view.outdated || members_on_host(&s->files.members, h->address) == 0)) {
		super_die(s);
		host_up_later(h, MS(10));
	}
}

void peers_operate(struct world *w)
{
	bool serves = w->checker->serves;

	if (serves && succession_look(w))
		return;
	for (uint32_t i = w->peers.count; i < w->peers.name_count && serves; i++)
		if (w->hosts[i].is_absent && rng_once_in(&w->rng, 8))
			host_arrive(&w->hosts[i]);
	if (serves && w->faults.end_us == 0)
		faults_begin(w);
	if (w->healed_us == 0 || w->faults.lasting != NULL)
		return;
	if (w->peers.twin != NULL)
		dismiss_twin(w);
	if (!serves && ((w->peers.is_muddled && w->now_us > w->healed_us + MUDDLED_US) || recovery_lacks_witness(w)))
		give_founding_up(w);
	if (recovery_refused_learner(w) != NULL)
		empty_disk(recovery_refused_learner(w)->host);
	for (uint32_t i = 0; i < w->host_count; i++)
		bring_back(&w->hosts[i]);
}

/* ---- the end */

const char *peers_trouble(const struct world *w, const struct members *members)
{
	for (uint32_t name = 0; name < w->peers.name_count; name++) {
		uint32_t seats = members_on_host(members, w->hosts[name].address);

		if (__builtin_popcount(seats) != 1 || (seats & members_old_set(members)) == 0 ||
		    node_in_seat(w, w->checker, members, (unsigned)__builtin_ctz(seats)) == NULL)
			return "a host of the list has no voter";
	}
	return NULL;
}

bool peers_go_on(struct world *w)
{
	if (w->peers.disks_to_replace == 0 || !replace_disk(faults_any_host(w)))
		return false;
	w->totals.marathons += --w->peers.disks_to_replace == 0;
	w->healed_us = 0;
	w->faults.length_us = rng_once_in(&w->rng, 4) ? rng_below(&w->rng, MS(1000)) : 0;
	faults_begin(w);
	return true;
}
