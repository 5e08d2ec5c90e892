/*
 * health.c - which members are alive.
 *
 * A member that has not answered for interval * misses either hangs, or its process was not scheduled: on a machine
 * short of processor time both look alike, and killing a healthy master makes the shortage worse. So the shell takes
 * two samples of the silent process (CLUSTER_PROBE), before the time is over and when it is. A process that did nothing
 * in between, or is stopped, counts as hung at once. A process that works gets CLUSTER_PATIENCE times as long to
 * answer, with further samples. An answer ends the silence and clears what was noted in it.
 *
 * A process that has just been started is killed when it has not answered for CLUSTER_STARTING_GRACE_MS. While it opens
 * its files it is waited for, however long that takes: a large database with a long log would take as long again. The
 * exception is a process that an earlier supervisor started, while there is no master: it may be an older master, so no
 * election can end before it answers or is gone. It is killed after CLUSTER_STARTING_GRACE_MS.
 *
 * Answers also say for how long the node's disk, and the thread that writes its log, have stood still
 * (common/base/pulse.h). After stall_ms the member counts as hung. A master is then killed, if the others can elect
 * another one. If they cannot (it is alone, or all are on the same disk) it is left running: reads go on, and the disk
 * may come back. So is a replica whose disk hangs, as a new process would hang as well. A replica where only the thread
 * hangs is killed.
 *
 * A silent member of another host is only called away. Its own supervisor samples and kills it.
 */
#include "supervisor/cluster/cluster.h"

#include <inttypes.h>
#include <stdio.h>

#include "supervisor/cluster/cluster_internal.h"

void member_heard(struct member *m, uint64_t now_ms)
{
	m->silent_since_ms = now_ms;
	m->probed = false;
	m->stuck = false;
	m->seen_working = false;
}

/* A heartbeat is sent up to one interval after the last answer, so with less than two intervals every node would count
 * as silent. */
static uint64_t budget_ms(const struct cluster *c)
{
	return c->opt.interval_ms * (c->opt.misses < 2 ? 2 : c->opt.misses);
}

/* An answer of another host is later by its round trip, and by a second one if the request was superseded. */
static uint64_t answer_budget_ms(const struct cluster *c, const struct member *m)
{
	return budget_ms(c) + 2 * m->last_trip_ms;
}

uint64_t member_hung_after_ms(const struct cluster *c, const struct member *m)
{
	uint64_t ms = answer_budget_ms(c, m);
	bool slow = (m->seq != 0 && m->asked != WIRE_HEARTBEAT) || (c->phase == PHASE_GATHERING && m->local);

	return slow && ms < CLUSTER_COMMAND_GRACE_MS ? CLUSTER_COMMAND_GRACE_MS : ms;
}

/* The silence after which it counts as hung, given what is known of its process now. */
static uint64_t silent_after_ms(const struct cluster *c, const struct member *m)
{
	uint64_t hung_ms = member_hung_after_ms(c, m);
	uint64_t patience_ms = budget_ms(c) * CLUSTER_PATIENCE;

	if (!m->local)
		return answer_budget_ms(c, m);
	return m->stuck || hung_ms > patience_ms ? hung_ms : patience_ms;
}

bool member_silent(const struct cluster *c, const struct member *m, uint64_t now_ms)
{
	return m->phase == MEMBER_ALIVE && now_ms - m->silent_since_ms >= silent_after_ms(c, m);
}

/* It may be an older master, and must answer or be gone before there can be a new one. */
static bool blocks_election(const struct cluster *c, const struct member *m)
{
	return m->may_serve && (c->phase == PHASE_GATHERING || c->phase == PHASE_ELECTING);
}

/* The silence after which a running member is killed. A hung replica does no harm while there is a quorum without it. A
 * hung master, or a possible one while a master is looked for, blocks everything. */
static uint64_t kill_after_ms(const struct cluster *c, unsigned n)
{
	const struct member *m = &c->members[n];
	uint64_t silent_ms = silent_after_ms(c, m);
	bool urgent = n == c->master || blocks_election(c, m);

	if (m->phase == MEMBER_STARTING)
		return CLUSTER_STARTING_GRACE_MS;
	return urgent || silent_ms > CLUSTER_REPLICA_HUNG_MS ? silent_ms : CLUSTER_REPLICA_HUNG_MS;
}

/* ---- probes */

/* The first sample is taken when an answer is overdue but not missing yet, the second when it is missing. */
static uint64_t probe_due_ms(const struct cluster *c, const struct member *m)
{
	uint64_t interval_ms = c->opt.interval_ms;
	uint64_t hung_ms = member_hung_after_ms(c, m);
	uint64_t first_ms = hung_ms - interval_ms;
	uint64_t again_ms = m->probed_ms + interval_ms / 2;

	if (m->phase == MEMBER_STARTING)
		return (m->probed ? m->probed_ms : m->silent_since_ms) + CLUSTER_STARTING_GRACE_MS / 3;
	if (m->phase != MEMBER_ALIVE || m->stuck || !m->local)
		return UINT64_MAX;
	if (!m->probed)
		return m->silent_since_ms + (first_ms > interval_ms ? first_ms : interval_ms + interval_ms / 2);
	return again_ms > m->silent_since_ms + hung_ms ? again_ms : m->silent_since_ms + hung_ms;
}

static void probe_due(struct cluster *c, uint64_t now_ms)
{
	struct cluster_action *probe;
	unsigned n;

	for (n = 0; n < c->count; n++) {
		struct member *m = &c->members[n];

		if (now_ms < probe_due_ms(c, m))
			continue;
		probe = cluster_emit(c, CLUSTER_PROBE, n);
		probe->u.probe.compare = m->probed;
		probe->u.probe.starting = m->phase == MEMBER_STARTING;
		m->probed = true;
		m->probed_ms = now_ms;
	}
}

static void on_start_progress(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	struct member *m = &c->members[ev->node];

	m->stuck = !ev->u.advancing;
	if (m->stuck || blocks_election(c, m))
		return;
	m->silent_since_ms = now_ms;
	if (m->seen_working)
		return;
	m->seen_working = true;
	cluster_note(c, TIMELINE_HEARTBEAT_MISSED, ev->node,
		     "no answer for %" PRIu64 " ms since its start: it still opens its files, and is waited for",
		     now_ms - m->started_ms)
	    ->silent_ms = now_ms - m->started_ms;
}

void health_on_progress(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	struct member *m = &c->members[ev->node];

	if (m->phase == MEMBER_STARTING && m->probed) {
		on_start_progress(c, ev, now_ms);
		return;
	}
	if (m->phase != MEMBER_ALIVE || !m->probed)
		return; /* it has answered, or is another process */
	m->stuck = !ev->u.advancing;
	if (m->stuck || !m->seen_working)
		cluster_note(c, TIMELINE_HEARTBEAT_MISSED, ev->node, "no answer for %" PRIu64 " ms; %s",
			     now_ms - m->silent_since_ms,
			     m->stuck ? "its process stands still: it counts as hung"
				      : "but its process works: it gets more time")
		    ->silent_ms = now_ms - m->silent_since_ms;
	if (m->stuck || m->seen_working)
		return;
	m->seen_working = true;
	cluster_log(c, LOG_LEVEL_WARN,
		    NODE_NAME_FMT " has not answered for %" PRIu64 " ms, but its process works: it has %" PRIu64 " ms",
		    NODE_NAME(ev->node), now_ms - m->silent_since_ms, silent_after_ms(c, m));
}

/* ---- disks and writers that stand still */

/* How long the disk has hung: no operation has completed since, and the oldest one has been under way at least as
 * long. */
static uint64_t disk_hung_ms(const struct wire_node_status *s)
{
	return s->disk_busy_ms < s->disk_age_ms ? s->disk_busy_ms : s->disk_age_ms;
}

bool member_stalled(const struct cluster *c, const struct member *m, char why[CLUSTER_TEXT_MAX])
{
	const struct wire_node_status *s = &m->status;
	uint64_t hung_ms = disk_hung_ms(s);

	if (m->phase != MEMBER_ALIVE || s->role == 0 || c->opt.stall_ms == 0)
		return false;
	if (hung_ms >= c->opt.stall_ms) {
		snprintf(why, CLUSTER_TEXT_MAX, "its disk has not completed a write for %" PRIu64 ".%" PRIu64 " s",
			 hung_ms / 1000, hung_ms % 1000 / 100);
		return true;
	}
	if (s->stuck_ms < c->opt.stall_ms)
		return false;
	snprintf(why, CLUSTER_TEXT_MAX, "the thread that writes its log has stood still for %" PRIu64 ".%" PRIu64 " s",
		 s->stuck_ms / 1000, s->stuck_ms % 1000 / 100);
	return true;
}

/* Stricter than not being stalled: when all nodes share a hanging disk, one of them notices first and must not be
 * killed in favour of the others. An idle node writes at least every probe_ms, so a node with a working disk passes
 * soon. */
static bool disk_is_fresh(const struct cluster *c, const struct member *m, uint64_t now_ms)
{
	char why[CLUSTER_TEXT_MAX];

	return !member_stalled(c, m, why) &&
	       m->status.disk_age_ms + (now_ms - m->silent_since_ms) < c->opt.stall_ms / 2;
}

void health_on_status(const struct cluster *c, struct member *m, uint64_t now_ms)
{
	if (!disk_is_fresh(c, m, now_ms))
		m->disk_works_since_ms = 0;
	else if (m->disk_works_since_ms == 0)
		m->disk_works_since_ms = now_ms;
}

/* When a shared disk comes back, one node notices first, too: the others get time to say so. */
bool member_disk_works(const struct cluster *c, const struct member *m, uint64_t now_ms)
{
	if (c->opt.stall_ms == 0)
		return true;
	return disk_is_fresh(c, m, now_ms) && m->disk_works_since_ms != 0 &&
	       now_ms - m->disk_works_since_ms >= 3 * c->opt.interval_ms;
}

/* True: it was stalled, and was killed. */
static bool end_stalled(struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];
	char why[CLUSTER_TEXT_MAX];
	bool thread_alone;

	if (!member_stalled(c, m, why))
		return false;
	thread_alone = disk_hung_ms(&m->status) < c->opt.stall_ms;
	if (n == c->master && election_can_replace(c, n, now_ms)) {
		member_kill(c, n, why);
		election_master_lost(c, now_ms, why);
		return true;
	}
	if (n == c->master || !thread_alone || m->status.stuck_ms < c->opt.stall_ms + CLUSTER_REPLICA_HUNG_MS)
		return false;
	member_kill(c, n, why);
	return true;
}

/* ---- decisions */

/* When our own loop was late (the supervisor or the whole host was paused), answers may be waiting to be read. Silences
 * are counted from now on (an idea of Redis Sentinel's TILT mode). */
void health_notice_pause(struct cluster *c, uint64_t now_ms)
{
	uint64_t late_ms;
	unsigned n;

	if (c->wake_ms == UINT64_MAX || now_ms <= c->wake_ms + c->opt.interval_ms)
		return;
	late_ms = now_ms - c->wake_ms;
	cluster_log(c, LOG_LEVEL_WARN, "supervisor was paused for %" PRIu64 " ms: missed heartbeats do not count",
		    late_ms);
	cluster_note(c, TIMELINE_SUPERVISOR_PAUSED, CLUSTER_NOBODY,
		     "it was not scheduled for %" PRIu64 " ms: missed heartbeats do not count", late_ms);
	for (n = 0; n < c->count; n++) {
		struct member *m = &c->members[n];

		if (m->phase == MEMBER_STARTING)
			m->silent_since_ms += late_ms; /* its sample stays: pauses may be frequent while it starts */
		else if (m->local || !member_silent(c, m, c->wake_ms))
			member_heard(m, now_ms);
	}
	/* The master ends its drain by its own clock, and then takes writes again. */
	if (c->switchover.stage != SWITCHOVER_DRAIN && c->switchover.stage != SWITCHOVER_CATCH_UP)
		c->switchover.deadline_ms += late_ms;
	if (c->hosts && c->phase == PHASE_ELECTING) /* A slow disk has delayed the requests that followed the term. */
		c->watch.election_ms += late_ms;
}

static void kill_silent(struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];
	char why[CLUSTER_TEXT_MAX];

	snprintf(why, sizeof(why), "no answer for %" PRIu64 " ms%s", now_ms - m->silent_since_ms,
		 m->stuck ? ", its process stands still" : "");
	member_kill(c, n, why);
	if (n == c->master)
		election_master_lost(c, now_ms, why);
}

/* A replica that cannot go on (its log cannot be written) needs a new process, whose recovery decides; the delays of
 * restarts bound the attempts. Its promise may still count in an election under way. */
static bool failed(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];
	bool deciding = c->phase == PHASE_ELECTING && !c->held && now_ms - c->phase_ms < c->window_ms;

	return m->phase == MEMBER_ALIVE && n != c->master && !m->distrusted && m->status.role == WIRE_ROLE_REPLICA &&
	       m->status.state == WIRE_STATE_FAILED && !deciding;
}

void health_progress(struct cluster *c, uint64_t now_ms)
{
	char why[CLUSTER_TEXT_MAX];
	unsigned n;

	probe_due(c, now_ms);
	for (n = 0; n < c->count; n++) {
		const struct member *m = &c->members[n];

		if (!m->local)
			continue;
		if (failed(c, n, now_ms)) {
			snprintf(why, sizeof(why), "it failed: %.200s", m->status.reason);
			member_kill(c, n, why);
		} else if (end_stalled(c, n, now_ms)) {
			continue;
		} else if (member_runs(m) && now_ms - m->silent_since_ms >= kill_after_ms(c, n)) {
			kill_silent(c, n, now_ms);
		}
	}
}

uint64_t health_wake_ms(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];
	uint64_t wake_ms = m->local ? m->silent_since_ms + kill_after_ms(c, n) : UINT64_MAX;
	uint64_t probe_ms = probe_due_ms(c, m);
	uint64_t silent_ms = m->silent_since_ms + silent_after_ms(c, m);

	if (probe_ms < wake_ms)
		wake_ms = probe_ms;
	if (m->phase == MEMBER_ALIVE && !member_silent(c, m, now_ms) && silent_ms < wake_ms)
		wake_ms = silent_ms; /* elections look at it */
	return wake_ms;
}
