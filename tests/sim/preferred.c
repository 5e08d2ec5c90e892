/* preferred.c - see preferred.h. The survey is that of supervisor/net/placement_report.c. */
#include "tests/sim/preferred.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "tests/sim/world.h"

#define AWAY_US  MS(1500)
#define WAIT_US  (MS(PLACEMENT_WAIT_MS) * 99 / 100) /* A host's clock may run fast. */
#define TRIAL_US (MS(PLACEMENT_TRIAL_MS) * 99 / 100)

static uint32_t draw_list(struct world *w)
{
	if (rng_once_in(&w->rng, 4))
		return (uint32_t)rng_below(&w->rng, 1u << w->host_count);
	return 1u << faults_any_host(w)->index;
}

void preferred_plan(struct world *w)
{
	const uint32_t common = draw_list(w);
	const bool lists_differ = rng_once_in(&w->rng, 3);

	for (struct host *h = w->hosts; h < w->hosts + w->host_count; h++) {
		h->preferred.list = lists_differ ? draw_list(w) : common;
		trace(w, "host%u prefers the hosts %x", h->index + 1, h->preferred.list);
	}
	w->preferred.masters_fail = rng_once_in(&w->rng, 2);
	w->faults.length_us = rng_between(&w->rng, 5 * WAIT_US, 15 * WAIT_US);
	w->faults.gap_max_us = rng_between(&w->rng, WAIT_US, 4 * WAIT_US);
	w->think_max_us *= 8;
}

void preferred_on_report(const struct sim_supervisor *from, struct sim_supervisor *s)
{
	struct preferred_host *own = &s->host->preferred;
	struct world *w = s->world;

	if (!w->preferred.is_used || !from->alive || !s->alive || (w->healed_us == 0 && rng_once_in(&w->rng, 3)))
		return;
	own->heard_us[from->host->index] = w->now_us;
	if (from->host->preferred.chosen_term > own->chosen_term)
		own->chosen_term = from->host->preferred.chosen_term;
	super_feed(s, &(struct cluster_event){.type = CLUSTER_PLACEMENT,
					      .u.placement = cluster_placement_record(from->cluster)});
}

static struct placement_survey survey_of(const struct sim_supervisor *s)
{
	const struct preferred_host *own = &s->host->preferred;
	const struct world *w = s->world;
	struct placement_survey survey = {.list_hash = own->list};

	for (const struct host *h = w->hosts; h < w->hosts + w->host_count; h++) {
		uint32_t nodes = members_on_host(cluster_members(s->cluster), h->address);

		if (own->list >> h->index & 1)
			survey.listed |= nodes;
		if (h != s->host && w->now_us - own->heard_us[h->index] > AWAY_US)
			continue;
		if (h->preferred.list == own->list)
			survey.agreeing |= nodes;
		survey.is_used |= h->preferred.list != 0;
		if (h->preferred.restart_end_us <= w->now_us)
			continue;
		if (h->index % 2 == 0)
			survey.is_restarting = true;
		else
			survey.versions_differ = true;
	}
	return survey;
}

static void check_move(struct sim_supervisor *s)
{
	struct preferred_host *own = &s->host->preferred;
	struct world *w = s->world;
	const uint64_t term = cluster_view(s->cluster).term, gap_us = w->now_us - own->moved_us;
	const unsigned host = s->host->index + 1;

	if (term == w->preferred.placed_term)
		violated(w, "back and forth: host%u moves the master that a move placed in term %" PRIu64, host, term);
	if (gap_us >= TRIAL_US)
		own->moves = 0;
	if (gap_us < WAIT_US << own->moves)
		violated(w, "back and forth: host%u moves the master %" PRIu64 " ms after its move number %u", host,
			 gap_us / 1000, own->moves);
	if (term == own->chosen_term)
		violated(w, "host%u moves the master that an operator chose in term %" PRIu64, host, term);
	if (w->now_us - own->paused_us < WAIT_US)
		violated(w, "host%u moves the master during a restart or an upgrade", host);
	own->moves++;
	own->moved_us = w->now_us;
	own->moving_process = s->process;
	w->totals.placements++;
}

void preferred_on_round(struct sim_supervisor *s)
{
	struct preferred_host *own = &s->host->preferred;
	struct world *w = s->world;
	struct placement_survey survey;

	if (!w->preferred.is_used || !s->alive || !members_name_hosts(cluster_members(s->cluster)))
		return;
	if (w->healed_us == 0 && rng_once_in(&w->rng, 500))
		own->restart_end_us = w->now_us + rng_below(&w->rng, 2 * WAIT_US);
	survey = survey_of(s);
	if (survey.is_restarting || survey.versions_differ)
		own->paused_us = w->now_us;
	own->surveyed_process = s->process;
	super_feed(s, &(struct cluster_event){.type = CLUSTER_SURVEY, .u.survey = &survey});
}

bool preferred_on_command(struct sim_supervisor *s)
{
	struct preferred_host *own = &s->host->preferred;
	bool for_restart = s->world->preferred.is_used && rng_once_in(&s->world->rng, 3);

	own->expects_suspension = !for_restart && own->list != 0 && own->surveyed_process == s->process;
	return for_restart;
}

static void fail_soon(struct world *w, const struct node *master)
{
	event_add(w, (struct event){.at_us = w->now_us + rng_below(&w->rng, WAIT_US),
				    .kind = EV_DIES,
				    .node = master->index,
				    .process = master->process,
				    .a = DEATH_KILLED,
				    .b = SIGKILL});
}

static void on_note(struct sim_supervisor *s, const struct cluster_action *a)
{
	struct preferred_host *own = &s->host->preferred;
	struct world *w = s->world;

	if (a->u.note.kind == TIMELINE_SWITCHOVER_BEGIN && strstr(a->text, "preferred_hosts") != NULL) {
		check_move(s);
		if (w->preferred.masters_fail && w->healed_us == 0)
			fail_soon(w, &w->nodes[a->node]);
	} else if (a->u.note.kind == TIMELINE_SWITCHOVER_BEGIN) {
		for (uint32_t h = 0; h < w->host_count; h++)
			w->hosts[h].preferred.moves = 0;
	} else if (a->u.note.kind == TIMELINE_SWITCHOVER_END || a->u.note.kind == TIMELINE_SWITCHOVER_FAILED) {
		if (a->u.note.kind == TIMELINE_SWITCHOVER_END && own->moving_process == s->process)
			w->preferred.placed_term = a->u.note.term;
		own->moving_process = 0;
	}
}

void preferred_on_action(struct sim_supervisor *s, const struct cluster_action *a)
{
	if (!s->world->preferred.is_used)
		return;
	if (a->type == CLUSTER_NOTE)
		on_note(s, a);
	else if (a->type == CLUSTER_SWITCHOVER_DONE && a->u.ok && s->host->preferred.expects_suspension)
		s->host->preferred.chosen_term = cluster_view(s->cluster).term;
}

const char *preferred_trouble(const struct node *master)
{
	const struct members *members = &master->master.versions.force;
	const struct placement_suspension *suspension = &master->host->supervisor.files.placement.suspension;
	const uint32_t list = master->host->preferred.list;
	const struct world *w = master->world;

	if ((list >> master->host->index & 1) || !members_name_hosts(members) || master->checker->lossy)
		return NULL;
	if (suspension->master == master->number ||
	    (suspension->master != 0 && suspension->term >= master->master.term))
		return NULL;
	for (const struct host *h = w->hosts; h < w->hosts + w->host_count; h++)
		if ((list >> h->index & 1) && h->preferred.list == list &&
		    (members_on_host(members, h->address) & members_new_set(members)) != 0)
			return "the master does not move to a preferred host";
	return NULL;
}
