/*
 * removed.c - what a supervisor does when it learns that all nodes of its host were removed.
 *
 * A host that is removed while it runs stays out. A host of `--peers` that was removed before its start, or whose
 * learner was given up while it was cut off, stops so that it can join anew (gather.h).
 *
 * The members may since have a new node under our host's name, which belongs to another host of that name. We must
 * neither start that node nor use its terms, so we do not adopt such members.
 */
#include "supervisor/cluster/cluster.h"

#include "supervisor/cluster/cluster_internal.h"

void removed_note_presence(struct cluster *c)
{
	unsigned n = watch_own_node(c);
	enum members_state state = n == CLUSTER_NOBODY ? MEMBERS_NONE : c->membership.entries[n].state;

	if (members_present(state) && state != MEMBERS_LEAVING && !c->was_settled) {
		c->was_present = cluster_serves(c);
		c->was_settled = c->was_present && !members_passing(state);
	}
}

/* Whether m still has one of the nodes that we know to be ours. */
static bool keeps_our_node(const struct cluster *c, const struct members *m)
{
	uint32_t both = members_on_host(&c->agreed, c->opt.host) & members_on_host(m, c->opt.host);
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if ((both >> n & 1) != 0 && members_number(m, n) == members_number(&c->agreed, n))
			return true;
	return false;
}

bool removed_check(struct cluster *c, const struct members *m, bool committed, uint64_t now_ms)
{
	bool has_new_node = members_on_host(m, c->opt.host) != 0;

	if (m->version <= c->agreed.version || !c->hosts || !members_name_hosts(m) || keeps_our_node(c, m) ||
	    c->outdated || c->phase == PHASE_STOPPING)
		return c->outdated;
	if (has_new_node ? now_ms < c->invited_until_ms : !committed)
		return false;
	c->rejoins = c->opt.has_peers && !c->was_present;
	if (c->rejoins)
		hosts_on_outdated(c, "this host was removed from the cluster, and joins it anew", now_ms);
	else if (has_new_node && members_host_is_name(c->opt.host))
		hosts_on_outdated(c, "this host was removed, and another host has joined under its name: stop this one",
				  now_ms);
	return c->outdated;
}
