/*
 * member.c - the processes of the members: their starts and ends, and when the next start is due.
 *
 * The caller carries out the starts and kills, and reports each end (CLUSTER_NODE_EXITED). A process that cannot be
 * started counts as one that has ended.
 */
#include "supervisor/cluster/cluster.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "common/base/planted.h"
#include "common/config/seats.h"
#include "common/wire/exit_code.h"
#include "supervisor/cluster/cluster_internal.h"

#define SPARE_RESTART_DELAY_MS 30u   /* see restart_delay_ms() */
#define KEEPS_UP_LAG_MS        1000u /* a replica that is less behind catches up in a moment */

uint32_t member_seats_in(const struct cluster *c, const struct members *members)
{
	uint32_t seats = 0;
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (members_number(members, n) == c->members[n].number || PLANTED(BUG_SEAT_HEIR_VOTES))
			seats |= 1u << n;
	return seats;
}

/* A node votes only after a committed version has added it, but we may have missed that version. */
bool member_present(const struct cluster *c, unsigned n)
{
	const struct members_entry *entry = cluster_entry(c, n);

	if (c->members[n].number != seats_number(n, entry->generation))
		return false;
	return entry == &c->agreed.entries[n] ? members_present(entry->state) : members_votes(entry->state);
}

bool member_votes(const struct cluster *c, unsigned n)
{
	return members_votes(c->membership.entries[n].state) &&
	       members_number(&c->membership, n) == c->members[n].number;
}

void member_set_phase(struct cluster *c, unsigned n, enum member_phase phase, const char *why)
{
	static const char *const names[] = {"down", "starting", "alive", "ending", "absent"};
	struct member *m = &c->members[n];

	cluster_log(c, LOG_LEVEL_INFO, NODE_NAME_FMT " %s->%s%s%.180s%s", NODE_NAME(n), names[m->phase], names[phase],
		    why[0] == '\0' ? "" : " why=\"", why, why[0] == '\0' ? "" : "\"");
	m->phase = phase;
	snprintf(m->reason, sizeof(m->reason), "%s", why);
}

bool member_runs(const struct member *m)
{
	return m->phase == MEMBER_STARTING || m->phase == MEMBER_ALIVE;
}

bool member_has_process(const struct member *m)
{
	return m->local && m->phase != MEMBER_DOWN && m->phase != MEMBER_ABSENT;
}

bool member_usable(const struct member *m)
{
	return m->phase == MEMBER_ALIVE && m->status.role != 0 && m->status.state != WIRE_STATE_DIVERGED &&
	       m->status.state != WIRE_STATE_FAILED;
}

bool member_keeps_up(const struct member *m)
{
	const struct wire_node_status *s = &m->status;

	return s->state == WIRE_STATE_UP ||
	       (s->state == WIRE_STATE_CATCHING_UP && s->ready && s->lag_ms < KEEPS_UP_LAG_MS);
}

void member_ask_now(struct member *m, uint64_t now_ms)
{
	m->seq = 0; /* a request under way is superseded */
	m->next_send_ms = now_ms;
}

void member_kill(struct cluster *c, unsigned n, const char *why)
{
	struct member *m = &c->members[n];

	cluster_note(c, TIMELINE_NODE_KILLED, n, "%s", why);
	member_set_phase(c, n, MEMBER_ENDING, why);
	m->seq = 0;
	m->promised = false;
	cluster_emit(c, CLUSTER_KILL, n)->u.signal = SIGKILL;
}

static void forget_process(struct member *m)
{
	m->may_serve = false;
	m->wait = false;
	m->promised = false;
	m->refused = false;
	m->seq = 0;
	m->disk_works_since_ms = 0;
	m->distrusted = false;
	m->named_term = 0;
	m->master_term = 0;
	m->told = false;
	memset(&m->status, 0, sizeof(m->status));
}

void member_start(struct cluster *c, unsigned n, bool as_master, uint64_t now_ms)
{
	struct member *m = &c->members[n];
	struct cluster_action *spawn;

	forget_process(m);
	m->may_serve = as_master;
	m->restarts += m->fresh ? 0 : 1;
	m->fresh = false;
	m->started_ms = now_ms;
	m->answered_ms = now_ms;
	member_heard(m, now_ms);
	m->next_send_ms = now_ms;
	member_set_phase(c, n, MEMBER_STARTING, "");
	spawn = cluster_emit(c, CLUSTER_SPAWN, n);
	spawn->u.spawn.as_master = as_master;
	spawn->u.spawn.floor = m->start_floor = hosts_floor_of(c, n);
}

void member_adopt(struct cluster *c, unsigned n, bool answered, uint64_t now_ms)
{
	struct member *m = &c->members[n];

	forget_process(m);
	m->local = true;
	m->vetted = answered;
	m->may_serve = true; /* it may be the master, until its answer says otherwise */
	m->fresh = false;
	m->started_ms = now_ms;
	m->answered_ms = now_ms;
	member_heard(m, now_ms);
	m->next_send_ms = now_ms;
	cluster_note(c, TIMELINE_NODE_ADOPTED, n, "taken over from an earlier supervisor");
	member_set_phase(c, n, answered ? MEMBER_ALIVE : MEMBER_STARTING, "adopted");
}

/* ---- ends, and the next start */

/* The first restart is immediate, and each further one waits twice as long. A lost master is restarted a little later
 * when enough other nodes live to elect a successor and to acknowledge its writes: they get the processor first. */
static uint64_t restart_delay_ms(struct cluster *c, unsigned n, int code, bool was_master, uint64_t now_ms)
{
	struct member *m = &c->members[n];
	uint32_t usable = 0;
	uint64_t delay_ms;
	unsigned i;

	if (now_ms - m->started_ms >= CLUSTER_BACKOFF_RESET_MS)
		m->backoff_ms = 0;
	delay_ms = m->backoff_ms;
	m->backoff_ms = delay_ms == 0 ? CLUSTER_BACKOFF_MIN_MS : delay_ms * 2;
	if (m->backoff_ms > CLUSTER_BACKOFF_MAX_MS)
		m->backoff_ms = CLUSTER_BACKOFF_MAX_MS;
	if (code == EXIT_CODE_CONFIG)
		return CLUSTER_BACKOFF_MAX_MS;
	for (i = 0; i < c->count; i++)
		if (i != n && member_usable(&c->members[i]) && !member_silent(c, &c->members[i], now_ms))
			usable |= 1u << i;
	if (delay_ms == 0 && was_master && quorum_elects(c, usable) && quorum_acknowledges(c, usable))
		delay_ms = SPARE_RESTART_DELAY_MS;
	return delay_ms;
}

static void describe_exit(const struct cluster *c, unsigned n, const struct cluster_event *ev, char *out, size_t size)
{
	const struct member *m = &c->members[n];

	if (ev->u.exited.why != NULL)
		snprintf(out, size, "cannot be started: %.200s", ev->u.exited.why);
	else if (m->forgot && c->opt.has_peers)
		snprintf(out, size,
			 "its files are an older copy: stop this host, empty its data directory and start it");
	else if (m->forgot)
		snprintf(out, size,
			 "its files were emptied or are an older copy: REMOVE REPLICA " NODE_NAME_FMT
			 ", then ADD REPLICA %.120s:%u",
			 NODE_NAME(n), c->opt.host, c->opt.endpoint_port);
	else if (m->phase == MEMBER_ENDING)
		snprintf(out, size, "killed: %.200s", m->reason);
	else if (ev->u.exited.signal != 0 && ev->u.exited.said != NULL)
		snprintf(out, size, "ended by signal %d: %.200s", ev->u.exited.signal, ev->u.exited.said);
	else if (ev->u.exited.signal != 0)
		snprintf(out, size, "ended by signal %d", ev->u.exited.signal);
	else if (ev->u.exited.code == EXIT_CODE_CONFIG && ev->u.exited.said == NULL)
		snprintf(out, size, "configuration error (exit code 2), see log/" NODE_NAME_FMT ".log", NODE_NAME(n));
	else if (ev->u.exited.code > 0 && ev->u.exited.said != NULL)
		snprintf(out, size, "exit code %d: %.200s", ev->u.exited.code, ev->u.exited.said);
	else if (ev->u.exited.code >= 0)
		snprintf(out, size, "exit code %d", ev->u.exited.code);
	else
		snprintf(out, size, "process is gone");
}

static void note_exit(struct cluster *c, unsigned n, const struct cluster_event *ev, const char *why, uint64_t now_ms)
{
	const struct member *m = &c->members[n];
	uint64_t restart_ms = m->restart_ms - now_ms;
	bool restarts = c->phase != PHASE_STOPPING && !m->forgot && !c->outdated;
	struct timeline_note *note;

	if (!restarts || restart_ms == 0)
		note = cluster_note(c, TIMELINE_NODE_EXIT, n, "%s", why);
	else
		note = cluster_note(c, TIMELINE_NODE_EXIT, n, "%.200s; restarts in %" PRIu64 " ms", why, restart_ms);
	note->code = ev->u.exited.code;
	note->signal = ev->u.exited.signal;
	if (restarts)
		note->restart_ms = restart_ms;
	if (m->phase == MEMBER_ENDING && m->may_serve)
		cluster_note(c, TIMELINE_FENCED, n, "it may have been master of an older term: its end is confirmed");
}

void member_on_exit(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms)
{
	unsigned n = ev->node;
	struct member *m = &c->members[n];
	bool was_master = n == c->master;
	char why[CLUSTER_TEXT_MAX];

	if (m->phase == MEMBER_DOWN || m->phase == MEMBER_ABSENT || !m->local)
		return;
	watch_release(c, was_master && c->promote_asked ? c->term : m->master_term, now_ms);
	m->forgot |= ev->u.exited.code == EXIT_CODE_FORGOT;
	describe_exit(c, n, ev, why, sizeof(why));
	memcpy(m->ended, why, sizeof(m->ended));
	m->restart_ms = now_ms + restart_delay_ms(c, n, ev->u.exited.code, was_master || n == c->last_failed, now_ms);
	note_exit(c, n, ev, why, now_ms);
	member_set_phase(c, n, MEMBER_DOWN, why);
	forget_process(m);
	change_on_exit(c, n, ev);
	if (was_master && c->phase != PHASE_STOPPING)
		election_master_lost(c, now_ms, why);
}

uint64_t member_restart_ms(const struct cluster *c, unsigned n)
{
	const struct member *m = &c->members[n];

	if (!member_present(c, n) || m->forgot || (c->unstored >> n & 1) || hosts_was_succeeded(c, n))
		return UINT64_MAX;
	return m->vetted || !c->awaits_witnesses ? m->restart_ms : UINT64_MAX;
}

void member_restart_due(struct cluster *c, uint64_t now_ms)
{
	unsigned n;

	for (n = 0; n < c->count; n++)
		if (c->members[n].phase == MEMBER_DOWN && now_ms >= member_restart_ms(c, n))
			member_start(c, n, false, now_ms);
}

/* A version that gives a seat to a new node follows the committed removal of the former one, so that node ends at once,
 * even if we have missed its removal. The new node may be the master that we must ask. The former node's directory
 * stays until a stored version lacks it, because an older version would start the node again without its files. */
void member_vacate_seats(struct cluster *c, uint64_t now_ms)
{
	static const char why[] = "it is no member any more";
	unsigned n;

	for (n = 0; n < CLUSTER_NODES_MAX; n++) {
		struct member *m = &c->members[n];

		if (m->number == hosts_occupant(c, n))
			continue;
		if (member_has_process(m) && m->restart_ms != UINT64_MAX) {
			member_kill(c, n, why);
			m->restart_ms = UINT64_MAX;
		} else if (m->phase == MEMBER_DOWN) {
			member_set_phase(c, n, MEMBER_ABSENT, why);
		}
		if (n == c->master)
			election_master_lost(c, now_ms, why);
		cluster_recount(c);
	}
}
