/*
 * preferred.h - schedules with the setting `preferred_hosts`, and the invariants of the automatic moves.
 *
 * With --hosts, the seeds from SIM_PREFERRED_SEEDS on give each host a list, which may differ from the others. The
 * usual faults go on for many waits. Besides, reports are lost, hosts run `restart`, and moved masters fail.
 *
 * (1) A master that a move has placed is never moved again.
 * (2) A host doubles the time between its moves, unless a master has lasted or has handed over as planned.
 * (3) No host moves a master once it has heard that an operator chose it, not even after its own restart.
 * (4) No host moves a master within a wait after it has heard of a `restart` or of another version.
 * (5) When the faults have ended, every move that the lists ask for happens.
 */
#ifndef GRIZZLY_TESTS_SIM_PREFERRED_H
#define GRIZZLY_TESTS_SIM_PREFERRED_H

#include "supervisor/cluster/cluster.h"

#define SIM_PREFERRED_SEEDS 3000000000000000000u

struct node;
struct sim_supervisor;
struct world;

struct preferred_host {
	uint32_t list;                       /* bit h: host h */
	uint64_t heard_us[CONFIG_NODES_MAX]; /* the last report of each host */
	uint64_t restart_end_us;             /* of a `restart` command on this host */
	/* for the invariants */
	uint64_t paused_us;   /* its last survey that forbade moves */
	uint64_t chosen_term; /* the last one whose master it knows to be an operator's choice */
	uint64_t moved_us;
	unsigned moves;            /* that must have doubled its wait */
	uint32_t moving_process;   /* of its supervisor, during a move; else 0 */
	uint32_t surveyed_process; /* the last one that has had a survey */
	bool expects_suspension;   /* of the operator's last switchover */
};

struct preferred {
	bool is_used;
	bool masters_fail;    /* soon after a move */
	uint64_t placed_term; /* of the last master that a move has placed */
};

void preferred_plan(struct world *w);
void preferred_on_report(const struct sim_supervisor *from, struct sim_supervisor *s);
void preferred_on_round(struct sim_supervisor *s);
bool preferred_on_command(struct sim_supervisor *s); /* true: this switchover is a part of `restart` */
void preferred_on_action(struct sim_supervisor *s, const struct cluster_action *a);
const char *preferred_trouble(const struct node *master); /* NULL: the master may stay */

#endif
