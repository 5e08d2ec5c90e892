/*
 * stall.c - notices that a logged record makes no progress towards its quorum, whatever the cause.
 *
 * A large record may travel for minutes, so its age alone proves nothing. Each voter's heartbeat says how far it has come
 * with the first uncommitted record. Only a position beyond all of its earlier ones is progress: a transfer that fails
 * and starts again is none. This only reports; handover.c decides whether another master would do better.
 */
#include "supervisor/cluster/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "supervisor/cluster/cluster_internal.h"

#define STALLED_MS 10000u

static bool holds_record(const struct cluster *c, unsigned n)
{
	const struct wire_node_status *s = &c->members[n].status;

	return s->last.term == c->stall.record.term && s->durable_lsn >= c->stall.record.lsn;
}

/* What follows the record does not bring it nearer to its quorum. */
static struct stall_position position_of(const struct cluster *c, unsigned n)
{
	const struct wire_node_status *s = &c->members[n].status;
	const uint64_t lsn = c->stall.record.lsn;

	if (holds_record(c, n))
		return (struct stall_position){{UINT64_MAX, MIN(s->applied_lsn, lsn)}};
	return (struct stall_position){{s->last.term, MIN(s->durable_lsn, lsn),
					s->catch_up.by == WIRE_CATCH_UP_SNAPSHOT ? s->catch_up.done : 0,
					s->received_bytes}};
}

static bool is_beyond(const struct stall_position *a, const struct stall_position *b)
{
	for (size_t i = 0; i < STALL_POSITION_PARTS; i++)
		if (a->parts[i] != b->parts[i])
			return a->parts[i] > b->parts[i];
	return false;
}

/* Returns the master's first uncommitted record; LSN 0: there is none. A new master commits nothing before the record
 * that begins its term, which is its last one. */
static struct wal_pos find_record(const struct cluster *c, uint64_t now_ms)
{
	const struct wire_node_status *s;

	if (!handover_has_master(c, now_ms))
		return (struct wal_pos){0};
	s = &c->members[c->master].status;
	if (s->committed_lsn == 0)
		return (struct wal_pos){c->term, s->last.lsn};
	return s->last.lsn > s->committed_lsn ? (struct wal_pos){c->term, s->committed_lsn + 1} : (struct wal_pos){0};
}

void stall_progress(struct cluster *c, uint64_t now_ms)
{
	const struct wal_pos record = find_record(c, now_ms);
	const bool is_new = wal_pos_cmp(record, c->stall.record) != 0;
	uint32_t holding = 0, advancing = 0;

	c->stall.record = record;
	if (is_new)
		c->stall.since_ms = now_ms;
	for (unsigned n = 0; n < CLUSTER_NODES_MAX && record.lsn != 0; n++) {
		const struct stall_position position = position_of(c, n);

		if (is_new || is_beyond(&position, &c->stall.farthest[n])) {
			c->stall.farthest[n] = position;
			c->stall.progress_ms[n] = now_ms;
		}
		if (!member_votes(c, n))
			continue;
		holding |= (uint32_t)holds_record(c, n) << n;
		advancing |= (uint32_t)(now_ms - c->stall.progress_ms[n] < STALLED_MS) << n;
	}
	c->stall.is_stalled = record.lsn != 0 && (advancing == 0 || !quorum_acknowledges(c, holding | advancing));
}

bool cluster_stall(const struct cluster *c, uint64_t now_ms, char *out, size_t size)
{
	const char *separator = "; it is missing on ";
	size_t len;

	if (!c->stall.is_stalled)
		return false;
	snprintf(out, size, "writes have waited for %" PRIu64 " s, because record %" PRIu64 " does not reach a quorum",
		 (now_ms - c->stall.since_ms) / 1000, c->stall.record.lsn);
	for (unsigned n = 0; n < c->count; n++) {
		if (!member_votes(c, n) || holds_record(c, n))
			continue;
		len = strlen(out);
		snprintf(out + len, size - len, "%s" NODE_NAME_FMT "%s", separator, NODE_NAME(n),
			 c->members[n].status.lacks_space ? " (no space for it)" : "");
		separator = ", ";
	}
	return true;
}
