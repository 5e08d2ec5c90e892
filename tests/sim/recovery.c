/*
 * recovery.c - invariant (7) of check.c: the cluster recovers when the faults end.
 *
 * Over several hosts the fault of one host may outlast the others. The remaining hosts must then serve writes and reads,
 * with all their voters, before that fault ends too.
 */
#include "tests/sim/world.h"

#include <inttypes.h>
#include <stdio.h>

#define LOOK_US     MS(20)
#define PROGRESS_US MS(90000) /* until everything must be well; the longest grace of the product is 60 s */
#define PATIENCE_US (PROGRESS_US / 4)
#define REFUSED_US  MS(10000) /* until the operator attends to a refused learner */

/* With async durability a replica may hold committed records that a failover has passed over: people have to look. */
static bool is_refused(const struct node *n, const struct node *master)
{
	const struct sender *s = &master->master.senders[n->seat];
	const struct member_versions *versions = &master->master.versions;
	bool needs_majority = !master->master.ready || versions->committed.version < versions->force.version;
	struct walsender_status status;

	if (!master->checker->lossy || s->walsender == NULL)
		return false;
	if (needs_majority && n->disk.visible_lsn > master->disk.visible_lsn && n->disk.last.term < master->master.term)
		return true; /* it takes no snapshot that is older than what its readers see */
	status = walsender_get_status(s->walsender);
	return status.state == WALSENDER_REFUSED;
}

static const struct node *newest_master(const struct world *w)
{
	const struct node *master = NULL;
	uint32_t i;

	for (i = 0; i < w->node_count; i++)
		if (w->nodes[i].master.running && !w->nodes[i].forgot && w->nodes[i].checker == w->checker &&
		    (master == NULL || w->nodes[i].master.term > master->master.term))
			master = &w->nodes[i];
	return master;
}

static bool has_quorums(const struct world *w, const struct members *members, uint32_t nodes)
{
	struct members_quorum quorums[2];
	unsigned count =
	    members_quorums(members, w->durability == DURABILITY_ALL ? DURABILITY_ALL : DURABILITY_QUORUM, quorums);
	uint32_t seats = 0, i;

	for (i = 0; i < SIM_NODES_MAX; i++)
		if ((nodes >> i & 1) && node_state_in(&w->nodes[i], members) != MEMBERS_NONE)
			seats |= 1u << w->nodes[i].seat;
	while (count-- > 0)
		if ((unsigned)__builtin_popcount(quorums[count].nodes & seats) < quorums[count].acks)
			return false;
	return members_name_hosts(members);
}

static uint32_t damaged_nodes(const struct world *w)
{
	const struct node *master = newest_master(w);
	uint32_t nodes = 0, i;

	for (i = 0; i < w->node_count; i++)
		if (w->nodes[i].checker != w->checker || w->nodes[i].forgot || w->nodes[i].disk.rotten ||
		    !standing_counts(w->nodes[i].disk.standing) || (master != NULL && is_refused(&w->nodes[i], master)))
			nodes |= 1u << i;
	return nodes;
}

/* Their supervisors never start them again, even if an outdated log counts on them. */
static uint32_t removed_nodes(const struct world *w)
{
	uint32_t nodes = 0, i;

	for (i = 0; i < w->node_count; i++)
		if (node_state_in(&w->nodes[i], &w->nodes[i].host->supervisor.files.members) == MEMBERS_REMOVED)
			nodes |= 1u << i;
	return nodes;
}

/* The members count that the most advanced of the remaining logs has, and those that a master has in force. */
bool recovery_is_possible(const struct world *w, uint32_t without)
{
	uint32_t able = ~(without | damaged_nodes(w) | removed_nodes(w)), i;
	const struct disk *best = NULL;
	struct disk_state state;

	for (i = 0; i < w->node_count; i++) {
		const struct node *n = &w->nodes[i];

		if (n->master.running && !n->forgot && n->checker == w->checker &&
		    !has_quorums(w, &n->master.versions.force, able))
			return false;
		if ((able >> i & 1) && (best == NULL || wal_pos_cmp(n->disk.last, best->last) > 0))
			best = &n->disk;
	}
	return best != NULL && disk_state_at(best, best->last.lsn, &state) &&
	       has_quorums(w, check_members_of(w, &state), able) &&
	       (w->checker->lossy || has_quorums(w, check_committed_members(w), able));
}

/* A supervisor learns the members from nodes. It cannot, if all that it knows were removed while it was away. */
static bool is_left_behind(const struct sim_supervisor *s, const struct node *master)
{
	const struct members *members = &master->master.versions.force;
	uint32_t i;

	for (i = 0; i < SIM_NODES_MAX && s->alive; i++)
		if (members_present(cluster_agreed_members(s->cluster)->entries[i].state) &&
		    members_present(members->entries[i].state) &&
		    members_number(cluster_agreed_members(s->cluster), i) == members_number(members, i))
			return false;
	return s->alive;
}

static bool is_member(const struct node *n, const struct node *master)
{
	return n->checker == master->checker && members_present(node_state_in(n, &master->master.versions.force));
}

static const struct node *refused_learner(const struct node *master)
{
	const struct members *members = &master->master.versions.force;
	uint32_t pending = members_pending(members);
	const struct node *n =
	    pending != MEMBERS_NOBODY ? node_in_seat(master->world, master->checker, members, pending) : NULL;

	return n != NULL && is_refused(n, master) ? n : NULL;
}

/* Each *_trouble() says what is not well yet; NULL: nothing. */

static const char *node_trouble(const struct node *n, const struct node *master)
{
	if (!is_member(n, master))
		return n->alive && !is_left_behind(&n->host->supervisor, master)
			   ? "the process of a former member lives"
			   : NULL;
	if (!n->up || (n->rebuilding && !is_refused(n, master)))
		return "a node is down, or does not count yet";
	if (n == master || is_refused(n, master))
		return NULL;
	if (!n->replica.running || n->disk.last_checksum != master->disk.last_checksum ||
	    n->disk.visible_lsn != n->disk.last.lsn || n->disk.promised_term != master->master.term)
		return "a replica does not have all that its master has";
	return NULL;
}

static const char *supervisor_trouble(const struct sim_supervisor *s, const struct node *master)
{
	const struct members *members = &master->master.versions.force;
	struct cluster_view view;

	if (s->host->is_absent || members_on_host(members, s->host->address) == 0 ||
	    (s->host->index > 0 && !members_name_hosts(members)))
		return NULL;
	if (!s->alive)
		return "a host has no supervisor";
	view = cluster_view(s->cluster);
	if (view.master != master->seat)
		return "a supervisor does not know the master";
	if (!members_equal(cluster_members(s->cluster), members))
		return "a supervisor has other members than the master";
	if (refused_learner(master) != NULL)
		return NULL; /* the learner waits to be removed */
	if (view.changing || view.ending)
		return "a change of the members is not completed";
	return s->changes_asked > 0 ? "a change of the members is not answered" : NULL;
}

static const char *service_trouble(const struct world *w, const struct node *master)
{
	if (master == NULL)
		return "there is no master";
	if (!master->up || !master->master.ready || !master->accepting || master->master.draining)
		return "the master does not serve";
	if (w->totals.acked == w->acked_at_heal)
		return "no write is acknowledged";
	return w->totals.reads == w->reads_at_heal ? "no read is answered" : NULL;
}

static const char *trouble_beside_fault(const struct world *w, const struct node *master)
{
	const char *trouble = service_trouble(w, master);
	uint32_t i;

	if (trouble == NULL && master->host == w->faults.lasting)
		return w->faults.lasting_pair ? NULL : "no other host takes over";
	for (i = 0; i < w->node_count && trouble == NULL; i++)
		if (w->nodes[i].host != w->faults.lasting && !w->nodes[i].forgot && is_member(&w->nodes[i], master) &&
		    members_votes(node_state_in(&w->nodes[i], &master->master.versions.force)))
			trouble = node_trouble(&w->nodes[i], master);
	return trouble;
}

static const char *any_trouble(const struct world *w, const struct node *master)
{
	const char *trouble = service_trouble(w, master);
	uint32_t i;

	if (w->astray != NULL)
		return "a host with an old disk has not stopped";
	if (trouble == NULL)
		trouble = peers_trouble(w, &master->master.versions.force);
	for (i = 0; i < SIM_NODES_MAX && trouble == NULL; i++)
		trouble = node_trouble(&w->nodes[i], master);
	for (i = 0; i < w->host_count && trouble == NULL; i++)
		trouble = supervisor_trouble(&w->hosts[i].supervisor, master);
	if (trouble == NULL)
		trouble = preferred_trouble(master);
	if (trouble != NULL)
		return trouble;
	if (check_members_of(w, &master->disk.applied)->version != master->master.versions.force.version)
		return "the log lacks the members that are in force";
	return master->disk.visible_lsn != master->disk.last.lsn ? "what the master has is not committed" : NULL;
}

static void finish(struct world *w, const struct node *master)
{
	uint32_t i;

	for (i = 0; i < SIM_NODES_MAX; i++)
		if (is_member(&w->nodes[i], master) && !is_refused(&w->nodes[i], master))
			check_whole(&w->nodes[i], master);
	w->over = !peers_go_on(w);
}

void recovery_begin(struct world *w)
{
	uint32_t i;

	faults_end(w);
	if (w->host_count > 1 && w->healed_us == 0)
		host_faults_leave_one(w);
	w->healed_us = w->now_us;
	w->acked_at_heal = w->totals.acked;
	w->reads_at_heal = w->totals.reads;
	for (i = 0; i < w->host_count; i++)
		host_up(&w->hosts[i]);
	for (i = 0; i < w->client_count && w->clients_stop; i++)
		world_later(w, EV_CLIENT, 0, 0, i, 0);
	w->clients_stop = false;
	world_later(w, EV_LOOK, 0, LOOK_US, 0, 0);
}

static bool has_waited(const struct world *w, uint64_t us)
{
	return w->healed_us != 0 && w->now_us > w->healed_us + us;
}

const struct node *recovery_refused_learner(const struct world *w)
{
	const struct node *master = has_waited(w, REFUSED_US) ? newest_master(w) : NULL;

	return master != NULL ? refused_learner(master) : NULL;
}

bool recovery_lacks_witness(const struct world *w)
{
	uint32_t waiting = 0, members = 0;

	for (uint32_t i = 0; i < w->host_count && w->peers.count > 0 && has_waited(w, PATIENCE_US); i++) {
		const struct sim_supervisor *s = &w->hosts[i].supervisor;

		members += s->alive && members_on_host(cluster_members(s->cluster), s->host->address) != 0;
		waiting += s->alive && !w->nodes[i].alive && members_count(&s->files.members) > 1;
	}
	return members == 1 && waiting == 1;
}

/* A removal after a disk was lost may leave too few voters. Only `recover` helps then. */
static bool is_hopeless(const struct world *w)
{
	return w->host_count > 1 && has_waited(w, PATIENCE_US) && damaged_nodes(w) != 0 &&
	       (w->peers.count == 0 || w->checker->serves) &&
	       (!recovery_is_possible(w, 0) || recovery_lacks_witness(w));
}

/* For a quorum, or as the only witness that a supervisor knows: its stored members may be older than the log's. */
static bool is_needed(const struct host *h)
{
	const struct world *w = h->world;
	uint32_t i;

	for (i = 0; i < w->host_count && has_waited(w, PATIENCE_US); i++)
		if (i != h->index && w->hosts[i].supervisor.alive && w->hosts[i].supervisor.witnesses == 0 &&
		    w->hosts[i].supervisor.files.members.version < check_committed_members(w)->version)
			return true;
	return !recovery_is_possible(w, host_nodes(h));
}

void recovery_look(struct world *w)
{
	const struct host *lasting = w->faults.lasting;
	const struct node *master = newest_master(w);
	const char *trouble = lasting != NULL ? trouble_beside_fault(w, master) : any_trouble(w, master);

	if (lasting != NULL && (trouble == NULL || is_needed(lasting))) {
		w->totals.lasting += trouble == NULL;
		recovery_begin(w);
	} else if (trouble == NULL) {
		finish(w, master);
	} else if (is_hopeless(w)) {
		w->totals.hopeless++;
		w->over = true;
	} else if (w->now_us > w->healed_us + PROGRESS_US) {
		violated(w, "no progress within %" PRIu64 " s %s: %s", PROGRESS_US / MS(1000),
			 lasting != NULL ? "while one fault lasts" : "of the last fault", trouble);
	} else {
		if (w->now_us > w->healed_us + MS(200) && service_trouble(w, master) == NULL)
			w->clients_stop = true;
		world_later(w, EV_LOOK, 0, LOOK_US, 0, 0);
	}
}
