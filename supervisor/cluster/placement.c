/*
 * placement.c - moves the master to a host of the setting `preferred_hosts`, by an ordinary switchover.
 *
 * Three rules keep the master from moving back and forth:
 * (1) Only the supervisor beside the master moves it, and only to a host with the same list. That host is in its own
 *     list, so it will not move the master again.
 * (2) Each move doubles the wait in advance, so nobody has to witness a failure. The wait returns to normal when a
 *     listed master has served for PLACEMENT_TRIAL_MS or hands over as planned, and when the list changes.
 * (3) An operator's switchover suspends the moves until another node serves in a later term.
 *
 * Safety depends on none of this. Heartbeats and surveys bring the core here often enough, so it needs no timer.
 */
#include "supervisor/cluster/cluster.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/base/planted.h"
#include "supervisor/cluster/cluster_internal.h"

#define LAPSE_MS   1000u /* A voter under load may lag or respond late for so long, and still counts as fit. */
#define DISTANT_MS 15u   /* A smaller gain is not worth a notice. */

bool placement_is_listed(const struct cluster *c, unsigned n)
{
	return (c->placement.survey.listed >> n & 1) != 0;
}

unsigned placement_broken_links(const struct cluster *c, unsigned n)
{
	return c->placement.survey.broken_links[n];
}

/* ---- the record */

const struct placement_record *cluster_placement_record(const struct cluster *c)
{
	return &c->placement.record;
}

static void merge_suspension(struct cluster *c, uint64_t term, uint64_t master)
{
	struct placement_suspension *own = &c->placement.record.suspension;

	if (term > own->term || (term == own->term && master > own->master))
		*own = (struct placement_suspension){term, master};
}

static void merge_backoff(struct cluster *c, uint64_t version, uint64_t doublings)
{
	struct placement_backoff *own = &c->placement.record.backoff;

	if (version > own->version || (version == own->version && doublings > own->doublings))
		*own = (struct placement_backoff){version, MIN(doublings, PLACEMENT_DOUBLINGS_MAX)};
}

void placement_merge(struct cluster *c, const struct placement_record *record)
{
	if (!PLANTED(BUG_SUSPENSION_LOST))
		merge_suspension(c, record->suspension.term, record->suspension.master);
	merge_backoff(c, record->backoff.version, record->backoff.doublings);
}

static void set_doublings(struct cluster *c, uint64_t doublings)
{
	const struct placement_backoff *own = &c->placement.record.backoff;

	if (doublings != own->doublings && !PLANTED(BUG_NO_BACKOFF))
		merge_backoff(c, own->version + 1, doublings);
}

static uint64_t wait_ms(const struct cluster *c)
{
	return (uint64_t)PLACEMENT_WAIT_MS << c->placement.record.backoff.doublings;
}

void placement_on_hand_over(struct cluster *c)
{
	if (placement_is_listed(c, c->master) && c->switchover.cause != SWITCHOVER_FOR_UNFIT)
		set_doublings(c, 0);
}

void placement_on_command(struct cluster *c)
{
	c->placement.follows_command = c->placement.survey.is_used;
}

/* The target is recorded as soon as its election begins, because this supervisor may not live to see the end. */
static void update_suspension(struct cluster *c)
{
	const struct placement_suspension *own = &c->placement.record.suspension;

	if (!c->placement.follows_command) {
		if (own->master != 0 && cluster_serves(c) && cluster_number(c, c->master) != own->master)
			merge_suspension(c, c->term, 0);
		return;
	}
	if (c->master != CLUSTER_NOBODY)
		merge_suspension(c, c->term, cluster_number(c, c->master));
	else if (c->switchover.stage == SWITCHOVER_ELECT)
		merge_suspension(c, c->term, cluster_number(c, c->switchover.target));
	c->placement.follows_command = c->switchover.stage != SWITCHOVER_NONE;
}

/* ---- moving */

static enum placement_state state_of(const struct cluster *c)
{
	const struct placement_survey *survey = &c->placement.survey;

	if (!survey->is_used || !cluster_serves(c) || placement_is_listed(c, c->master))
		return PLACEMENT_SETTLED;
	if (c->placement.record.suspension.master != 0)
		return PLACEMENT_SUSPENDED;
	if ((survey->listed & members_new_set(&c->membership)) == 0)
		return PLACEMENT_SETTLED;
	if (survey->is_restarting)
		return PLACEMENT_RESTARTING;
	if (survey->versions_differ)
		return PLACEMENT_VERSIONS_DIFFER;
	return (survey->agreeing >> c->master & 1) != 0 ? PLACEMENT_WAITING : PLACEMENT_LISTS_DIFFER;
}

static bool is_eligible(const struct cluster *c, unsigned n)
{
	bool agrees = (c->placement.survey.agreeing >> n & 1) != 0 || PLANTED(BUG_ANY_LIST);

	return placement_is_listed(c, n) && agrees && c->membership.entries[n].state == MEMBERS_VOTER &&
	       placement_broken_links(c, n) == 0 && member_fit(c, &c->members[n]);
}

static void watch_voter(struct cluster *c, unsigned n, bool may_move, uint64_t now_ms)
{
	struct member *m = &c->members[n];

	if (!may_move || !is_eligible(c, n) || m->status.pid != m->fit.pid || now_ms - m->fit.seen_ms > LAPSE_MS)
		m->fit.since_ms = now_ms;
	m->fit.pid = m->status.pid;
	if (member_keeps_up(m) && !member_silent(c, m, now_ms))
		m->fit.seen_ms = now_ms;
}

void placement_progress(struct cluster *c, uint64_t now_ms)
{
	struct placement *p = &c->placement;
	bool is_steady = c->phase == PHASE_SERVING && c->members[c->master].local && c->term == p->term &&
			 c->switchover.stage == SWITCHOVER_NONE;
	bool may_move;

	update_suspension(c);
	p->term = c->term;
	if (!is_steady)
		p->steady_since_ms = now_ms;
	else if (cluster_serves(c) && placement_is_listed(c, c->master) &&
		 now_ms - p->steady_since_ms >= PLACEMENT_TRIAL_MS)
		set_doublings(c, 0);
	may_move = is_steady && state_of(c) == PLACEMENT_WAITING && !c->change.asked &&
		   members_pending(&c->membership) == MEMBERS_NOBODY;
	for (unsigned n = 0; n < c->count; n++)
		watch_voter(c, n, may_move, now_ms);
}

static void move(struct cluster *c, unsigned target, uint64_t now_ms)
{
	cluster_log(c, LOG_LEVEL_INFO, NODE_NAME_FMT " is on a preferred host, and has been fit for %" PRIu64 " s",
		    NODE_NAME(target), wait_ms(c) / 1000);
	set_doublings(c, c->placement.record.backoff.doublings + 1);
	switchover_begin(c, target, SWITCHOVER_FOR_PLACEMENT, now_ms);
}

/* A move begins only here, while the survey is fresh. */
void placement_on_survey(struct cluster *c, const struct placement_survey *survey, uint64_t now_ms)
{
	struct placement *p = &c->placement;

	if (p->has_survey && survey->list_hash != p->survey.list_hash)
		set_doublings(c, 0);
	placement_progress(c, now_ms); /* The time until now counts by the last survey. */
	p->survey = *survey;
	p->has_survey = true;
	placement_progress(c, now_ms);
	for (unsigned n = 0; n < c->count; n++) {
		if (c->members[n].fit.seen_ms == now_ms && now_ms - c->members[n].fit.since_ms >= wait_ms(c)) {
			move(c, n, now_ms);
			return;
		}
	}
}

/* ---- for the status */

struct placement_view cluster_placement_view(const struct cluster *c, uint64_t now_ms)
{
	struct placement_view v = {.state = state_of(c), .wait_ms = wait_ms(c), .nearer = CLUSTER_NOBODY};

	if (!cluster_serves(c) || placement_is_listed(c, c->master))
		return v;
	v.master_ms = v.nearer_ms = distance_to_majority(c, c->master, now_ms);
	for (unsigned n = 0; n < c->count; n++) {
		uint64_t ms = distance_to_majority(c, n, now_ms);

		if (member_fit(c, &c->members[n]) && ms < v.nearer_ms &&
		    distance_is_much_shorter(ms, v.master_ms, DISTANT_MS)) {
			v.nearer = n;
			v.nearer_ms = ms;
		}
	}
	return v;
}
