/* gather.c - see gather.h. */
#include "supervisor/cluster/gather.h"

#include <assert.h>

#include "common/base/planted.h"
#include "supervisor/cluster/cluster_internal.h"

/* A cluster that may have accepted writes comes first, even without a master: joining another one could only help to
 * replace it. */
static bool is_better(const struct gather_state *a, const struct gather_state *b)
{
	if (a->awaited != b->awaited)
		return b->awaited;
	return a->serves != b->serves ? a->serves : a->version > b->version;
}

/* Whether the member has a node under our name other than the one that we are about to be welcomed with. */
static bool has_other_node(const struct gather_state *member, const struct gather_state *own)
{
	return member->old_node != 0 && !(member->is_learner && own->invited);
}

/* The time of another host's addition does not count, because it grows with the database. A founding needs every host,
 * so waiting for one that is missing delays nothing. */
static bool yields(const struct gather_state *member, const struct gather_state *own, unsigned self)
{
	return member->awaited && !member->changing && member->old_node == 0 && member->hosts < self &&
	       own->yielded_ms < (uint64_t)GATHER_YIELD_MS * (self - 1);
}

struct gather_decision gather_decide(const struct gather_state *states, unsigned count, unsigned self, uint64_t now_ms)
{
	bool all_empty = states[self].kind == GATHER_EMPTY;
	unsigned i, best = count;

	assert(self < count && count <= MEMBERS_MAX);
	for (i = 0; i < count; i++) {
		const struct gather_state *s = &states[i];
		enum gather_kind kind = now_ms - s->asked_ms < GATHER_FRESH_MS ? s->kind : GATHER_NO_ANSWER;

		if (i == self || (kind == GATHER_NO_ANSWER && PLANTED(BUG_FOUNDS_EARLY)))
			continue;
		all_empty = all_empty && kind == GATHER_EMPTY;
		if (kind == GATHER_MEMBER && s->name_answers && has_other_node(s, &states[self]))
			return (struct gather_decision){GATHER_NAME_USED, i};
		if (kind == GATHER_MEMBER && (best == count || is_better(s, &states[best])))
			best = i;
	}
	if (best == count)
		return (struct gather_decision){all_empty && self == 0 ? GATHER_FOUND : GATHER_WAIT, 0};
	if (!states[best].serves)
		return (struct gather_decision){GATHER_NO_MASTER, best};
	if (yields(&states[best], &states[self], self))
		return (struct gather_decision){GATHER_YIELD, best};
	return (struct gather_decision){has_other_node(&states[best], &states[self]) ? GATHER_REMOVE : GATHER_JOIN,
					best};
}

void gather_found(struct members *m, unsigned count)
{
	assert(m->version == 0 && members_count(m) == 1 && count <= MEMBERS_MAX);
	if (count < 2)
		return;
	m->version = 1;
	m->awaited = (uint8_t)count;
}

/* A node's silence counts only since we know of it, and not while an idle cluster postpones its heartbeats. */
static bool has_answered_lately(const struct cluster *c, unsigned n, uint64_t now_ms)
{
	uint64_t known_ms = c->agreed.entries[n].state == MEMBERS_LEARNING ? c->change.since_ms : c->begun_ms;

	return now_ms - c->members[n].silent_since_ms < GATHER_SILENT_MS || now_ms - known_ms < GATHER_SILENT_MS;
}

struct gather_state gather_answer(const struct cluster *c, const char *asker, uint64_t now_ms)
{
	const struct members *m = &c->agreed;
	uint32_t there = members_name_hosts(m) ? members_on_host(m, asker) : 0;
	unsigned n, own = watch_own_node(c);
	struct gather_state s = {.kind = members_on_host(m, c->opt.host) != 0 ? GATHER_MEMBER : GATHER_FORMER,
				 .serves =
				     cluster_serves(c) && own != CLUSTER_NOBODY && member_usable(&c->members[own]),
				 .changing = members_pending(&c->membership) != MEMBERS_NOBODY,
				 .awaited = m->awaited > 0,
				 .version = m->version,
				 .hosts = (unsigned)__builtin_popcount(members_first_on_hosts(m, UINT32_MAX))};

	for (n = 0; n < MEMBERS_MAX; n++) {
		if ((there >> n & 1) == 0)
			continue;
		s.name_answers = s.name_answers || has_answered_lately(c, n, now_ms);
		s.old_node = members_number(m, n);
		s.is_learner = there == 1u << n && m->entries[n].state == MEMBERS_LEARNING &&
			       now_ms - c->change.since_ms < GATHER_WELCOME_MS;
	}
	return s;
}

static bool has_local_master(const struct cluster *c)
{
	return c->phase == PHASE_SERVING && c->members[c->master].local;
}

void gather_keep_ticket(struct gather_ticket *kept, const struct cluster *c, uint64_t value)
{
	if (has_local_master(c) && members_pending(&c->membership) == MEMBERS_NOBODY)
		*kept = (struct gather_ticket){value, c->term};
}

uint64_t gather_get_ticket(const struct gather_ticket *kept, const struct cluster *c)
{
	return has_local_master(c) && c->term == kept->term ? kept->value : 0;
}
