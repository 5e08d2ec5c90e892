/*
 * quorum.c - counts votes: how many voters must acknowledge a record, and how many must promise a term before one of
 * them may become master.
 *
 * Pure. While the members change, both sets of voters count.
 */
#include "supervisor/cluster/cluster.h"

#include "common/base/planted.h"
#include "supervisor/cluster/cluster_internal.h"

unsigned cluster_promises_needed(const struct cluster_options *o)
{
	unsigned majority = o->node_count / 2 + 1;
	unsigned acks = o->ack_nodes < majority ? o->ack_nodes : majority;

	if (PLANTED(BUG_NO_QUORUM_INTERSECTION))
		return 1;
	/* Every set of ack_nodes nodes meets every set of this size. With durability "all" one promise would do, but
	 * records may be older than that setting, so a majority is needed. With "async" an acknowledged record may be
	 * on one node only; a majority then at least keeps two halves from electing a master each. */
	return o->async ? majority : o->node_count - acks + 1;
}

unsigned quorum_acks(const struct cluster *c, unsigned voters)
{
	if (voters == c->opt.node_count)
		return c->opt.ack_nodes;
	if (c->opt.async)
		return 1;
	return c->opt.all ? voters : voters / 2 + 1;
}

unsigned quorum_promises(const struct cluster *c, uint32_t set)
{
	unsigned voters = (unsigned)__builtin_popcount(set);
	const struct cluster_options o = {
	    .node_count = voters, .ack_nodes = quorum_acks(c, voters), .async = c->opt.async};

	return cluster_promises_needed(&o);
}

bool quorum_elects(const struct cluster *c, uint32_t nodes)
{
	return quorum_elects_by(c, &c->membership, nodes);
}

bool quorum_is_majority(const struct members *members, uint32_t nodes)
{
	uint32_t old_set = members_old_set(members);
	uint32_t new_set = members_new_set(members);

	return 2 * __builtin_popcount(nodes & old_set) > __builtin_popcount(old_set) &&
	       2 * __builtin_popcount(nodes & new_set) > __builtin_popcount(new_set);
}

bool quorum_elects_by(const struct cluster *c, const struct members *members, uint32_t nodes)
{
	uint32_t old_set = members_old_set(members);
	uint32_t new_set = members_new_set(members);

	if (PLANTED(BUG_ELECTION_UNDOES))
		new_set = old_set;
	if (PLANTED(BUG_ELECT_NEW_MEMBERS))
		old_set = new_set;
	return (unsigned)__builtin_popcount(nodes & old_set) >= quorum_promises(c, old_set) &&
	       (unsigned)__builtin_popcount(nodes & new_set) >= quorum_promises(c, new_set); /* (4) */
}

bool quorum_acknowledges(const struct cluster *c, uint32_t nodes)
{
	uint32_t old_set = members_old_set(&c->membership);
	uint32_t new_set = members_new_set(&c->membership);

	return (unsigned)__builtin_popcount(nodes & old_set) >= quorum_acks(c, (unsigned)__builtin_popcount(old_set)) &&
	       (unsigned)__builtin_popcount(nodes & new_set) >= quorum_acks(c, (unsigned)__builtin_popcount(new_set));
}
