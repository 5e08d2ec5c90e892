/*
 * hosts.c - the members of a cluster over several hosts, as one supervisor learns them, and which nodes it may start.
 *
 * The log decides who the members are. c->agreed is the newest version that a master has called committed. Only that
 * version is stored, and only it ends nodes. c->membership is the version that the master counts by, or our proposal
 * for the next one. The master takes a proposal only if it follows its own version, so of two proposals at once the
 * second is dropped.
 *
 * A voter that has forgotten a promise or an acknowledged record could make an election lose writes. So every
 * supervisor notes what each node was seen to hold (common/base/floor.h), and hears the other supervisors before it
 * starts its own nodes.
 */
#include "supervisor/cluster/cluster.h"

#include <inttypes.h>

#include "common/base/planted.h"
#include "supervisor/cluster/cluster_internal.h"

#define STORE_RETRY_MS 1000u
#define WITNESSES_MS   300u /* how long the start of our nodes waits for further supervisors, once one has answered */

const struct members *cluster_agreed_members(const struct cluster *c)
{
	return &c->agreed;
}

const struct members_entry *cluster_entry(const struct cluster *c, unsigned n)
{
	return c->agreed.entries[n].state != MEMBERS_NONE ? &c->agreed.entries[n] : &c->membership.entries[n];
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
	c->unstored |= members_on_host(committed, c->opt.host) & ~members_on_host(&c->agreed, c->opt.host);
	c->agreed = *committed;
	c->store_ms = now_ms;
	if (committed->version >= c->membership.version)
		hosts_set_members(c, committed, now_ms);
	cluster_recount(c);
}

void hosts_learn_members(struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct wire_node_status *s = &c->members[n].status;
	const struct members *log = &s->log_members;

	if (c->members[n].distrusted)
		return;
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
 * host may replace that master, for it can end the process. */
bool hosts_may_elect(const struct cluster *c, unsigned n)
{
	return !c->hosts || members_name_hosts(&c->members[n].status.log_members) ||
	       !hosts_votes_elsewhere(c, &c->membership);
}

void hosts_persist_failed(struct cluster *c, uint64_t now_ms)
{
	unsigned n;

	if (!c->hosts)
		return;
	c->store_ms = now_ms + STORE_RETRY_MS;
	for (n = 0; n < c->count; n++)
		c->members[n].seq = 0; /* the requests of that step were dropped */
}

/* ---- floors */

static void raise_floor(struct floor *f, struct floor seen)
{
	if (seen.promised_term > f->promised_term)
		f->promised_term = seen.promised_term;
	if (seen.lsn > f->lsn)
		f->lsn = seen.lsn;
}

void hosts_note_floor(struct cluster *c, unsigned n)
{
	const struct wire_node_status *s = &c->members[n].status;
	struct floor seen = {.promised_term = s->promised_term};

	/* With async durability a failover may cut committed records. */
	if (!c->opt.async && member_usable(&c->members[n]))
		seen.lsn = s->committed_lsn < s->durable_lsn ? s->committed_lsn : s->durable_lsn;
	raise_floor(&c->floors[n], seen);
}

void hosts_on_witness(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	const struct members_entry *entry = cluster_entry(c, ev->node); /* its addition may not be committed */
	unsigned n;

	if (members_is_on(entry, c->opt.host))
		return;
	for (n = 0; n < c->count; n++) {
		/* A host with only learners may be new, and never have seen our nodes. */
		bool is_settled = member_votes(c, n) || c->membership.entries[n].state == MEMBERS_READONLY;

		if (!member_present(c, n) || !members_is_on(cluster_entry(c, n), entry->host))
			continue;
		c->witnesses |= 1u << n;
		if (is_settled && c->first_witness_ms == UINT64_MAX)
			c->first_witness_ms = now_ms;
	}
	for (n = 0; n < CLUSTER_NODES_MAX && !PLANTED(BUG_OLD_DISK); n++)
		raise_floor(&c->floors[n], ev->u.floors[n]);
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

	if (state == MEMBERS_READONLY || state == MEMBERS_LEARNING_READONLY || !has_member_elsewhere(c))
		return (struct floor){0};
	return c->floors[n];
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
