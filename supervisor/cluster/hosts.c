/*
 * hosts.c - the members of a cluster over several hosts, as one supervisor learns them, and which nodes it may start.
 *
 * The log decides who the members are. c->agreed is the newest version that a master has called committed. Only that
 * version is stored, and only it ends nodes. c->membership is the version that the master counts by, or our proposal
 * for the next one. The master takes a proposal only if it follows its own version, so of two proposals at once the
 * second is dropped.
 *
 * A voter that has forgotten a promise or an acknowledged record could make an election lose writes. So every
 * supervisor notes what each node was seen to hold (common/config/floor.h), and hears the other supervisors before it
 * starts its own nodes. A host with a majority of the voters cannot wait for them, so every answer of a node is
 * compared with its floor, too.
 */
#include "supervisor/cluster/cluster.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/planted.h"
#include "common/config/seats.h"
#include "supervisor/cluster/cluster_internal.h"

#define STORE_RETRY_MS 1000u
#define WITNESSES_MS   300u /* how long the start of our nodes waits for further supervisors, once one has answered */

const struct members *cluster_agreed_members(const struct cluster *c)
{
	return &c->agreed;
}

const struct members_entry *cluster_entry(const struct cluster *c, unsigned n)
{
	const struct members_entry *agreed = &c->agreed.entries[n], *newest = &c->membership.entries[n];

	return agreed->state == MEMBERS_NONE || newest->generation > agreed->generation ? newest : agreed;
}

unsigned hosts_occupant(const struct cluster *c, unsigned n)
{
	return seats_number(n, cluster_entry(c, n)->generation);
}

const struct floor *cluster_floors(const struct cluster *c)
{
	return c->floors;
}

bool hosts_votes_elsewhere(const struct cluster *c, const struct members *members)
{
	return ((members_old_set(members) | members_new_set(members)) & ~members_on_host(members, c->opt.host)) != 0;
}

/* ---- members */

void hosts_set_members(struct cluster *c, const struct members *members, uint64_t now_ms)
{
	c->proposed = false;
	if (members_equal(members, &c->membership))
		return;
	c->membership = *members;
	cluster_recount(c);
	change_on_members(c, now_ms);
}

void hosts_drop_proposal(struct cluster *c, uint64_t now_ms)
{
	if (c->proposed)
		hosts_set_members(c, &c->agreed, now_ms);
}

static void learn_agreed(struct cluster *c, const struct members *committed, uint64_t now_ms)
{
	if (committed->version <= c->agreed.version || !members_name_hosts(committed))
		return;
	cluster_log(c, LOG_LEVEL_INFO, "members version %" PRIu64 " is committed", committed->version);
	c->unstored |= members_on_host(committed, c->opt.host) &
		       ~(members_on_host(&c->agreed, c->opt.host) & seats_unchanged(&c->agreed, committed));
	c->agreed = *committed;
	c->agreed_pos.term = 0;
	c->store_ms = now_ms;
	if (committed->version >= c->membership.version)
		hosts_set_members(c, committed, now_ms);
	cluster_recount(c);
}

/* Our master has come from an old disk. What we know of terms and releases is wrong, too, so we must not elect. */
static void give_up_old_disk(struct cluster *c, uint64_t now_ms)
{
	char why[CLUSTER_TEXT_MAX];

	snprintf(why, sizeof(why),
		 "this host's data directory is an older copy. Send REMOVE REPLICA " NODE_NAME_FMT
		 " to another host, and likewise for its other nodes; then stop this host and start it with --join and "
		 "an empty directory",
		 NODE_NAME(watch_own_node(c)));
	if (c->opt.has_peers)
		snprintf(why, sizeof(why),
			 "this host has an older copy of its files: stop it, empty its data directory and start it");
	hosts_on_outdated(c, why, now_ms);
}

/* A master holds every version that the master of an earlier term has committed. */
static bool exposes_our_master(const struct cluster *c, unsigned n)
{
	const struct wire_node_status *s = &c->members[n].status, *ours;

	if (c->master == CLUSTER_NOBODY || !c->members[c->master].local || c->members[n].local)
		return false;
	ours = &c->members[c->master].status;
	return s->role == WIRE_ROLE_MASTER && ours->role == WIRE_ROLE_MASTER && ours->ready &&
	       s->promised_term < ours->promised_term && members_name_hosts(&ours->log_members) &&
	       s->members.version > ours->log_members.version && !PLANTED(BUG_LATE_FLOOR) &&
	       !PLANTED(BUG_NO_MEMBERS_FLOOR);
}

void hosts_learn_members(struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct wire_node_status *s = &c->members[n].status;
	const struct members *log = &s->log_members;

	if (c->members[n].distrusted)
		return;
	if (exposes_our_master(c, n)) {
		give_up_old_disk(c, now_ms);
		return;
	}
	if (removed_check(c, &s->members, s->role == WIRE_ROLE_MASTER, now_ms) || removed_check(c, log, false, now_ms))
		return;
	/* From a later answer than the version itself: a node reads the parts of its status one after the other. */
	if (s->role == WIRE_ROLE_MASTER && s->ready && !s->draining && s->members.version == c->agreed.version &&
	    s->promised_term > c->agreed_pos.term)
		c->agreed_pos =
		    (struct wal_pos){s->promised_term, s->committed_lsn > s->last.lsn ? s->committed_lsn : s->last.lsn};
	if (s->role == WIRE_ROLE_MASTER)
		learn_agreed(c, &s->members, now_ms);
	if (log->version < c->agreed.version || !members_name_hosts(log))
		return;
	if (n == c->master && s->role == WIRE_ROLE_MASTER) {
		if (!c->proposed || log->version + 1 != c->membership.version)
			hosts_set_members(c, log, now_ms);
	} else if (!c->proposed && !cluster_serves(c) && log->version > c->membership.version &&
		   (c->master == CLUSTER_NOBODY || c->promote_asked)) {
		hosts_set_members(c, log, now_ms); /* it may name voters that we have not asked yet */
	}
}

bool hosts_master_agrees(const struct cluster *c)
{
	return c->master != CLUSTER_NOBODY && !c->proposed &&
	       members_equal(&c->members[c->master].status.log_members, &c->membership);
}

/* A log without hosts ends before the first version that names them. That version has the same voters as the one
 * before it, and under any later version such a log cannot win. */
const struct members *hosts_members_of(const struct cluster *c, unsigned n)
{
	const struct members *log = &c->members[n].status.log_members;

	if (PLANTED(BUG_OLD_MEMBERS))
		return &c->agreed;
	return c->hosts && members_name_hosts(log) ? log : &c->membership;
}

/* While n's log names no hosts, its master may know of none and hold no lease. Only the supervisor of the voters' one
 * host may replace that master, for it can end the process.
 *
 * The supervisors of a removed node and of its seat's heir may take the same term. Each promotes only a log that has
 * its own node, not removed, and that ends in an older term (can_win()). The heir's log then shows that the removal was
 * committed in an older term, so no log without the removal can win. */
bool hosts_may_elect(const struct cluster *c, unsigned n, unsigned elector)
{
	const struct members_entry *own;

	if (!c->hosts)
		return true;
	own = seats_find(hosts_members_of(c, n), elector);
	if ((own == NULL || own->state == MEMBERS_REMOVED) && !PLANTED(BUG_SEAT_FORMER_ELECTS))
		return false;
	return members_name_hosts(&c->members[n].status.log_members) || !hosts_votes_elsewhere(c, &c->membership);
}

void hosts_persist_failed(struct cluster *c, uint64_t now_ms)
{
	if (c->hosts)
		c->store_ms = now_ms + STORE_RETRY_MS;
}

/* ---- floors */

static void raise_floor(struct floor *f, struct floor seen)
{
	if (seen.generation > f->generation)
		*f = seen;
	if (seen.generation != f->generation)
		return;
	if (seen.promised_term > f->promised_term)
		f->promised_term = seen.promised_term;
	if (seen.lsn > f->lsn)
		f->lsn = seen.lsn;
	if (seen.members_version > f->members_version)
		f->members_version = seen.members_version;
}

void hosts_note_floor(struct cluster *c, unsigned n)
{
	const struct wire_node_status *s = &c->members[n].status;
	struct floor seen = {.promised_term = s->promised_term, .generation = seats_generation(c->members[n].number)};

	/* With async durability a failover may cut committed records. */
	if (!c->opt.async && member_usable(&c->members[n]))
		seen.lsn = s->committed_lsn < s->durable_lsn ? s->committed_lsn : s->durable_lsn;
	if (member_usable(&c->members[n]) && c->agreed_pos.term != 0 && s->last.term == c->agreed_pos.term &&
	    s->durable_lsn >= c->agreed_pos.lsn)
		seen.members_version = c->agreed.version;
	raise_floor(&c->floors[n], seen);
}

/* A master that has a lease from its own host's voters has no successor. If newer members were committed all the same,
 * that host's disk went back, whether or not a heartbeat had shown them in its logs. */
void hosts_notice_old_master(struct cluster *c, unsigned n)
{
	struct member *m = &c->members[n];
	const struct members *log = &m->status.log_members;
	struct floor seen = {.members_version = m->asked_version, .generation = m->asked_floor.generation};
	uint32_t there;
	unsigned i;

	if (m->status.role != WIRE_ROLE_MASTER || m->status.lease_left_ms == 0 || !members_name_hosts(log) ||
	    log->version >= m->asked_version)
		return;
	there = members_on_host(log, log->entries[n].host);
	if (!quorum_is_majority(log, there))
		return;
	raise_floor(&m->asked_floor, seen);
	for (i = 0; i < CLUSTER_NODES_MAX; i++) {
		seen.generation = log->entries[i].generation;
		if ((there >> i & 1) != 0)
			raise_floor(&c->floors[i], seen);
	}
}

/* A replica that streams from our master may tell the members of a moment ago. One that has not read them tells none. */
static bool has_older_members(const struct cluster *c, const struct member *m, const struct floor *floor)
{
	const struct wire_node_status *s = &m->status;
	bool follows = s->role == WIRE_ROLE_REPLICA && s->ready && s->promised_term == c->watch.master_term;

	return member_usable(m) && !follows && members_name_hosts(&s->log_members) &&
	       s->log_members.version < floor->members_version && !PLANTED(BUG_NO_MEMBERS_FLOOR);
}

bool hosts_is_below_floor(const struct cluster *c, unsigned n)
{
	const struct member *m = &c->members[n];
	const struct floor *floor = &m->asked_floor;

	if (!m->local && m->status.role == WIRE_ROLE_MASTER && !members_name_hosts(&m->status.log_members))
		return true; /* it does not know that our host exists */
	return m->status.promised_term < floor->promised_term ||
	       (member_usable(m) && m->status.last.lsn < floor->lsn) || has_older_members(c, m, floor);
}

/* The next start decides, for the floor may have risen beyond what a replica has read of its log. */
void hosts_end_forgetful(struct cluster *c, unsigned n, uint64_t now_ms)
{
	static const char why[] = "its files hold less than another host has seen there";
	struct member *m = &c->members[n];

	if (m->status.role == WIRE_ROLE_MASTER && watch_own_node(c) != CLUSTER_NOBODY) {
		give_up_old_disk(c, now_ms);
		return;
	}
	m->forgot = has_older_members(c, m, &m->start_floor);
	member_kill(c, n, why);
	if (n == c->master)
		election_master_lost(c, now_ms, why);
}

/* This host has run as a cluster of its own. All nodes end, and none is started again. */
void hosts_on_outdated(struct cluster *c, const char *why, uint64_t now_ms)
{
	unsigned n;

	if (c->outdated || c->phase == PHASE_STOPPING || PLANTED(BUG_CALL_IGNORED))
		return;
	c->outdated = true;
	switchover_cancel(c, now_ms, why);
	change_stopping(c);
	watch_look_for_master(c, now_ms);
	cluster_set_reason(c, "%s", why);
	for (n = 0; n < c->count; n++)
		if (member_runs(&c->members[n]) && c->members[n].local)
			member_kill(c, n, "this host's data directory is outdated");
}

static void count_witness(struct cluster *c, const struct members_entry *entry, uint64_t now_ms)
{
	unsigned n;

	for (n = 0; n < c->count; n++) {
		/* A host with only learners may be new, and never have seen our nodes. */
		bool is_settled = member_votes(c, n) || c->membership.entries[n].state == MEMBERS_READONLY;

		if (!member_present(c, n) || !members_is_on(cluster_entry(c, n), entry->host))
			continue;
		c->witnesses |= 1u << n;
		if (is_settled && c->first_witness_ms == UINT64_MAX)
			c->first_witness_ms = now_ms;
	}
}

void hosts_on_witness(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	unsigned n;

	if (ev->node != CLUSTER_NOBODY) {
		const struct members_entry *entry = cluster_entry(c, ev->node); /* its addition may not be committed */

		if (members_is_on(entry, c->opt.host))
			return;
		count_witness(c, entry, now_ms);
	}
	for (n = 0; n < CLUSTER_NODES_MAX && !PLANTED(BUG_OLD_DISK); n++)
		raise_floor(&c->floors[n], ev->u.floors[n]);
}

/* The only hosts that our stored members know may be gone for good. A newer host can then be our witness, but only its
 * own call tells us of it. And if every node that we know was removed along with ours, no node tells us of that. */
void hosts_on_agreed(struct cluster *c, const struct members *committed, uint64_t now_ms)
{
	bool lacks_witness = c->awaits_witnesses && c->first_witness_ms == UINT64_MAX;
	bool is_left_out = c->hosts && !cluster_serves(c) && members_on_host(committed, c->opt.host) == 0;

	if (!removed_check(c, committed, true, now_ms) && (lacks_witness || is_left_out))
		learn_agreed(c, committed, now_ms);
}

static bool has_member_elsewhere(const struct cluster *c)
{
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (member_present(c, n) && !c->members[n].local)
			return true;
	return false;
}

/* Where all members are on this host, only we elect, and a node that has lost its files is rebuilt. That all voters
 * are here is not enough: our own file may be an older copy, from before the others got their votes. */
struct floor hosts_floor_of(const struct cluster *c, unsigned n)
{
	enum members_state state = cluster_entry(c, n)->state;
	uint32_t generation = seats_generation(c->members[n].number);

	if (state == MEMBERS_READONLY || state == MEMBERS_LEARNING_READONLY || !has_member_elsewhere(c) ||
	    c->floors[n].generation != generation)
		return (struct floor){.generation = generation};
	return c->floors[n];
}

/* Such a node was removed, and its own floor is no longer known. */
bool hosts_was_succeeded(const struct cluster *c, unsigned n)
{
	return c->floors[n].generation > seats_generation(c->members[n].number);
}

/* When our nodes may be started. A host with a majority of the voters cannot depend on the others. */
static uint64_t witnessed_ms(const struct cluster *c)
{
	uint32_t own = members_on_host(&c->agreed, c->opt.host);
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (member_present(c, n) && !c->members[n].local && (c->witnesses >> n & 1) == 0)
			break;
	if (n == c->count)
		return 0;
	if (quorum_is_majority(&c->agreed, own))
		return c->begun_ms + WITNESSES_MS;
	return c->first_witness_ms == UINT64_MAX ? UINT64_MAX : c->first_witness_ms + WITNESSES_MS;
}

/* ---- what is due */

void hosts_progress(struct cluster *c, uint64_t now_ms)
{
	if (c->awaits_witnesses && now_ms >= witnessed_ms(c))
		c->awaits_witnesses = false;
	if (now_ms < c->store_ms)
		return;
	c->store_ms = UINT64_MAX;
	cluster_before_persist(c);
	cluster_persist(c);
}

uint64_t hosts_wake_ms(const struct cluster *c)
{
	uint64_t wake_ms = c->awaits_witnesses ? witnessed_ms(c) : UINT64_MAX;

	if (c->unstored != 0 && c->store_ms == UINT64_MAX)
		return 0; /* the next step learns that they are stored */
	return wake_ms < c->store_ms ? wake_ms : c->store_ms;
}
