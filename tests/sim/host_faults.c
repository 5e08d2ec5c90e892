/*
 * host_faults.c - the accidents that only a cluster over several hosts can have. They alternate with those of faults.c,
 * and half of them strike the master's host.
 */
#include "tests/sim/world.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "tests/sim/bugs.h"

enum host_fault {
	HOST_POWER,
	HOST_REBOOT,        /* back within a lease */
	HOST_POWER_AND_ROT, /* another node's log is damaged at the same time */
	HOST_STOP,
	HOST_FREEZE, /* a paused virtual machine */
	HOST_CUT_OFF,
	HOST_FADES,
	HOST_ONE_WAY,
	HOST_CUT_PAIR, /* both still reach the others */
	HOST_PARTITION,
	HOST_DEAF,
	HOST_STRAGGLERS,
	HOST_EMPTY_DISK,
	HOST_OLD_DISK,
	HOST_FIRST_DISK,  /* the first host's from the cluster's growth, or an empty one with which it founds again */
	HOST_SWITCHOVERS, /* asked of several supervisors at once */
	HOST_CHANGES,     /* the same */
	HOST_FAULT_COUNT
};

#define DISK_FAULTS (1u << HOST_EMPTY_DISK | 1u << HOST_OLD_DISK | 1u << HOST_FIRST_DISK)

void host_faults_plan(struct world *w)
{
	unsigned kinds = (unsigned)rng_between(&w->rng, 2, 5);

	w->faults.aimed = rng_once_in(&w->rng, 2);
	while (kinds-- > 0)
		w->faults.host_kinds |= 1u << rng_below(&w->rng, HOST_FAULT_COUNT);
	/* peers.c replaces disks itself, and the invariants of preferred.h need disks that remember. */
	if ((w->peers.count > 0 || w->preferred.is_used) && (w->faults.host_kinds & DISK_FAULTS) != 0)
		w->faults.host_kinds = (w->faults.host_kinds & ~DISK_FAULTS) | 1u << HOST_STRAGGLERS;
}

static struct host *victim(struct world *w)
{
	return rng_once_in(&w->rng, 2) ? faults_some_master(w)->host : faults_any_host(w);
}

/* ---- the network */

/* Nothing passes from one set of hosts to the other. */
static void cut(struct world *w, uint32_t from, uint32_t to, uint64_t until_us)
{
	uint32_t all = (1u << w->host_count) - 1, i, j;

	trace(w, "nothing passes from hosts %x to hosts %x until %" PRIu64, from & all, to & all, until_us / 1000);
	for (i = 0; i < w->host_count; i++)
		for (j = 0; j < w->host_count; j++)
			if (i != j && (from >> i & 1) && (to >> j & 1) && w->network.cut_us[i][j] < until_us)
				w->network.cut_us[i][j] = until_us;
}

void host_faults_cut(struct world *w, uint32_t a, uint32_t b, uint64_t until_us)
{
	cut(w, a, b, until_us);
	cut(w, b, a, until_us);
}

static void cut_one_way(struct host *h, uint64_t until_us)
{
	uint32_t from = rng_once_in(&h->world->rng, 2) ? 1u << h->index : ~(1u << h->index);

	cut(h->world, from, ~from, until_us);
}

/* The host loses one more of the others, where a node is restarted at that moment. The earlier cuts go on. */
static void fade(struct host *h, uint64_t until_us)
{
	struct world *w = h->world;
	uint32_t i;

	for (i = 0; i < w->node_count; i++) {
		struct node *n = &w->nodes[i];
		bool joined = n->host != h && network_joins(h, n->host);

		host_faults_cut(w, 1u << h->index, 1u << n->host->index, until_us);
		if (joined) {
			node_die(n, DEATH_KILLED, -1, SIGKILL);
			return;
		}
	}
}

static void close_ack_ports(struct host *h, uint64_t until_us)
{
	trace(h->world, "the ack ports of host%u are closed until %" PRIu64, h->index + 1, until_us / 1000);
	h->world->network.deaf_us[h->index] = until_us;
}

/* ---- disks that forget */

/* Have all other hosts noted more of the voter than this disk holds? The product cannot tell a loss before they have. */
static bool is_noticeable(const struct node *n, const struct disk *d)
{
	const struct world *w = n->world;
	uint32_t i;

	for (i = 0; i < w->host_count; i++) {
		const struct supervisor_files *files = &w->hosts[i].supervisor.files;
		const struct floor *floor = &files->floors[n->index];
		bool shorter = floor->lsn > d->last.lsn && d->standing == STANDING_WHOLE && !d->rotten;

		if (&w->hosts[i] != n->host && files->ever_started && floor->promised_term <= d->promised_term &&
		    !shorter)
			return false;
	}
	return true;
}

/* The same for a disk that lets its host run alone, where terms and log grow: only the members tell it apart. */
static bool has_newer_members(const struct node *n)
{
	const struct world *w = n->world;
	uint64_t version = check_members_of(w, &w->image.disks[n->index].applied)->version;
	uint32_t i;

	if (version < w->image.files.members.version)
		version = w->image.files.members.version;
	for (i = 0; i < w->host_count; i++) {
		const struct supervisor_files *files = &w->hosts[i].supervisor.files;

		if (&w->hosts[i] != n->host && files->ever_started &&
		    (files->floors[n->index].members_version <= version + 1 || files->members.version <= version + 1))
			return false;
	}
	return true;
}

/* Those of the nodes that are members, if their disks may be replaced by the image's; else none. */
static uint32_t replaceable(const struct world *w, uint32_t nodes)
{
	const struct members *members = check_committed_members(w);
	uint32_t i;

	if (w->checker->lossy || !members_name_hosts(members) || !recovery_is_possible(w, nodes))
		return 0;
	for (i = 0; i < SIM_NODES_MAX; i++) {
		if (w->nodes[i].forgot)
			return 0;
		if (!members_present(members->entries[i].state))
			nodes &= ~(1u << i);
		else if ((nodes >> i & 1) && (!members_votes(members->entries[i].state) ||
					      !is_noticeable(&w->nodes[i], &w->image.disks[i])))
			return 0;
	}
	return nodes;
}

/* Puts the image in place: the directories of these nodes, or those and the supervisor's files. */
static void replace_files(struct world *w, uint32_t nodes, bool whole)
{
	struct host *h = w->image.host;
	uint32_t i;

	host_power_off(h);
	trace(w, "nodes %x%s get other files", nodes, whole ? " and their supervisor" : "");
	for (i = 0; i < SIM_NODES_MAX; i++) {
		if (nodes >> i & 1) {
			uint64_t held = w->nodes[i].disk.last.lsn, committed = w->checker->committed_lsn;

			w->nodes[i].forgot_lsn = held > committed ? held : committed;
			w->nodes[i].forgot_term = w->nodes[i].disk.promised_term;
			disk_copy(&w->nodes[i].disk, &w->image.disks[i]);
			w->nodes[i].forgot = true;
		}
	}
	if (whole)
		h->supervisor.files = w->image.files;
	w->totals.forgotten++;
	host_up_later(h, rng_between(&w->rng, MS(10), MS(300)));
}

static void restore_image(struct world *w, bool whole)
{
	uint32_t nodes = replaceable(w, host_nodes(w->image.host));

	if (nodes != 0)
		replace_files(w, nodes, whole);
}

static void clear_image(struct host *h)
{
	struct world *w = h->world;
	uint32_t i;

	w->image.host = h;
	w->image.files = (struct supervisor_files){.checker = w->checker};
	for (i = 0; i < SIM_NODES_MAX; i++)
		disk_clear(&w->image.disks[i]);
}

static void empty_disk(struct host *h)
{
	clear_image(h);
	restore_image(h->world, rng_once_in(&h->world->rng, 2));
	h->world->image.host = NULL;
}

static void take_image(struct host *h)
{
	struct world *w = h->world;
	uint32_t i;

	trace(w, "an image of host%u is taken", h->index + 1);
	w->image.host = h;
	w->image.files = h->supervisor.files;
	for (i = 0; i < SIM_NODES_MAX; i++)
		disk_copy(&w->image.disks[i], &w->nodes[i].disk);
}

static bool depends_on_others(const struct supervisor_files *files, const struct host *h)
{
	const struct members *members = &files->members;
	uint32_t voters = members_new_set(members);

	return voters != 0 &&
	       2 * __builtin_popcount(voters & members_on_host(members, h->address)) <= __builtin_popcount(voters);
}

/* Puts back an image by which the host needs no witness. It is often cut off at first, and so serves for a while. */
static void lead_astray(struct world *w)
{
	struct host *h = w->image.host;
	uint32_t members = replaceable(w, host_nodes(h)), i;
	uint32_t nodes = members | (host_nodes(h) & members_on_host(&w->image.files.members, h->address));

	for (i = 0; i < SIM_NODES_MAX; i++)
		if ((members >> i & 1) && !has_newer_members(&w->nodes[i]))
			return;
	if (members == 0 || members_pending(check_committed_members(w)) != MEMBERS_NOBODY)
		return;
	w->astray = h;
	h->boots_us = w->now_us + MS(1200); /* as long as it listens for a claim (founding.c) */
	replace_files(w, nodes, true);
	if (!rng_once_in(&w->rng, 3))
		host_faults_cut(w, 1u << h->index, ~(1u << h->index),
				w->now_us + rng_between(&w->rng, MS(1500), MS(4000)));
}

/* Takes an image the first time, and puts it back later. */
static void old_disk(struct host *h)
{
	struct world *w = h->world;

	if (w->image.host == NULL && members_count(&h->supervisor.files.members) > 0)
		take_image(h);
	else if (w->image.host != NULL && depends_on_others(&w->image.files, w->image.host))
		restore_image(w, !rng_once_in(&w->rng, 4));
	else if (w->image.host != NULL)
		lead_astray(w);
}

static void first_disk(struct world *w)
{
	if (w->image.host != NULL && !rng_once_in(&w->rng, 8)) {
		old_disk(w->image.host);
		return;
	}
	clear_image(&w->hosts[0]);
	super_first_members(w, &w->image.files.members);
	lead_astray(w);
}

void host_faults_on_growth(struct world *w)
{
	if ((w->faults.host_kinds >> HOST_FIRST_DISK & 1) != 0 &&
	    !depends_on_others(&w->hosts[0].supervisor.files, &w->hosts[0]) &&
	    (w->image.host == NULL || rng_once_in(&w->rng, 2)))
		take_image(&w->hosts[0]);
}

/* ---- operators who do not know of each other */

static void ask_switchover(struct sim_supervisor *s, uint64_t delay_us)
{
	supervisor_later(s, EV_SWITCHOVER, 0, delay_us, faults_any_seat(s->world), 0);
}

/* Additions choose the lowest free number, so two at once want the same number for different hosts. */
static void ask_change(struct sim_supervisor *s, uint64_t delay_us)
{
	struct world *w = s->world;
	uint32_t n = 0;

	while (n < SIM_NODES_MAX && cluster_members(s->cluster)->entries[n].state != MEMBERS_NONE)
		n++;
	if (n < SIM_NODES_MAX && rng_once_in(&w->rng, 2))
		supervisor_later(s, EV_CHANGE, n, delay_us, CHANGE_ADD, faults_any_host(w)->index);
	else
		supervisor_later(s, EV_CHANGE, faults_any_seat(w), delay_us, CHANGE_REMOVE, 0);
}

static void ask_several(struct world *w, void (*ask)(struct sim_supervisor *, uint64_t))
{
	uint32_t i;

	for (i = 0; i < w->host_count; i++)
		if (w->hosts[i].supervisor.alive && !rng_once_in(&w->rng, 3))
			ask(&w->hosts[i].supervisor, rng_below(&w->rng, MS(2)));
}

/* ---- choosing */

static void strike(struct host *h, enum host_fault fault, uint64_t length_us)
{
	struct world *w = h->world;
	uint64_t until_us = w->now_us + length_us;
	uint32_t side = 1u << h->index;

	switch (fault) {
	case HOST_POWER_AND_ROT:
		faults_rot(w);
		/* fall through */
	case HOST_POWER:
	case HOST_REBOOT:
		host_power_off(h);
		host_up_later(h, fault == HOST_REBOOT ? length_us / 20 : length_us);
		return;
	case HOST_STOP:
		supervisor_later(&h->supervisor, EV_STOP, 0, 0, rng_once_in(&w->rng, 4), 0);
		return;
	case HOST_FREEZE: /* with trust_clocks, no clock may stop */
		host_pause(h, length_us, !w->trusts_clocks || bug_planted(BUG_CLOCK_STOPS));
		return;
	case HOST_PARTITION:
		side |= 1u << faults_any_host(w)->index;
		/* fall through */
	case HOST_CUT_OFF:
		host_faults_cut(w, side, ~side, until_us);
		return;
	case HOST_FADES:
		fade(faults_some_master(w)->host, until_us);
		return;
	case HOST_ONE_WAY:
		cut_one_way(h, until_us);
		return;
	case HOST_CUT_PAIR:
		host_faults_cut(w, side, 1u << faults_any_host(w)->index, until_us);
		return;
	case HOST_DEAF:
		close_ack_ports(h, until_us);
		return;
	case HOST_STRAGGLERS:
		w->network.straggle_us = length_us >> rng_below(&w->rng, 5);
		trace(w, "control messages take up to %" PRIu64 " us", w->network.straggle_us);
		return;
	case HOST_EMPTY_DISK:
		empty_disk(h);
		return;
	case HOST_OLD_DISK:
		old_disk(h);
		return;
	case HOST_FIRST_DISK:
		first_disk(w);
		return;
	case HOST_SWITCHOVERS:
	case HOST_CHANGES:
		ask_several(w, fault == HOST_CHANGES ? ask_change : ask_switchover);
		return;
	case HOST_FAULT_COUNT:
		return;
	}
}

void host_faults_strike(struct world *w)
{
	uint64_t length_us = rng_between(&w->rng, MS(50), MS(2000));
	unsigned kind;

	do
		kind = (unsigned)rng_below(&w->rng, HOST_FAULT_COUNT);
	while ((w->faults.host_kinds >> kind & 1) == 0);
	strike(victim(w), (enum host_fault)kind, length_us);
	if (w->coordinator.used && rng_once_in(&w->rng, 4)) {
		trace(w, "the coordinator is away for %" PRIu64 " ms", length_us / 1000);
		w->coordinator.away_us = w->now_us + length_us;
	}
}

void host_faults_on_election(struct host *h)
{
	struct world *w = h->world;

	if (!w->faults.aimed || w->faults.end_us == 0 || w->healed_us != 0 || !rng_once_in(&w->rng, 8))
		return;
	trace(w, "the partitions end");
	memset(w->network.cut_us, 0, sizeof(w->network.cut_us));
	memset(w->network.deaf_us, 0, sizeof(w->network.deaf_us));
	host_faults_cut(w, 1u << h->index, ~(1u << h->index), w->now_us + rng_between(&w->rng, MS(50), MS(2000)));
}

void host_faults_leave_one(struct world *w)
{
	struct host *h = victim(w);
	uint64_t how = rng_below(&w->rng, 8);

	/* A second host of one name is a lasting fault already. */
	if (how > 4 || w->peers.twin != NULL || (w->peers.count > 0 && !w->checker->serves) ||
	    !recovery_is_possible(w, host_nodes(h)))
		return;
	trace(w, "a fault of host%u lasts", h->index + 1);
	if (how != 0)
		host_up(h);
	w->faults.lasting = h;
	w->faults.lasting_pair = how == 4;
	if (how == 0)
		host_power_off(h);
	else if (how == 1)
		host_faults_cut(w, 1u << h->index, ~(1u << h->index), NEVER);
	else if (how == 2)
		cut_one_way(h, NEVER);
	else if (how == 3)
		close_ack_ports(h, NEVER);
	else
		host_faults_cut(w, 1u << h->index, 1u << faults_any_host(w)->index, NEVER);
}
