/* commit.c - see commit.h. */
#include "master/replication/commit.h"

#include <assert.h>

#include "common/base/planted.h"

uint64_t commit_quorum_value(const struct members_quorum *q, const uint64_t values[MEMBERS_MAX])
{
	uint64_t best = 0;
	size_t i, j, holders;

	for (i = 0; i < MEMBERS_MAX; i++) {
		if ((q->nodes >> i & 1) == 0 || values[i] <= best)
			continue;
		holders = 0;
		for (j = 0; j < MEMBERS_MAX; j++)
			holders += (q->nodes >> j & 1) != 0 && values[j] >= values[i];
		if (holders >= q->acks)
			best = values[i];
	}
	return best;
}

static uint64_t move(struct commit *c)
{
	uint64_t lsn = commit_quorum_value(&c->quorums[0], c->durable_lsn);
	uint64_t other = c->quorum_count > 1 ? commit_quorum_value(&c->quorums[1], c->durable_lsn) : lsn;

	if (other < lsn || PLANTED(BUG_COUNT_NEW_MEMBERS))
		lsn = other; /* (2) */
	/* A successor with a newer last term could still cut an older term's record, even one that a majority holds,
	 * until a record of our own term stands behind it (Raft dissertation, 3.6.2). */
	if ((lsn >= c->term_start_lsn || PLANTED(BUG_COMMIT_OLD_TERM)) && lsn > c->committed_lsn)
		c->committed_lsn = lsn;
	return c->committed_lsn;
}

uint64_t commit_set_quorums(struct commit *c, const struct members_quorum *quorums, size_t count)
{
	size_t i;

	assert(count == 1 || count == 2);
	for (i = 0; i < count; i++) {
		assert(quorums[i].acks >= 1 && quorums[i].acks <= (unsigned)__builtin_popcount(quorums[i].nodes));
		assert((uint64_t)quorums[i].nodes >> MEMBERS_MAX == 0);
		c->quorums[i] = quorums[i];
	}
	c->quorum_count = count;
	return move(c);
}

void commit_forget(struct commit *c, size_t node)
{
	assert(node < MEMBERS_MAX);
	c->durable_lsn[node] = 0;
	c->late_nodes &= ~(1u << node);
}

uint64_t commit_on_durable(struct commit *c, size_t node, uint64_t durable_lsn)
{
	assert(node < MEMBERS_MAX); /* an index of our own table, never a number off the wire */
	if (durable_lsn <= c->durable_lsn[node])
		return c->committed_lsn; /* late or repeated: (1) */
	c->durable_lsn[node] = durable_lsn;
	c->late_nodes &= ~(1u << node);
	if (durable_lsn <= c->committed_lsn)
		c->late_nodes |= 1u << node;
	return move(c);
}
