/*
 * cluster.c - a step of the cluster core: takes in one event, then does whatever is due.
 *
 * See cluster.h for the contract and the invariants. Nothing here fails: what cannot be done now is tried again at
 * cluster_wake_ms(). After every event settle() looks at the whole state and does what is due, so an event handler only
 * has to record what happened, and a lost or repeated message does no harm.
 */
#include "supervisor/cluster/cluster.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "supervisor/cluster/cluster_internal.h"

const struct members *cluster_members(const struct cluster *c)
{
	return &c->membership;
}

unsigned cluster_number(const struct cluster *c, unsigned n)
{
	return c->members[n].number;
}

bool cluster_serves(const struct cluster *c)
{
	return c->phase == PHASE_SERVING && (!c->hosts || c->members[c->master].status.lease_left_ms > 0);
}

static void clear_seat(struct member *m, unsigned number)
{
	memset(m, 0, sizeof(*m));
	m->number = number;
	m->phase = MEMBER_ABSENT;
}

void cluster_recount(struct cluster *c)
{
	unsigned n;

	if (!c->hosts) {
		c->agreed = c->membership;
		c->hosts = members_name_hosts(&c->agreed);
	}
	c->need = quorum_promises(c, members_new_set(&c->membership));
	c->count = 0;
	for (n = 0; n < CLUSTER_NODES_MAX; n++) {
		struct member *m = &c->members[n];

		if (m->phase != MEMBER_ABSENT && !m->local && !member_present(c, n))
			clear_seat(m, m->number); /* its own supervisor ends it */
		if (m->phase == MEMBER_ABSENT && m->number != hosts_occupant(c, n) && n != c->master) {
			clear_seat(m, hosts_occupant(c, n));
			c->witnesses &= ~(1u << n);
			if (c->last_failed == n)
				c->last_failed = CLUSTER_NOBODY;
		}
		if (m->phase == MEMBER_ABSENT && member_present(c, n)) {
			clear_seat(m, m->number);
			m->fresh = true;
			m->local = members_is_on(cluster_entry(c, n), c->opt.host);
			m->phase = m->local ? MEMBER_DOWN : MEMBER_ALIVE;
		}
		if (m->phase != MEMBER_ABSENT)
			c->count = n + 1;
	}
}

enum db_err cluster_create(struct cluster **out, const struct cluster_options *o, struct errmsg *em)
{
	struct cluster *c;
	unsigned n;

	*out = NULL;
	if (o->node_count < 1 || o->node_count > CLUSTER_NODES_MAX || o->ack_nodes < 1 || o->ack_nodes > o->node_count)
		return errmsg_set(em, DB_INVALID, "%u nodes, %u of which must acknowledge", o->node_count,
				  o->ack_nodes);
	if (o->interval_ms == 0 || o->misses == 0)
		return errmsg_set(em, DB_INVALID, "the heartbeat's interval and misses must not be 0");
	if (o->term > WIRE_TERM_MAX)
		return errmsg_set(em, DB_INVALID, "term %" PRIu64 " is out of range", o->term);
	if (o->members != NULL && (!members_valid(o->members) || members_count(o->members) == 0))
		return errmsg_set(em, DB_INVALID, "the recorded members of the cluster are invalid");
	c = calloc(1, sizeof(*c));
	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the cluster's state");
	c->opt = *o;
	c->opt.members = NULL; /* it was the caller's */
	if (o->members != NULL)
		c->membership = *o->members;
	for (n = 0; o->members == NULL && n < o->node_count; n++)
		c->membership.entries[n] = (struct members_entry){MEMBERS_VOTER, 0, 1, 1, 1, 0, ""};
	c->durable_membership = c->membership;
	c->last_version = c->membership.version;
	if (c->opt.lease_ms == 0)
		c->opt.lease_ms = CONFIG_LEASE_MS;
	memcpy(c->floors, o->floors, sizeof(c->floors));
	placement_merge(c, &o->placement);
	c->store_ms = UINT64_MAX;
	c->first_witness_ms = UINT64_MAX;
	c->watch.stranded_ms = UINT64_MAX;
	c->term = c->seen_term = o->term;
	c->failovers = o->failovers;
	c->master = CLUSTER_NOBODY;
	c->last_failed = CLUSTER_NOBODY;
	c->preferred = CLUSTER_NOBODY;
	c->wake_ms = UINT64_MAX;
	for (n = 0; n < CLUSTER_NODES_MAX; n++)
		c->members[n].phase = MEMBER_ABSENT;
	cluster_recount(c);
	*out = c;
	return DB_OK;
}

void cluster_free(struct cluster *c)
{
	free(c);
}

uint64_t cluster_wake_ms(const struct cluster *c)
{
	return c->wake_ms;
}

/* ---- actions */

struct cluster_action *cluster_emit(struct cluster *c, enum cluster_action_type type, unsigned node)
{
	struct cluster_action *a;

	assert(c->out != NULL && c->out->count < CLUSTER_ACTIONS_MAX);
	a = &c->out->items[c->out->count++];
	a->type = type;
	a->node = node;
	a->number = node == CLUSTER_NOBODY ? CLUSTER_NOBODY : cluster_number(c, node);
	memset(&a->u, 0, sizeof(a->u));
	a->text[0] = '\0';
	return a;
}

void cluster_log(struct cluster *c, enum log_level level, const char *fmt, ...)
{
	struct cluster_action *a;
	va_list ap;

	/* The list has room for every node's other actions; log lines are dropped when it gets full. */
	if (c->out->count >= CLUSTER_ACTIONS_MAX / 2)
		return;
	a = cluster_emit(c, CLUSTER_LOG, CLUSTER_NOBODY);
	a->u.level = level;
	va_start(ap, fmt);
	vsnprintf(a->text, sizeof(a->text), fmt, ap);
	va_end(ap);
}

struct timeline_note *cluster_note(struct cluster *c, enum timeline_kind kind, unsigned node, const char *fmt, ...)
{
	struct cluster_action *a = cluster_emit(c, CLUSTER_NOTE, node);
	va_list ap;

	a->u.note = timeline_note_of(kind);
	a->u.note.term = c->term;
	if (node != CLUSTER_NOBODY)
		a->u.note.last = c->members[node].status.last;
	va_start(ap, fmt);
	vsnprintf(a->text, sizeof(a->text), fmt, ap);
	va_end(ap);
	return &a->u.note;
}

/* Sets why there is no master; logs it when it changes. */
void cluster_set_reason(struct cluster *c, const char *fmt, ...)
{
	char text[CLUSTER_TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (strcmp(text, c->reason) == 0)
		return;
	memcpy(c->reason, text, sizeof(text));
	if (text[0] == '\0')
		return;
	cluster_log(c, LOG_LEVEL_INFO, "no master: %.200s", text);
	cluster_note(c, TIMELINE_NO_MASTER, CLUSTER_NOBODY, "%s", text);
}

void cluster_set_phase(struct cluster *c, enum cluster_phase phase, uint64_t now_ms)
{
	static const char *const names[] = {"idle",    "gathering", "electing", "promoting",
					    "serving", "stopping",  "ended"};

	if (c->phase != phase)
		cluster_log(c, LOG_LEVEL_DEBUG, "cluster %s->%s term=%" PRIu64, names[c->phase], names[phase], c->term);
	c->phase = phase;
	c->phase_ms = now_ms;
}

/* ---- members */

void cluster_before_persist(struct cluster *c)
{
	size_t i;

	for (i = 0; i < c->out->count && c->out->items[i].type != CLUSTER_PERSIST; i++)
		;
	if (i == c->out->count)
		c->membership_unsure = c->term_unsure = false;
}

void cluster_persist(struct cluster *c)
{
	struct cluster_action *a = cluster_emit(c, CLUSTER_PERSIST, CLUSTER_NOBODY);

	a->u.persist.term = c->hosts && c->seen_term > c->term ? c->seen_term : c->term;
	a->u.persist.failovers = c->failovers;
	a->u.persist.members = &c->agreed;
}

/* ---- events */

/* master: the node that begins as the master, or CLUSTER_NOBODY where an election or an adopted master decides. */
static void begin_member(struct cluster *c, unsigned n, const struct cluster_event *ev, unsigned master,
			 uint64_t now_ms)
{
	bool adopted = ev->u.begin.adopted >> n & 1;

	if (!members_is_on(cluster_entry(c, n), c->opt.host))
		return;
	if (!member_present(c, n) && !adopted) {
		if (c->membership.entries[n].state == MEMBERS_REMOVED)
			cluster_emit(c, CLUSTER_RETIRE, n); /* an earlier supervisor may not have done it */
		return;
	}
	if (ev->u.begin.adopted != 0) { /* an earlier supervisor began this run of the cluster */
		c->members[n].restarts = ev->u.begin.restarts[n];
		c->members[n].fresh = false;
	}
	if (adopted)
		member_adopt(c, n, ev->u.begin.answered >> n & 1, now_ms);
	else if (ev->u.begin.outdated != NULL)
		return;
	else if (c->awaits_witnesses)
		member_set_phase(c, n, MEMBER_DOWN, "it starts when the supervisor of another host confirms its files");
	else
		member_start(c, n, n == master, now_ms);
}

/* Needs no election and no PROMOTE: the node is started as the master. */
static void begin_with_master(struct cluster *c, unsigned master, bool first, uint64_t now_ms)
{
	c->master = master;
	c->promote_asked = true;
	cluster_set_phase(c, PHASE_PROMOTING, now_ms);
	if (first)
		cluster_set_reason(c, "the cluster is being started for the first time");
	else
		cluster_set_reason(c,
				   NODE_NAME_FMT " was ordered to be master of term %" PRIu64
						 " by a recovery, and waits for its quorum",
				   NODE_NAME(master), c->term);
}

static void on_begin(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	bool first = ev->u.begin.first_start;
	unsigned master = first ? 0 : ev->u.begin.recover ? ev->u.begin.master : CLUSTER_NOBODY;
	unsigned n;

	if (master >= CLUSTER_NODES_MAX || !member_present(c, master) || c->hosts || ev->u.begin.outdated != NULL)
		master = CLUSTER_NOBODY;
	/* A founder's node is elected, because only PROMOTE tells it about `awaited` before it serves. */
	if (first && c->membership.awaited > 0)
		master = CLUSTER_NOBODY;
	assert(c->phase == PHASE_IDLE && !(first && ev->u.begin.recover));
	assert(master == CLUSTER_NOBODY || ev->u.begin.adopted == 0);
	if (master != CLUSTER_NOBODY) {
		c->term++;
		cluster_persist(c);
	}
	c->begun_ms = now_ms;
	c->awaits_witnesses = c->hosts;
	for (n = 0; n < CLUSTER_NODES_MAX; n++)
		begin_member(c, n, ev, master, now_ms);
	cluster_recount(c);
	c->change.since_ms = now_ms;
	c->lost_ms = now_ms;
	if (ev->u.begin.outdated != NULL) {
		hosts_on_outdated(c, ev->u.begin.outdated, now_ms);
	} else if (master != CLUSTER_NOBODY) {
		begin_with_master(c, master, first, now_ms);
	} else if (ev->u.begin.adopted != 0 || c->hosts) {
		cluster_set_phase(c, PHASE_GATHERING, now_ms);
		cluster_set_reason(c, "the running nodes are asked which of them is master");
	} else {
		election_start(c, ELECTION_COLD, now_ms, "cluster start");
	}
}

/* ---- what is due, whatever the event was */

static void settle(struct cluster *c, uint64_t now_ms)
{
	if (c->rejoins || (c->outdated && c->hands_over))
		stop_begin(c, now_ms);
	if (c->phase == PHASE_STOPPING) {
		stop_progress(c, now_ms);
		return;
	}
	if (c->outdated)
		return;
	member_vacate_seats(c, now_ms);
	health_progress(c, now_ms);
	if (c->hosts) {
		removed_note_presence(c);
		hosts_progress(c, now_ms);
		watch_progress(c, now_ms);
	} else {
		gathering_progress(c, now_ms);
	}
	stall_progress(c, now_ms);
	handover_progress(c, now_ms);
	election_progress(c, now_ms);
	switchover_progress(c, now_ms);
	if (c->hosts)
		placement_progress(c, now_ms);
	if (c->hands_over && c->switchover.stage == SWITCHOVER_NONE) {
		stop_begin(c, now_ms);
		stop_progress(c, now_ms);
		return;
	}
	change_progress(c, now_ms);
	idle_progress(c, now_ms);
	request_send_due(c, now_ms);
	member_restart_due(c, now_ms);
	request_send_due(c, now_ms); /* to new processes; the others did not have to wait for the forks */
}

static void earlier(uint64_t *wake_ms, uint64_t at_ms)
{
	if (at_ms < *wake_ms)
		*wake_ms = at_ms;
}

static uint64_t member_wake_ms(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	const struct member *m = &c->members[n];
	uint64_t wake_ms = UINT64_MAX;

	if (m->phase == MEMBER_DOWN)
		return member_restart_ms(c, n);
	if (!member_runs(m))
		return UINT64_MAX; /* its exit is an event */
	if (m->seq == 0)
		wake_ms = m->next_send_ms;
	earlier(&wake_ms, health_wake_ms(c, n, now_ms));
	return wake_ms;
}

static uint64_t next_wake_ms(const struct cluster *c, uint64_t now_ms)
{
	uint64_t wake_ms = UINT64_MAX;
	unsigned n;

	if (c->phase == PHASE_IDLE || c->phase == PHASE_ENDED)
		return UINT64_MAX;
	if (c->phase == PHASE_STOPPING)
		return stop_wake_ms(c);
	if (c->outdated)
		return UINT64_MAX;
	for (n = 0; n < c->count; n++)
		earlier(&wake_ms, member_wake_ms(c, n, now_ms));
	earlier(&wake_ms, election_wake_ms(c, now_ms));
	earlier(&wake_ms, change_wake_ms(c, now_ms));
	if (c->hosts) {
		earlier(&wake_ms, hosts_wake_ms(c));
		earlier(&wake_ms, watch_wake_ms(c, now_ms));
	}
	if (c->switchover.stage != SWITCHOVER_NONE)
		earlier(&wake_ms, c->switchover.deadline_ms);
	return wake_ms > now_ms ? wake_ms : now_ms + 1;
}

static void handle(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	assert(ev->type == CLUSTER_BEGIN || c->phase != PHASE_IDLE);
	switch (ev->type) {
	case CLUSTER_BEGIN:
		on_begin(c, ev, now_ms);
		return;
	case CLUSTER_NODE_EXITED:
		member_on_exit(c, ev, now_ms);
		return;
	case CLUSTER_REPLY:
		request_on_reply(c, ev, now_ms);
		return;
	case CLUSTER_NO_REPLY:
		request_on_no_reply(c, ev, now_ms);
		return;
	case CLUSTER_PROGRESS:
		health_on_progress(c, ev, now_ms);
		return;
	case CLUSTER_PERSIST_FAILED:
		request_on_persist_failed(c);
		hosts_persist_failed(c, now_ms);
		election_persist_failed(c, now_ms);
		change_persist_failed(c, now_ms);
		return;
	case CLUSTER_SWITCHOVER:
		if (!ev->u.for_restart)
			placement_on_command(c);
		switchover_begin(c, ev->node, SWITCHOVER_FOR_OPERATOR, now_ms);
		return;
	case CLUSTER_ADD:
		change_begin_add(c, ev, now_ms);
		return;
	case CLUSTER_REMOVE:
		change_begin_remove(c, ev->node, now_ms);
		return;
	case CLUSTER_HAND_OVER:
		c->drains = true;
		stop_hand_over(c, now_ms);
		return;
	case CLUSTER_STOP:
		stop_on_request(c, ev->u.all_hosts, now_ms);
		return;
	case CLUSTER_WITNESS:
		hosts_on_witness(c, ev, now_ms);
		return;
	case CLUSTER_CLAIMED:
		election_on_claimed(c, ev, now_ms);
		return;
	case CLUSTER_OUTDATED:
		hosts_on_outdated(c, ev->u.outdated, now_ms);
		return;
	case CLUSTER_INVITED:
		c->invited_until_ms = now_ms + CLUSTER_CHANGE_MS;
		return;
	case CLUSTER_AGREED:
		hosts_on_agreed(c, ev->u.agreed, now_ms);
		return;
	case CLUSTER_PLACEMENT:
		placement_merge(c, ev->u.placement);
		return;
	case CLUSTER_SURVEY:
		placement_on_survey(c, ev->u.survey, now_ms);
		return;
	case CLUSTER_UNSTEADY:
		c->idle.unsteady_peer_ms = now_ms;
		return;
	case CLUSTER_TICK:
		return;
	}
}

void cluster_step(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms, struct cluster_actions *out)
{
	assert(ev->type != CLUSTER_NODE_EXITED || ev->node < CLUSTER_NODES_MAX);
	assert((ev->type != CLUSTER_REPLY && ev->type != CLUSTER_NO_REPLY) || ev->node < CLUSTER_NODES_MAX);
	assert(ev->type != CLUSTER_PROGRESS || ev->node < CLUSTER_NODES_MAX);
	assert(ev->type != CLUSTER_WITNESS || ev->node < CLUSTER_NODES_MAX || ev->node == CLUSTER_NOBODY);
	assert((ev->type != CLUSTER_ADD && ev->type != CLUSTER_REMOVE) || ev->node < CLUSTER_NODES_MAX);
	out->count = 0;
	if (c->phase == PHASE_ENDED)
		return;
	c->out = out;
	if (ev->type == CLUSTER_REPLY || ev->type == CLUSTER_TICK) { /* the last step has been carried out */
		c->membership_unsure = c->term_unsure = false;
		if (c->store_ms == UINT64_MAX)
			c->unstored = 0;
	}
	health_notice_pause(c, now_ms);
	handle(c, ev, now_ms);
	settle(c, now_ms);
	c->wake_ms = next_wake_ms(c, now_ms);
	c->out = NULL;
}
