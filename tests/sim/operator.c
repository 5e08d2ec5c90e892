/*
 * operator.c - the work that a cluster over several hosts needs from outside: it is grown from one host to its layout,
 * hosts that stand by get the members that name them, and nodes that have forgotten are removed. A host that
 * has run as a cluster of its own is emptied first, but only when it has stopped by itself.
 */
#include "tests/sim/world.h"

#include <string.h>

#define HOSTS_MAX 5
#define LOOK_US   MS(50)
#define GROWTH_US MS(20000) /* without faults */

void operator_plan(struct world *w)
{
	static const char *const layouts[] = {"012", "012", "012",  "012",  "012",  "012",   "012",   "01",
					      "001", "011", "0012", "0112", "0123", "00012", "00112", "01234"};

	world_later(w, EV_OPERATOR, 0, LOOK_US, 0, 0);
	w->layout = "by --peers";
	if (w->peers.count > 0)
		return;
	w->layout = layouts[rng_below(&w->rng, sizeof(layouts) / sizeof(layouts[0]))];
	w->first_count = w->node_count = (unsigned)strspn(w->layout, "0");
	w->host_count = (unsigned)(w->layout[strlen(w->layout) - 1] - '0') + 1;
	if (w->host_count < HOSTS_MAX && rng_once_in(&w->rng, 4))
		w->host_count++; /* for nodes that are added later */
}

static void invite(const struct sim_supervisor *from, struct host *h)
{
	const struct members *members = cluster_agreed_members(from->cluster);
	struct supervisor_files *files = &h->supervisor.files;

	if (h->off || files->ever_started || !network_joins(from->host, h) || !members_name_hosts(members) ||
	    members_on_host(members, h->address) == 0)
		return;
	files->members = *members;
	files->ever_started = true;
	host_up(h);
}

/* False: the layout is complete. */
static bool grow(struct sim_supervisor *s)
{
	const struct members *members = cluster_agreed_members(s->cluster);
	const char *layout = s->world->layout;
	uint32_t n;

	host_faults_on_growth(s->world);
	if (members_pending(members) != MEMBERS_NOBODY || s->changes_asked > 0)
		return true;
	for (n = 0; layout[n] != '\0'; n++) {
		if (members->entries[n].state == MEMBERS_NONE) {
			supervisor_later(s, EV_CHANGE, n, 0, CHANGE_ADD, (uint64_t)(layout[n] - '0'));
			return true;
		}
	}
	return false;
}

static void remove_forgetful(struct sim_supervisor *s)
{
	uint32_t n;

	for (n = 0; n < s->world->node_count; n++)
		if (s->world->nodes[n].forgot && members_present(cluster_members(s->cluster)->entries[n].state) &&
		    rng_once_in(&s->world->rng, 4))
			supervisor_later(s, EV_CHANGE, n, 0, CHANGE_REMOVE, 0);
}

/* By its status: every node that is still a member is left out, or has caught up before it was noticed. A host
 * without members is never called. */
static bool has_stopped(const struct host *h)
{
	const struct sim_supervisor *s = &h->supervisor;
	uint32_t members = members_on_host(check_committed_members(h->world), h->address), n;
	struct cluster_node_view node;
	struct cluster_view view;

	if (!s->alive)
		return false;
	view = cluster_view(s->cluster);
	for (n = 0; n < SIM_NODES_MAX && !view.outdated; n++) {
		node = cluster_node_view(s->cluster, n, host_now_ms(h));
		if ((members >> n & 1) && h->world->nodes[n].forgot && node.present && (!node.forgot || node.running) &&
		    node.status.log_members.version < check_committed_members(h->world)->version)
			return false;
	}
	return true;
}

static void empty_astray_host(struct world *w)
{
	struct host *h = w->astray;
	uint32_t n;

	trace(w, "the operator empties host%u", h->index + 1);
	host_power_off(h);
	h->supervisor.files = (struct supervisor_files){.checker = w->checker};
	for (n = 0; n < SIM_NODES_MAX; n++)
		if (w->nodes[n].forgot)
			disk_clear(&w->nodes[n].disk);
	w->astray = NULL;
	host_up_later(h, MS(10));
}

void operator_act(struct world *w)
{
	struct sim_supervisor *s = &faults_any_host(w)->supervisor;
	uint32_t h;

	world_later(w, EV_OPERATOR, 0, LOOK_US, 0, 0);
	if (w->faults.end_us == 0 && w->now_us > GROWTH_US)
		violated(w, "the cluster does not grow to its layout, though there are no faults");
	if (w->peers.count > 0) {
		peers_operate(w);
		return;
	}
	if (w->astray != NULL && has_stopped(w->astray))
		empty_astray_host(w);
	if (!s->alive)
		s = &w->hosts[0].supervisor;
	if (!s->alive || s->paused_us > w->now_us || s->host == w->astray)
		return;
	for (h = 0; h < w->host_count; h++)
		invite(s, &w->hosts[h]);
	if (w->astray == NULL)
		remove_forgetful(s);
	if (recovery_refused_learner(w) != NULL)
		supervisor_later(s, EV_CHANGE, recovery_refused_learner(w)->seat, 0, CHANGE_REMOVE, 0);
	if (w->healed_us == 0 && !grow(s) && w->faults.end_us == 0)
		faults_begin(w);
}
