/*
 * switchover.c - the planned handover: drain the master, wait until the target has its last record, then hold an
 * election, which the target wins by its position.
 *
 * The target is chosen first, while the master serves on. That may take CLUSTER_CHOOSE_MS: just after an election the
 * replicas' last answers say that they have no master yet. A target whose log begins after the end of the archive, as after
 * a snapshot, waits longer: nobody could archive the records between.
 *
 * No acknowledged record can be lost on the way: until the new term begins the old master can go on (RESUME), and
 * afterwards the rules of every election hold. RESUME is not tracked: a serving master that says it is draining while
 * no switchover runs gets RESUME until it stops saying so (next_request() in request.c). That also repairs a switchover
 * whose supervisor died. With hosts another supervisor may be switching over, so we resume only what we have drained.
 * The master ends a forgotten DRAIN itself.
 */
#include "supervisor/cluster/cluster.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "supervisor/cluster/cluster_internal.h"

#define NEARER_MS 5u /* Round trips within one site differ by less. */

/* Answers the operator, or change.c, whichever began it. */
static void tell(struct cluster *c, bool ok, const char *text)
{
	struct cluster_action *a;

	if (c->switchover.cause == SWITCHOVER_FOR_UNFIT || c->switchover.cause == SWITCHOVER_FOR_PLACEMENT)
		return; /* handover.c or placement.c tries again */
	if (c->switchover.cause != SWITCHOVER_FOR_OPERATOR) {
		change_on_switchover(c, ok, text);
		return;
	}
	a = cluster_emit(c, CLUSTER_SWITCHOVER_DONE, CLUSTER_NOBODY);
	snprintf(a->text, sizeof(a->text), "%s", text);
	a->u.ok = ok;
}

static void PRINTF_LIKE(3, 4) finish(struct cluster *c, bool ok, const char *fmt, ...)
{
	char text[CLUSTER_TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	c->switchover.stage = SWITCHOVER_NONE;
	c->preferred = CLUSTER_NOBODY;
	tell(c, ok, text);
	cluster_note(c, ok ? TIMELINE_SWITCHOVER_END : TIMELINE_SWITCHOVER_FAILED, CLUSTER_NOBODY, "%s", text);
	cluster_log(c, ok ? LOG_LEVEL_INFO : LOG_LEVEL_WARN, "switchover %s: %.200s", ok ? "done" : "failed", text);
}

/* Gives up a running switchover. */
void switchover_cancel(struct cluster *c, uint64_t now_ms, const char *why)
{
	if (c->switchover.stage == SWITCHOVER_NONE)
		return;
	if (c->master != CLUSTER_NOBODY)
		member_ask_now(&c->members[c->master], now_ms); /* RESUME should not wait for the next heartbeat */
	finish(c, false, "given up: %.200s", why);
}

/* ---- choosing the target */

static bool is_candidate(const struct cluster *c, unsigned n)
{
	bool must_be_fit = c->switchover.cause == SWITCHOVER_FOR_UNFIT ||
			   c->switchover.cause == SWITCHOVER_FOR_PLACEMENT ||
			   (c->switchover.cause == SWITCHOVER_FOR_STOP && c->drains);

	return n != c->master && c->membership.entries[n].state == MEMBERS_VOTER &&
	       (c->switchover.target == CLUSTER_NOBODY || n == c->switchover.target) &&
	       !(c->switchover.cause == SWITCHOVER_FOR_STOP && c->members[n].local) &&
	       (!must_be_fit || member_fit(c, &c->members[n]));
}

static bool can_take_over(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];

	return is_candidate(c, n) && member_usable(m) && member_keeps_up(m) && !member_silent(c, m, now_ms);
}

/* Between regions one late answer is no reason to give a switchover up: the target gets time for a new connection. */
static bool still_can_take_over(const struct cluster *c, uint64_t now_ms)
{
	uint64_t heard_ms = c->members[c->switchover.target].silent_since_ms, grace_ms = distance_of(c, 4);

	return can_take_over(c, c->switchover.target, now_ms - heard_ms > grace_ms ? now_ms - grace_ms : heard_ms);
}

static bool is_nearer_to_master(const struct cluster *c, unsigned a, unsigned b)
{
	return c->master != CLUSTER_NOBODY && distance_is_much_shorter(distance_between(c, c->master, a),
								       distance_between(c, c->master, b), NEARER_MS);
}

/* Whether the master has unarchived records that are older than the log of n. */
static bool would_leave_gap(const struct cluster *c, unsigned n)
{
	const struct wire_node_status *s = c->master == CLUSTER_NOBODY ? NULL : &c->members[c->master].status;

	return s != NULL && s->archive.archived_lsn != 0 && s->first_lsn <= s->archive.archived_lsn + 1 &&
	       c->members[n].status.first_lsn > s->archive.archived_lsn + 1;
}

/* Unless the operator has listed hosts, the application is probably near the old master. */
static bool is_better_target(const struct cluster *c, unsigned a, unsigned b)
{
	if (member_fit(c, &c->members[a]) != member_fit(c, &c->members[b]))
		return member_fit(c, &c->members[a]);
	if (placement_broken_links(c, a) != placement_broken_links(c, b)) /* One host's firewall affects all. */
		return placement_broken_links(c, a) < placement_broken_links(c, b);
	if (would_leave_gap(c, a) != would_leave_gap(c, b))
		return would_leave_gap(c, b);
	if (placement_is_listed(c, a) != placement_is_listed(c, b))
		return placement_is_listed(c, a);
	if (is_nearer_to_master(c, a, b) || is_nearer_to_master(c, b, a))
		return is_nearer_to_master(c, a, b);
	return wal_pos_cmp(c->members[a].status.last, c->members[b].status.last) > 0;
}

static unsigned best_target(const struct cluster *c, uint64_t now_ms)
{
	unsigned best = CLUSTER_NOBODY;
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (can_take_over(c, n, now_ms) && (best == CLUSTER_NOBODY || is_better_target(c, n, best)))
			best = n;
	return best;
}

static bool has_running_candidate(const struct cluster *c)
{
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (is_candidate(c, n) && member_runs(&c->members[n]))
			return true;
	return false;
}

/* With hosts, another supervisor may have moved the master since the last heartbeat. */
static bool master_is_known(const struct cluster *c)
{
	return c->phase == PHASE_SERVING && (!c->hosts || c->members[c->master].status_ms >= c->switchover.begun_ms);
}

/* A master that lacks these voters still serves reads, but its successor would serve nothing. */
static bool has_quorum(const struct cluster *c, uint64_t now_ms)
{
	uint32_t up = 0;

	for (unsigned n = 0; n < c->count; n++)
		up |= (uint32_t)(member_usable(&c->members[n]) && !member_silent(c, &c->members[n], now_ms)) << n;
	up |= 1u << c->master;
	return quorum_elects(c, up) && quorum_acknowledges(c, up);
}

static void refuse(struct cluster *c, uint64_t now_ms)
{
	unsigned target = c->switchover.target;
	char why[CLUSTER_TEXT_MAX];

	if (!master_is_known(c))
		snprintf(why, sizeof(why), "there is no master to hand over from: %.180s",
			 c->phase == PHASE_SERVING ? "it does not answer" : c->reason);
	else if (best_target(c, now_ms) != CLUSTER_NOBODY)
		snprintf(why, sizeof(why), "too few voters are up for a new master to be elected and to commit");
	else if (target >= c->count)
		snprintf(why, sizeof(why), "there is no replica that is up");
	else
		snprintf(why, sizeof(why), NODE_NAME_FMT " is %s", NODE_NAME(target),
			 c->membership.entries[target].state == MEMBERS_VOTER ? "not up" : "not a voting member");
	c->switchover.stage = SWITCHOVER_NONE;
	tell(c, false, why);
}

static void begin_drain(struct cluster *c, unsigned target, uint64_t now_ms)
{
	const char *why = c->switchover.cause == SWITCHOVER_FOR_PLACEMENT ? "its host is in preferred_hosts"
									  : c->members[c->master].status.unfit;

	cluster_log(c, LOG_LEVEL_INFO, "switchover " NODE_NAME_FMT "->" NODE_NAME_FMT " begins", NODE_NAME(c->master),
		    NODE_NAME(target));
	cluster_note(c, TIMELINE_SWITCHOVER_BEGIN, target, "from " NODE_NAME_FMT " to " NODE_NAME_FMT "%s%.180s",
		     NODE_NAME(c->master), NODE_NAME(target), why[0] == '\0' ? "" : ": ", why);
	c->switchover.stage = SWITCHOVER_DRAIN;
	c->switchover.begun_ms = now_ms;
	c->switchover.target = target;
	c->switchover.drain_accepted = false;
	c->switchover.deadline_ms = now_ms + CLUSTER_SWITCHOVER_MS;
	member_ask_now(&c->members[c->master], now_ms);
	member_ask_now(&c->members[target], now_ms);
}

/* A master that is unfit, or stops, cannot wait for long. `status` then reports the gap. A switchover for another cause
 * gives way, because handover.c replaces no master while one runs. */
static void await_archive(struct cluster *c, unsigned target, uint64_t now_ms)
{
	const bool must_go = c->switchover.cause == SWITCHOVER_FOR_UNFIT || c->switchover.cause == SWITCHOVER_FOR_STOP;
	const bool can_wait = !must_go && member_fit(c, &c->members[c->master]);
	char why[CLUSTER_TEXT_MAX];

	c->switchover.deadline_ms = c->switchover.begun_ms + (can_wait ? CLUSTER_ARCHIVE_MS : CLUSTER_CHOOSE_MS);
	if (now_ms < c->switchover.deadline_ms)
		return;
	if (must_go) {
		begin_drain(c, target, now_ms);
		return;
	}
	snprintf(why, sizeof(why),
		 "the archive ends at LSN %" PRIu64 ", before the log of " NODE_NAME_FMT
		 " begins, and would get a gap: repair the archive, or choose an older node",
		 c->members[c->master].status.archive.archived_lsn, NODE_NAME(target));
	c->switchover.stage = SWITCHOVER_NONE;
	tell(c, false, why);
}

static void choose_progress(struct cluster *c, uint64_t now_ms)
{
	bool known = master_is_known(c);
	unsigned target = known && has_quorum(c, now_ms) ? best_target(c, now_ms) : CLUSTER_NOBODY;

	if (known && c->switchover.target == c->master)
		finish(c, true, NODE_NAME_FMT " is already the master", NODE_NAME(c->master));
	else if (target != CLUSTER_NOBODY && would_leave_gap(c, target))
		await_archive(c, target, now_ms);
	else if (target != CLUSTER_NOBODY)
		begin_drain(c, target, now_ms);
	else if (now_ms >= c->switchover.deadline_ms || (known && !has_running_candidate(c)))
		refuse(c, now_ms);
}

void switchover_begin(struct cluster *c, unsigned target, enum switchover_cause cause, uint64_t now_ms)
{
	if (c->switchover.stage != SWITCHOVER_NONE) {
		struct cluster_action *a = cluster_emit(c, CLUSTER_SWITCHOVER_DONE, CLUSTER_NOBODY);

		assert(cause == SWITCHOVER_FOR_OPERATOR); /* the core begins none while one runs */
		a->u.ok = false;
		snprintf(a->text, sizeof(a->text), "another switchover is under way");
		return;
	}
	c->switchover.cause = cause;
	if (c->hosts && watch_own_node(c) == CLUSTER_NOBODY) {
		tell(c, false, "this host has no member any more: ask another one");
		return;
	}
	c->switchover.target = target;
	c->switchover.begun_ms = now_ms;
	if (c->phase != PHASE_SERVING && (!c->hosts || c->outdated || c->phase == PHASE_STOPPING)) {
		refuse(c, now_ms);
		return;
	}
	c->switchover.stage = SWITCHOVER_CHOOSE;
	c->switchover.deadline_ms = now_ms + CLUSTER_CHOOSE_MS;
	choose_progress(c, now_ms);
	if (c->switchover.stage == SWITCHOVER_CHOOSE)
		request_heartbeats_now(c, now_ms);
}

void switchover_on_master_change(struct cluster *c, uint64_t now_ms)
{
	bool still_open = c->switchover.stage == SWITCHOVER_CHOOSE && c->switchover.cause == SWITCHOVER_FOR_OPERATOR;

	if (c->switchover.stage != SWITCHOVER_ELECT && !still_open)
		switchover_cancel(c, now_ms, "the master has changed");
}

/* ---- handing over */

void switchover_on_drain(struct cluster *c, uint64_t now_ms)
{
	const struct wire_node_status *s;

	if (c->switchover.stage != SWITCHOVER_DRAIN || c->master == CLUSTER_NOBODY)
		return;
	s = &c->members[c->master].status;
	if (s->accepted)
		c->switchover.drain_accepted = true;
	else
		switchover_cancel(c, now_ms, s->reason[0] == '\0' ? "the master refused to drain" : s->reason);
}

bool switchover_polls(const struct cluster *c, unsigned n)
{
	if (c->switchover.stage == SWITCHOVER_CHOOSE)
		return is_candidate(c, n);
	if (c->switchover.stage == SWITCHOVER_ELECT)
		return c->phase == PHASE_SERVING && n == c->master;
	return (c->switchover.stage == SWITCHOVER_DRAIN || c->switchover.stage == SWITCHOVER_CATCH_UP) &&
	       (n == c->master || n == c->switchover.target);
}

static void drain_progress(struct cluster *c)
{
	const struct wire_node_status *s = &c->members[c->master].status;

	if (!c->switchover.drain_accepted || !s->draining || s->committed_lsn != s->last.lsn)
		return;
	c->switchover.goal = s->last;
	c->switchover.stage = SWITCHOVER_CATCH_UP;
}

static void catch_up_progress(struct cluster *c, uint64_t now_ms)
{
	const struct member *target = &c->members[c->switchover.target];
	char why[64];

	if (wal_pos_cmp(target->status.last, c->switchover.goal) != 0)
		return;
	placement_on_hand_over(c);
	c->switchover.stage = SWITCHOVER_ELECT;
	c->switchover.deadline_ms = now_ms + CLUSTER_SWITCHOVER_MS + distance_of(c, DISTANCE_FIRST_COMMIT);
	c->preferred = c->switchover.target;
	c->last_failed = CLUSTER_NOBODY;
	c->lost_ms = now_ms;
	snprintf(why, sizeof(why), "switchover to " NODE_NAME_FMT, NODE_NAME(c->switchover.target));
	election_note_outage(c, true, c->switchover.begun_ms, why);
	election_start(c, ELECTION_SWITCHOVER, now_ms, why);
}

/* With hosts, the new master may commit before it has its lease. Until then it answers 503 to GET /master. */
static void elect_progress(struct cluster *c, uint64_t now_ms)
{
	unsigned target = c->switchover.target;

	if (cluster_serves(c) && c->master == target)
		finish(c, true, NODE_NAME_FMT " is the master of term %" PRIu64, NODE_NAME(target), c->term);
	else if (c->phase == PHASE_SERVING && c->master != target)
		finish(c, false, NODE_NAME_FMT " took over instead of " NODE_NAME_FMT, NODE_NAME(c->master),
		       NODE_NAME(target));
	else if (now_ms >= c->switchover.deadline_ms)
		finish(c, false, "no new master within %u ms: %.180s", CLUSTER_SWITCHOVER_MS,
		       c->phase == PHASE_SERVING ? "the target has no lease" : c->reason);
}

void switchover_progress(struct cluster *c, uint64_t now_ms)
{
	char why[CLUSTER_TEXT_MAX];

	if (c->switchover.stage == SWITCHOVER_NONE)
		return;
	if (c->switchover.stage == SWITCHOVER_CHOOSE) {
		choose_progress(c, now_ms);
		return;
	}
	if (c->switchover.stage == SWITCHOVER_ELECT) {
		elect_progress(c, now_ms);
		return;
	}
	if (!still_can_take_over(c, now_ms)) {
		snprintf(why, sizeof(why), NODE_NAME_FMT " is not up any more", NODE_NAME(c->switchover.target));
		switchover_cancel(c, now_ms, why);
		return;
	}
	if (now_ms >= c->switchover.deadline_ms) {
		snprintf(why, sizeof(why), "%s within %u ms",
			 c->switchover.stage == SWITCHOVER_DRAIN ? "the master did not finish its writes"
								 : "the target did not catch up",
			 CLUSTER_SWITCHOVER_MS);
		switchover_cancel(c, now_ms, why);
		return;
	}
	if (c->switchover.stage == SWITCHOVER_DRAIN)
		drain_progress(c);
	if (c->switchover.stage == SWITCHOVER_CATCH_UP)
		catch_up_progress(c, now_ms);
}
