/*
 * lost_log.c - keeps an election from undoing commits whose log files are gone.
 *
 * A quorum of promises has every committed record only while each node keeps its log. So a candidate must also reach
 * the commits that the local nodes had seen before they were started. With intact logs every winner does. "async"
 * durability allows a master that lacks commits, so there a lost log is only reported. Pure.
 */
#include <inttypes.h>

#include "common/wal/commit_mark.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/cluster/cluster_internal.h"

void cluster_set_committed(struct cluster *c, unsigned node, struct known_commits committed)
{
	c->members[node].committed = committed;
}

uint64_t lost_log_needed_lsn(const struct cluster *c, struct wal_pos last)
{
	uint64_t lsn = 0;

	if (c->opt.async)
		return 0;
	for (unsigned n = 0; n < c->count; n++) {
		const uint64_t lacked_lsn = known_commits_lacked_lsn(c->members[n].committed, last);

		if (lacked_lsn > lsn)
			lsn = lacked_lsn;
	}
	return lsn;
}

uint64_t lost_log_awaited_lsn(const struct cluster *c)
{
	struct wal_pos best = {0};
	uint32_t answered = 0;

	for (unsigned n = 0; n < c->count; n++) {
		const struct member *m = &c->members[n];

		if (!member_votes(c, n) || m->phase != MEMBER_ALIVE || m->status.role == 0)
			continue;
		answered |= 1u << n;
		if (wal_pos_cmp(m->status.last, best) > 0)
			best = m->status.last;
	}
	return quorum_elects(c, answered) ? lost_log_needed_lsn(c, best) : 0;
}

void lost_log_note_promotion(struct cluster *c, unsigned winner)
{
	const struct wal_pos last = c->members[winner].promised_pos;
	uint64_t lsn = 0;

	for (unsigned n = 0; n < c->count; n++) {
		const struct member *m = &c->members[n];
		const uint64_t lacked_lsn = known_commits_lacked_lsn(m->committed, last);
		const bool has_lost =
		    (m->promised || m->refused) && known_commits_lacked_lsn(m->committed, m->status.last) > 0;

		if (has_lost && lacked_lsn > lsn)
			lsn = lacked_lsn;
	}
	if (lsn > 0)
		cluster_note(c, TIMELINE_LOG_LOST, winner,
			     "log files were deleted or damaged: term %" PRIu64
			     " began without the acknowledged writes of LSN %" PRIu64 " to %" PRIu64,
			     c->term, last.lsn < lsn ? last.lsn + 1 : lsn, lsn);
}
