/*
 * check.c - what must hold after every step.
 *
 * The checker sees everything at once, as no part of the cluster can. It keeps the one history that has been committed:
 * the first master whose commit tracking calls a record committed writes it there, and from then on
 *  (1) no other record is ever committed at that LSN, on any node, in any term;
 *  (2) enough nodes hold it on their disks at that moment;
 *  (3) no master of a later term begins without it, and no node cuts it away; (3b) over hosts, a master
 *      begins with the members in its log, and the promises for it meet every majority of those;
 *  (4) a term has one promotion and one master;
 *  (5) readers, base files and snapshots everywhere show only what is in it, with the database it says;
 *  (6) a linearizable read shows all that any client had been told before it was asked, and no master has
 *      a lease once a later master has committed; (6a) a replica's lag is at least the age of its data, from 250 ms on;
 *  (7) when the faults are over, there is a master that commits, no change of the members is left undone, and every
 *      member comes to have all of the history, also of the members (recovery.c);
 *  (8) only voters become masters, and a version of the members says one thing, once and for ever; where
 *      they name hosts that holds of committed versions, and only those move directories;
 *  (9) a node whose disk was emptied or replaced by an older copy never serves again, unless the old disk gives
 *      its host a majority (world.astray). What it commits until a member's call stops it (7) is not checked.
 *      If the real master updates it meanwhile it may be elected, and then all promises hold for it;
 * (10) no other node follows such a node;
 * (11) with --peers, a cluster is founded only when every listed host has been empty since the founder's start. Only
 *      one cluster ever acknowledges a write, and not before it has a voter for every listed host.
 *
 * With async durability a failover may lose what only the master had. All of this holds until one does (c->lossy), and
 * (2), (4), (7) and (8) afterwards; and (3a) on one host a majority of the voters has nothing that a new master lacks.
 */
#include "tests/sim/world.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TERMS_MAX   4096u
#define ROUNDING_MS 2u /* two clocks are read in whole milliseconds */

bool check_init(struct world *w)
{
	bool ok = (w->versions = calloc(SIM_VERSIONS_MAX, sizeof(*w->versions))) != NULL;

	for (struct checker *c = w->checkers; c < w->checkers + SIM_CLUSTERS_MAX; c++) {
		c->committed = calloc(SIM_LSN_MAX, sizeof(*c->committed));
		c->terms = calloc(TERMS_MAX, sizeof(*c->terms));
		ok = ok && c->committed != NULL && c->terms != NULL;
	}
	return ok;
}

void check_fini(struct world *w)
{
	for (struct checker *c = w->checkers; c < w->checkers + SIM_CLUSTERS_MAX; c++) {
		free(c->committed);
		free(c->terms);
	}
	free(w->versions);
}

struct checker *check_new_cluster(struct world *w)
{
	struct checker *c = &w->checkers[w->cluster_count++];

	assert(w->cluster_count <= SIM_CLUSTERS_MAX);
	*c = (struct checker){.committed = c->committed, .terms = c->terms};
	if (w->checker == NULL || !w->checker->serves)
		w->checker = c;
	return c;
}

/* The checksum of what a node holds at lsn; false: it has trimmed it away, or does not hold it. */
static bool record_of(const struct node *n, uint64_t lsn, uint64_t *checksum)
{
	uint64_t term;
	struct errmsg ignored = {0};

	if (lsn > n->disk.last.lsn || lsn == 0)
		return false;
	if (lsn == n->disk.base.lsn) {
		*checksum = n->disk.base_checksum;
		return true;
	}
	return disk_describe(&n->disk, lsn, &term, checksum, &ignored) == DB_OK;
}

static bool same_registers(const struct disk_state *a, const struct disk_state *b)
{
	return memcmp(a->registers, b->registers, sizeof(a->registers)) == 0;
}

static struct term_use *use_of(struct world *w, struct checker *c, uint64_t term)
{
	size_t i = c->term_count;

	while (i-- > 0)
		if (c->terms[i].term == term)
			return &c->terms[i];
	if (c->term_count == TERMS_MAX)
		violated(w, "more than %u masters were elected", TERMS_MAX);
	else
		c->terms[c->term_count++] = (struct term_use){.term = term};
	return &c->terms[c->term_count - 1];
}

/* (4) */
void check_promote_sent(const struct sim_supervisor *s, uint64_t term)
{
	struct term_use *use = use_of(s->world, s->files.checker, term);

	if (use->promoted)
		violated(s->world, "two promotions in term %" PRIu64, term);
	use->promoted = true;
}

static void note_master(struct node *n, uint64_t term)
{
	uint64_t who = (uint64_t)n->process << 32 | n->index << 16 | n->number;
	uint64_t *master = &use_of(n->world, n->checker, term)->master;

	if (*master != 0 && *master != who)
		violated(n->world, "two masters in term %" PRIu64 ": node%u and node%u", term, (uint16_t)*master,
			 n->number);
	*master = who;
	if (term > n->checker->master_term)
		n->checker->master_term = term;
}

/* (8) */
uint64_t check_members(struct world *w, const struct members *members)
{
	uint64_t i;

	if (members->version == 0)
		return 0;
	for (i = w->versions_seen; i > 0; i--) {
		if (members_equal(&w->versions[i], members))
			return i;
		if (w->versions[i].version == members->version && !members_name_hosts(members) &&
		    !members_name_hosts(&w->versions[i]))
			violated(w, "version %" PRIu64 " of the members says two things", members->version);
	}
	if (w->versions_seen + 1 == SIM_VERSIONS_MAX)
		violated(w, "the simulator has no room for version %" PRIu64 " of the members", members->version);
	else
		w->versions[++w->versions_seen] = *members;
	return w->versions_seen;
}

const struct members *check_members_of(const struct world *w, const struct disk_state *state)
{
	return &w->versions[disk_members(state)];
}

static const struct members *committed_members(const struct world *w, const struct checker *c)
{
	return check_members_of(w, &c->committed[c->committed_lsn].state);
}

/* The checker's history ends at a lossy failover. The supervisors go on storing each committed version. */
const struct members *check_committed_members(const struct world *w)
{
	const struct members *newest = committed_members(w, w->checker);

	for (uint32_t i = 0; w->checker->lossy && i < w->host_count; i++) {
		const struct supervisor_files *files = &w->hosts[i].supervisor.files;

		if (&w->hosts[i] != w->astray && files->checker == w->checker &&
		    files->members.version > newest->version)
			newest = &files->members;
	}
	return newest;
}

/* The first version that names hosts is stored before it is committed, as on one host. */
void check_members_stored(const struct sim_supervisor *s)
{
	struct world *w = s->world;
	const struct checker *c = s->files.checker;
	const struct members *members = &s->files.members;
	uint64_t index = check_members(w, members), lsn;

	if (c->lossy || !members_name_hosts(members) || !members_name_hosts(committed_members(w, c)))
		return;
	for (lsn = c->committed_lsn; lsn > 0; lsn--)
		if (disk_members(&c->committed[lsn].state) == index)
			return;
	violated(w, "a supervisor stores version %" PRIu64 " of the members, which is not committed", members->version);
}

void check_retired(struct node *n)
{
	const struct members *members = committed_members(n->world, n->checker);

	if (!n->checker->lossy && members_name_hosts(members) && members_votes(node_state_in(n, members)))
		violated(n->world, "the directory of node%u is put aside, though it votes", n->number);
}

/* (3a) */
static unsigned not_ahead(const struct node *master, uint32_t set)
{
	unsigned count = 0, i;

	for (i = 0; i < SIM_NODES_MAX; i++) {
		const struct node *n = node_in_seat(master->world, master->checker, &master->master.versions.force, i);

		count += (set >> i & 1) && wal_pos_cmp(n->disk.last, master->disk.last) <= 0;
	}
	return count;
}

static void check_most_advanced(struct node *n, uint64_t term)
{
	struct members_quorum quorums[2];
	unsigned count = members_quorums(&n->master.versions.force, DURABILITY_QUORUM, quorums);

	while (count-- > 0)
		if (not_ahead(n, quorums[count].nodes) < quorums[count].acks)
			violated(n->world,
				 "node%u becomes master of term %" PRIu64
				 " though it is behind more voters than it may",
				 n->number, term);
}

/* (3b) */
static void check_elected(struct node *n, uint64_t term)
{
	struct world *w = n->world;
	const struct members *members = check_members_of(w, &n->disk.applied);
	struct members_quorum quorums[2];
	unsigned count = members_name_hosts(members) ? members_quorums(members, DURABILITY_QUORUM, quorums) : 0;
	uint32_t unpromised = 0, i;

	if (count > 0 && !members_equal(members, &n->master.versions.force))
		violated(w, "node%u becomes master with other members than those in its log", n->number);
	for (i = 0; i < SIM_NODES_MAX; i++)
		if (n->checker->deeds[members_number(members, i)].voted_term < term)
			unpromised |= 1u << i;
	while (count-- > 0)
		if ((unsigned)__builtin_popcount(unpromised & quorums[count].nodes) >= quorums[count].acks)
			violated(w,
				 "node%u becomes master of term %" PRIu64
				 ", which a majority of voters %x has not promised",
				 n->number, term, quorums[count].nodes);
}

/* Does it lack anything that is committed? */
static bool lacks(const struct node *n, uint64_t lsn)
{
	uint64_t checksum;

	return lsn > n->disk.last.lsn ||
	       (record_of(n, lsn, &checksum) && checksum != n->checker->committed[lsn].checksum);
}

/* A node that has got back all that it forgot may lag like any replica. A base file beyond the committed history holds
 * a history of its own. */
static bool is_outdated(const struct node *n)
{
	uint64_t lsn = n->checker->committed_lsn;

	if (n->disk.last.lsn < lsn && n->disk.last.lsn >= n->forgot_lsn && n->disk.promised_term >= n->forgot_term)
		lsn = n->disk.last.lsn;
	return n->forgot && (lacks(n, lsn) || n->disk.base.lsn > n->checker->committed_lsn);
}

static bool is_shut_out(const struct node *n)
{
	struct cluster_node_view view = {0};

	if (n->host->supervisor.alive)
		view = cluster_node_view(n->host->supervisor.cluster, n->seat, host_now_ms(n->host));
	return view.forgot && !n->alive;
}

/* (9) Once the real master has brought the nodes of an old disk up to date, they count like any other. That needs all
 * of them, except those that are shut out. */
static void forgive_old_disk(struct world *w)
{
	uint32_t i;

	for (i = 0; i < SIM_NODES_MAX; i++)
		if (is_outdated(&w->nodes[i]) && !is_shut_out(&w->nodes[i]))
			return;
	for (i = 0; i < SIM_NODES_MAX; i++)
		w->nodes[i].forgot = is_outdated(&w->nodes[i]);
	w->updated = w->astray;
	w->astray = NULL;
}

/* (3) A master of an older term than what is committed may begin, for all it knows; it will commit nothing. */
void check_promoted(struct node *n, uint64_t term)
{
	struct checker *c = n->checker;
	uint64_t lsn = c->committed_lsn;

	if (n->forgot)
		forgive_old_disk(n->world);
	if (n->forgot)
		return;
	note_master(n, term);
	if (!members_votes(node_state_in(n, &n->master.versions.force)))
		violated(n->world, "node%u becomes master of term %" PRIu64 ", which does not vote", n->number, term);
	check_elected(n, term);
	if (n->world->durability == DURABILITY_ASYNC && !members_name_hosts(&n->master.versions.force))
		check_most_advanced(n, term);
	if (c->lossy || lsn == 0 || term <= c->committed[lsn].term || !lacks(n, lsn))
		return;
	c->lossy = n->world->durability == DURABILITY_ASYNC;
	n->world->totals.losses += c->lossy;
	if (!c->lossy)
		violated(n->world,
			 "lost writes: node%u becomes master of term %" PRIu64 " with a log that ends at %" PRIu64
			 " and lacks record %" PRIu64 ", which is committed",
			 n->number, term, n->disk.last.lsn, lsn);
}

/* (2) A node whose disk was damaged had it, and does not count in elections until it has it again. */
static unsigned holders(const struct node *master, uint32_t set, uint64_t lsn, uint64_t checksum)
{
	const struct members *members = &master->master.versions.force;
	unsigned count = 0, i;
	uint64_t theirs;

	for (i = 0; i < SIM_NODES_MAX; i++) {
		const struct node *n;

		if ((set >> i & 1) == 0)
			continue;
		n = node_in_seat(master->world, master->checker, members, i);
		if (n == NULL)
			count += master->checker->deeds[members_number(members, i)].held_lsn >= lsn;
		else
			count += n->disk.rotten || n->forgot || n->disk.base.lsn >= lsn ||
				 (n->disk.durable_lsn >= lsn && record_of(n, lsn, &theirs) && theirs == checksum);
	}
	return count;
}

/* By every set of voters that the master has been told of. */
static void check_held(struct node *n, uint64_t lsn, uint64_t checksum)
{
	struct members_quorum quorums[2];
	unsigned count = members_quorums(&n->master.versions.force, n->world->durability, quorums), held;

	while (count-- > 0) {
		held = holders(n, quorums[count].nodes, lsn, checksum);
		if (held < quorums[count].acks)
			violated(n->world,
				 "node%u, master of term %" PRIu64 ", calls record %" PRIu64
				 " committed, but only %u of voters %x hold it durably, not %u",
				 n->number, n->master.term, lsn, held, quorums[count].nodes, quorums[count].acks);
	}
}

static void extend(struct node *n, uint64_t lsn)
{
	struct checker *c = n->checker;
	uint64_t i;

	for (i = c->committed_lsn + 1; i <= lsn; i++) {
		struct truth *t = &c->committed[i];

		t->committed_us = n->world->now_us;
		t->checksum = n->disk.log[i].r.checksum;
		t->term = n->disk.log[i].r.term;
		t->state = c->committed[i - 1].state;
		t->state.lsn = i;
		t->state.db_checksum = n->disk.log[i].r.db_checksum;
		if (n->disk.log[i].r.type == WAL_PAGES)
			t->state.registers[disk_register_of(n->disk.log[i].r.time_us)] = n->disk.log[i].r.time_us;
	}
	c->committed_lsn = lsn;
}

/* (6), whether or not a client asks at this moment. */
static void check_lease(struct node *n)
{
	const struct checker *c = n->checker;
	uint64_t term = c->committed[c->committed_lsn].term;

	if (n->master.running && n->master.ready && !n->forgot && n->master.term < term &&
	    host_now_us(n->host) < lease_until_us(&n->master.lease))
		violated(n->world,
			 "node%u, master of term %" PRIu64 ", would answer reads from the past: term %" PRIu64
			 " has committed",
			 n->number, n->master.term, term);
}

void check_committed(struct node *n, uint64_t lsn)
{
	struct world *w = n->world;
	struct checker *c = n->checker;
	uint64_t known = lsn < c->committed_lsn ? lsn : c->committed_lsn, checksum;
	uint32_t i;

	if (n->forgot)
		return;
	note_master(n, n->master.term);
	if (w->durability == DURABILITY_ASYNC && w->host_count > 1 && n->master.term < c->master_term)
		c->lossy = true; /* a deposed master needs nobody to commit */
	if (c->lossy) {
		if (record_of(n, lsn, &checksum))
			check_held(n, lsn, checksum);
		return;
	}
	if (known > 0 && record_of(n, known, &checksum) && checksum != c->committed[known].checksum) {
		violated(w,
			 "the committed history forks: node%u, master of term %" PRIu64
			 ", has another record at %" PRIu64 " than was committed there",
			 n->number, n->master.term, known);
		return;
	}
	if (lsn <= c->committed_lsn)
		return;
	extend(n, lsn);
	check_held(n, lsn, c->committed[lsn].checksum);
	for (i = 0; i < w->node_count; i++)
		if (w->nodes[i].checker == c)
			check_lease(&w->nodes[i]);
}

/* (11) */
void check_founding(const struct sim_supervisor *s)
{
	struct world *w = s->world;
	uint32_t empty = 0;

	for (const struct host *h = w->hosts; h < w->hosts + w->host_count; h++)
		if (h->supervisor.files.checker == NULL || h->empty_us >= s->started_us)
			empty |= 1u << h->name;
	if ((unsigned)__builtin_ctz(~empty) < w->peers.count)
		violated(w, "host%u founds a cluster, though host%d is not empty", s->host->index + 1,
			 __builtin_ctz(~empty) + 1);
}

void check_counts_by(const struct node *master, const struct members *members)
{
	master->checker->is_complete |= members_voters(members) >= master->world->peers.count;
}

static void check_serves(struct node *n)
{
	struct world *w = n->world;

	if (!n->checker->is_complete)
		violated(w, "node%u acknowledges a write before all hosts of the list vote", n->number);
	else if (w->checker->serves && w->checker != n->checker)
		violated(w, "a second cluster acknowledges a write, on host%u", n->host->index + 1);
	w->checker = n->checker;
	w->checker->serves = true;
}

void check_acked(struct node *n, const struct batch *b)
{
	const struct checker *c = n->checker;

	if (b->job_count > 0)
		check_serves(n);
	if (b->lsn > c->committed_lsn && !c->lossy && !n->forgot)
		violated(n->world, "node%u acknowledges record %" PRIu64 ", committed is %" PRIu64, n->number, b->lsn,
			 c->committed_lsn);
}

/* (5) */
static bool shows(struct node *n, const char *what, uint64_t lsn, uint64_t checksum, const struct disk_state *state)
{
	const struct checker *c = n->checker;

	if (lsn > c->committed_lsn)
		violated(n->world,
			 "%s of node%u holds uncommitted records: it is at %" PRIu64 ", committed is %" PRIu64, what,
			 n->number, lsn, c->committed_lsn);
	else if (lsn > 0 && checksum != c->committed[lsn].checksum)
		violated(n->world, "%s of node%u shows another record at %" PRIu64 " than the committed one", what,
			 n->number, lsn);
	else if (state != NULL && !same_registers(state, &c->committed[lsn].state))
		violated(n->world, "%s of node%u shows another database at %" PRIu64 " than the committed one", what,
			 n->number, lsn);
	else
		return true;
	return false;
}

/* (6a), on the replica's clock. Without trust_clocks, the schedules stop clocks. */
static void check_lag(struct node *n)
{
	const struct checker *c = n->checker;
	struct walreceiver_status status;
	uint64_t age_ms, lag_ms;

	if (!n->replica.running || n->disk.visible_lsn >= c->committed_lsn || !n->world->trusts_clocks)
		return;
	age_ms = (n->world->now_us - c->committed[n->disk.visible_lsn + 1].committed_us) / 1000 *
		 n->host->clock_per_mille / 1000;
	if (age_ms <= 250 + ROUNDING_MS)
		return;
	walreceiver_get_status(n->replica.walreceiver, &status);
	lag_ms = walreceiver_lag_ms(&status, host_now_ms(n->host));
	if (status.caught_up && lag_ms + ROUNDING_MS < age_ms)
		violated(n->world, "node%u reports a lag of %" PRIu64 " ms, but its data is %" PRIu64 " ms old",
			 n->number, lag_ms, age_ms);
}

void check_node(struct node *n)
{
	const struct disk *d = &n->disk;
	uint64_t checksum;

	if (!n->alive || n->checker->lossy || (n->forgot && n->host == n->world->astray))
		return;
	if (n->up && n->forgot) /* (9) */
		violated(n->world, "node%u serves again, though it has forgotten promises or records", n->number);
	check_lease(n);
	check_lag(n);
	if (d->visible_lsn != n->seen_visible_lsn && record_of(n, d->visible_lsn, &checksum))
		shows(n, "the snapshot for readers", d->visible_lsn, checksum,
		      d->applied.lsn == d->visible_lsn ? &d->applied : NULL);
	if (d->base.lsn != n->seen_base_lsn)
		shows(n, "the base file", d->base.lsn, d->base_checksum, &d->base_state);
	n->seen_visible_lsn = d->visible_lsn;
	n->seen_base_lsn = d->base.lsn;
}

void check_cut(struct node *n, uint64_t keep_lsn)
{
	const struct checker *c = n->checker;
	uint64_t lsn = keep_lsn + 1, checksum;

	if (!c->lossy && !n->forgot && lsn <= c->committed_lsn && lsn <= n->disk.last.lsn &&
	    record_of(n, lsn, &checksum) && checksum == c->committed[lsn].checksum)
		violated(n->world, "node%u cuts away record %" PRIu64 ", which is committed", n->number, lsn);
}

/* (6) */
void check_linearizable_read(struct node *n, uint64_t floor_lsn, const struct disk_state *shown)
{
	uint64_t visible_lsn = shown->lsn;

	if (n->checker->lossy || n->forgot)
		return;
	if (visible_lsn < floor_lsn)
		violated(n->world,
			 "a stale read: node%u, master of term %" PRIu64 ", answers with lsn %" PRIu64
			 ", a client had been told of %" PRIu64 " before",
			 n->number, n->master.term, visible_lsn, floor_lsn);
	else if (!same_registers(shown, &n->checker->committed[visible_lsn].state))
		violated(n->world, "a read on node%u shows another database at %" PRIu64 " than the committed one",
			 n->number, visible_lsn);
}

/* What it holds is the history, and its database what that makes. */
void check_whole(struct node *n, const struct node *master)
{
	const struct checker *c = n->checker;
	struct disk_state state;
	uint64_t lsn = n->disk.last.lsn, checksum;

	if (!c->lossy &&
	    (lsn != c->committed_lsn || !record_of(n, lsn, &checksum) || checksum != c->committed[lsn].checksum)) {
		violated(n->world, "in the end node%u does not hold the committed history", n->number);
		return;
	}
	if (!disk_state_at(&n->disk, lsn, &state) || !same_registers(&n->disk.applied, &state) ||
	    n->disk.applied.db_checksum != state.db_checksum ||
	    !same_registers(&state, c->lossy ? &master->disk.applied : &c->committed[lsn].state))
		violated(n->world, "in the end node%u's database is not what was committed", n->number);
}
