/*
 * stop.c - the orderly end of all nodes.
 *
 * The master is told first: while its replicas live it can still acknowledge the writes under way. The replicas are
 * told when it is gone, or after a quarter of the time. Nodes that still run when the time is over are killed.
 *
 * Only the nodes of this host end. While other hosts go on, a master here first hands over to one of them. A host
 * that drains does so at the beginning of the drain. Its nodes then report themselves unfit, so handover.c repeats a
 * handover that failed, and elections prefer other hosts. It hands over only to a fit node, because the other hosts
 * may be draining too.
 */
#include "supervisor/cluster/cluster.h"

#include <signal.h>

#include "supervisor/cluster/cluster_internal.h"

void stop_hand_over(struct cluster *c, uint64_t now_ms)
{
	if (c->hosts && c->switchover.stage == SWITCHOVER_NONE && cluster_serves(c) && c->members[c->master].local)
		switchover_begin(c, CLUSTER_NOBODY, SWITCHOVER_FOR_STOP, now_ms);
}

void stop_on_request(struct cluster *c, bool all_hosts, uint64_t now_ms)
{
	bool others_go_on = c->hosts && !all_hosts;

	c->rejoins = false;
	c->stops_last |= !others_go_on;
	if (others_go_on)
		stop_hand_over(c, now_ms);
	if (others_go_on && c->switchover.stage != SWITCHOVER_NONE)
		c->hands_over = true;
	else
		stop_begin(c, now_ms);
}

void stop_begin(struct cluster *c, uint64_t now_ms)
{
	unsigned n;

	if (c->phase == PHASE_STOPPING)
		return;
	c->stops_last |= !c->rejoins && !c->outdated && (!cluster_serves(c) || c->members[c->master].local);
	switchover_cancel(c, now_ms, "the cluster is being stopped");
	change_stopping(c);
	cluster_log(c, LOG_LEVEL_INFO, "stopping every node");
	cluster_note(c, TIMELINE_STOPPING, CLUSTER_NOBODY, "every node%s is stopped", c->hosts ? " of this host" : "");
	cluster_set_phase(c, PHASE_STOPPING, now_ms);
	c->stop_ms = now_ms;
	cluster_set_reason(c, "%s is being stopped", c->hosts ? "this host" : "the cluster");
	if (c->master != CLUSTER_NOBODY && !c->members[c->master].local)
		c->master = CLUSTER_NOBODY;
	if (c->master != CLUSTER_NOBODY && c->members[c->master].phase != MEMBER_DOWN)
		cluster_emit(c, CLUSTER_KILL, c->master)->u.signal = SIGTERM;
	for (n = 0; n < c->count; n++)
		c->members[n].seq = 0;
}

static bool all_down(const struct cluster *c)
{
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (member_has_process(&c->members[n]))
			return false;
	return true;
}

static void signal_members(struct cluster *c, int signal, unsigned except)
{
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (n != except && member_has_process(&c->members[n]))
			cluster_emit(c, CLUSTER_KILL, n)->u.signal = signal;
}

static uint64_t stop_replicas_ms(const struct cluster *c)
{
	return c->stop_ms + CLUSTER_STOP_MS / 4;
}

static uint64_t stop_kill_ms(const struct cluster *c)
{
	return c->stop_ms + CLUSTER_STOP_MS + c->opt.archive_ms;
}

void stop_progress(struct cluster *c, uint64_t now_ms)
{
	bool master_gone = c->master == CLUSTER_NOBODY || c->members[c->master].phase == MEMBER_DOWN;

	if (!c->stop_replicas && (master_gone || now_ms >= stop_replicas_ms(c))) {
		signal_members(c, SIGTERM, c->master);
		c->stop_replicas = true;
	}
	if (!c->stop_killed && now_ms >= stop_kill_ms(c)) {
		cluster_log(c, LOG_LEVEL_WARN, "nodes that did not end within %u ms are killed",
			    (unsigned)(stop_kill_ms(c) - c->stop_ms));
		signal_members(c, SIGKILL, CLUSTER_NOBODY);
		c->stop_killed = true;
	}
	if (all_down(c)) {
		cluster_set_phase(c, PHASE_ENDED, now_ms);
		cluster_emit(c, CLUSTER_STOPPED, CLUSTER_NOBODY);
	}
}

uint64_t stop_wake_ms(const struct cluster *c)
{
	if (!c->stop_replicas)
		return stop_replicas_ms(c);
	return c->stop_killed ? UINT64_MAX : stop_kill_ms(c);
}
