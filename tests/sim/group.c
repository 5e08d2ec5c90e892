/*
 * group.c - schedules for a group of partitions: the product's commit.c, step_rules.c and marks.c, in a model.
 *
 * A partition is a series of records, and a failover loses some that are not committed. A row is the list of the writes
 * that have changed it. Messages come late, twice or never. Routers fail, and their clients send the request again.
 * Some writes are transactions with claims, which take their key locks only in the commit.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "partition/participant/step_rules.h"
#include "partition/transaction/commit.h"
#include "tests/sim/group.h"
#include "tests/sim/rng.h"

#define PARTS       4 /* at most; they are numbered from 1 */
#define KEYS        3 /* of each; a claim has a bit for each key */
#define ALL         ((1u << (KEYS + 1)) - 1)
#define WRITES      14
#define ATTEMPTS    400
#define JOBS        32 /* of a record */
#define FAULT_TICKS 1500
#define END_TICKS   60000

#define APPEND(list, ...)                                                                                              \
	(ARRAY_RESERVE((list).items, (list).capacity, (list).count + 1) ? (list).items[(list).count++] = (__VA_ARGS__) \
									: (abort(), (list).items[0]))
#define LIST_OF(type)                                                                                                  \
	struct {                                                                                                       \
		type *items;                                                                                           \
		size_t count, capacity;                                                                                \
	}

struct db {
	uint8_t rows[KEYS][2 * WRITES], lengths[KEYS];
	struct {
		uint8_t stored, keys, seen; /* seen: how often its keys had been written when it was prepared */
		uint16_t stamp;
	} txns[ATTEMPTS];
	uint64_t clock, horizon_us;
	unsigned receipts;
	struct mark marks[PARTS + 1], start; /* the latter of its own generation */
};

/* A step that was sent. Several copies of it may be under way. */
struct call {
	unsigned partition, keys;
	unsigned asker; /* the partition that recovers the transaction; 0: its router sends it, or a reader */
	struct step step;
	struct mark marks[PARTS + 1];
	bool is_answered, may_have_run;
};

struct message {
	enum { STEP, REPLY, BREAK } kind;
	uint64_t due;
	size_t call;
	struct step_verdict verdict;
	uint64_t horizon_us;
	struct mark mark;
};

struct record {
	struct db db;
	struct message replies[JOBS];
	unsigned count;
	uint64_t time;
};

struct part {
	LIST_OF(struct record) log; /* the first `committed` records, then sealed ones, and perhaps an open one */
	size_t committed;
	bool is_open;
	LIST_OF(size_t) waiting; /* calls */
	struct mark heard[PARTS + 1];
};

struct write {
	unsigned keys[PARTS + 1], router, home;
	unsigned decider;     /* of its present router */
	unsigned key_decider; /* a partition that its idempotency key names, or 0 */
	unsigned tries;       /* attempts at that router */
	unsigned fails_at;    /* a partition, or 0 */
	struct partition_set partitions;
	bool is_stream, has_opened, is_done;
	bool has_claims, uses_ordinary_tables, is_repeatable;
	struct txn_commit commit;
};

struct reader {
	enum { IDLE, CLOCK, CUT, OUTCOMES, DONE } phase[PARTS + 1];
	size_t snapshot[PARTS + 1];
	uint64_t clock;
	unsigned acked; /* before it began */
	struct db cut[PARTS + 1];
};

struct group {
	struct rng rng;
	bool tracing, has_faults, had_faults, has_failed;
	char *why;
	size_t why_size;
	uint64_t now;
	unsigned count, late_one_in, seal_one_in, drop_one_in;
	unsigned claims_percent; /* of the writes */
	struct part parts[PARTS + 1];
	struct write writes[WRITES];
	unsigned write_count, acked;
	struct {
		struct txn_id id;
		unsigned write, decider;
	} attempts[ATTEMPTS]; /* by the random part of the id */
	unsigned attempt_count;
	LIST_OF(struct call) calls;
	LIST_OF(struct message) network;
	struct reader reader;
};

static void PRINTF_LIKE(2, 3) fail(struct group *g, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (!g->has_failed)
		vsnprintf(g->why, g->why_size, format, args);
	va_end(args);
	g->has_failed = true;
}

static bool fault(struct group *g, unsigned one_in)
{
	return g->has_faults && rng_once_in(&g->rng, one_in);
}

static bool is_held(const struct db *db, unsigned id)
{
	return db->txns[id].stored == STORED_OPEN || db->txns[id].stored == STORED_PREPARED;
}

static struct db *visible(struct group *g, unsigned p)
{
	return &g->parts[p].log.items[g->parts[p].committed - 1].db;
}

/* ---- the network, and partition/router/send.c */

static void post(struct group *g, struct message m)
{
	m.due = g->now + (fault(g, g->late_one_in) ? rng_between(&g->rng, 30, 400) : 0);
	APPEND(g->network, m);
}

static void send_copy(struct group *g, size_t call)
{
	bool is_lost = fault(g, 50);

	if (fault(g, 100)) { /* the connection is refused */
		post(g, (struct message){REPLY, .call = call, .verdict.status = STEP_STATUS_FAILED});
		return;
	}
	for (int copies = is_lost ? 0 : 1 + fault(g, 25); copies > 0; copies--)
		post(g, (struct message){STEP, .call = call});
	if (is_lost || fault(g, 20))
		post(g, (struct message){BREAK, .call = call});
}

static void add_marks(struct mark *to, const struct step *step, const struct mark *heard)
{
	const struct partition_set needed = marks_needed(step, (struct partition_set){{(2u << PARTS) - 2}});

	for (unsigned p = 0; (p = partition_set_next(needed, p)) != 0;)
		mark_raise(&to[p], heard[p]);
}

static struct part *sender_of(struct group *g, const struct call *call)
{
	return &g->parts[call->asker != 0 ? call->asker : g->writes[g->attempts[call->step.id.random].write].router];
}

static void send_step(struct group *g, struct call call)
{
	add_marks(call.marks, &call.step, sender_of(g, &call)->heard);
	APPEND(g->calls, call);
	send_copy(g, g->calls.count - 1);
}

/* ---- a partition's writer: master/writer/writer_steps.c and partition/participant/steps.c */

static void seal(struct group *g, struct part *part)
{
	struct record *r = &part->log.items[part->log.count - 1];

	for (const struct message *m = r->replies; part->is_open && m < r->replies + r->count; m++)
		r->db.clock = MAX(r->db.clock, m->verdict.clock.at_least);
	for (struct message *m = r->replies; part->is_open && m < r->replies + r->count; m++) {
		if (m->verdict.clock.is_stamp)
			m->verdict.stamp = r->db.clock;
		if (m->verdict.clock.is_outcome)
			r->db.txns[g->calls.items[m->call].step.id.random].stamp = (uint16_t)r->db.clock;
	}
	part->is_open = false;
}

static struct record *open_record(struct group *g, struct part *part)
{
	if (part->log.items[part->log.count - 1].count == JOBS)
		seal(g, part);
	if (!part->is_open) {
		struct record next = {.db = part->log.items[part->log.count - 1].db, .time = g->now};

		APPEND(part->log, next);
		part->is_open = true;
	}
	return &part->log.items[part->log.count - 1];
}

static uint8_t count_changes(const struct db *db, unsigned keys)
{
	uint8_t count = 0;

	for (unsigned k = 0; k < KEYS; k++)
		count = (uint8_t)(count + (keys >> k & 1) * db->lengths[k]);
	return count;
}

static void apply(struct group *g, struct db *db, unsigned write, unsigned keys)
{
	for (unsigned k = 0; k < KEYS; k++)
		if (db->lengths[k] == sizeof(db->rows[k]))
			fail(g, "a row was written too often");
		else if (keys >> k & 1)
			db->rows[k][db->lengths[k]++] = (uint8_t)write;
}

static struct step_facts gather_facts(const struct group *g, const struct db *db, const struct call *call)
{
	const struct part *part = &g->parts[call->partition];
	unsigned id = (unsigned)call->step.id.random;
	struct step_facts f = {{db->txns[id].stored, db->txns[id].stamp, db->clock, db->horizon_us},
			       .has_receipt = call->keys != 0 && db->receipts >> g->attempts[id].write & 1};

	for (unsigned other = 1; other <= g->attempt_count; other++)
		f.is_locked |= other != id && is_held(db, other) && (db->txns[other].keys & call->keys) != 0;
	for (size_t i = 0; i < part->waiting.count; i++)
		f.is_wanted |= (g->calls.items[part->waiting.items[i]].keys & call->keys) != 0;
	return f;
}

/* True: the step has ended a transaction. */
static bool execute(struct group *g, size_t number)
{
	const struct call *call = &g->calls.items[number];
	struct part *part = &g->parts[call->partition];
	unsigned id = (unsigned)call->step.id.random, write = g->attempts[id].write;
	struct record *r = open_record(g, part);
	struct db *db = &r->db;
	const struct step_facts facts = gather_facts(g, db, call);
	struct step_verdict v = step_judge(&call->step, &facts);

	if (v.waits) {
		APPEND(part->waiting, number);
		return false;
	}
	if (v.runs && call->keys != 0 && g->writes[write].fails_at == call->partition)
		v = step_refuse(&call->step, &facts, STEP_STATUS_FAILED);
	if (call->step.kind <= STEP_KIND_DECIDE && fault(g, 30)) /* Claims may block any copy of a step. */
		v = (struct step_verdict){.status = STEP_STATUS_BLOCKED};
	if (g->tracing)
		printf("%6" PRIu64 " partition %u: step %d of attempt %u (write %u) has status %d, stores %d\n", g->now,
		       call->partition, call->step.kind, id, write, v.status, v.stores);
	db->txns[id].keys |= v.stores != STORED_NOTHING ? (uint8_t)call->keys : 0;
	if (v.stores == STORED_PREPARED)
		db->txns[id].seen = count_changes(db, call->keys);
	if (v.keeps && call->step.kind == STEP_KIND_FINISH && db->txns[id].seen != count_changes(db, db->txns[id].keys))
		fail(g, "the rows of prepared attempt %u have changed in partition %u", id, call->partition);
	if (v.stores == STORED_COMMITTED) {
		apply(g, db, write, g->writes[write].keys[call->partition]);
		db->receipts |= call->step.kind == STEP_KIND_DECIDE ? 1u << write : 0;
		db->txns[id].stamp = (uint16_t)v.stamp;
	}
	if (v.stores != STORED_NOTHING)
		db->txns[id].stored = v.stores;
	add_marks(db->marks, &call->step, call->marks);
	r->replies[r->count++] = (struct message){REPLY, .call = number, .verdict = v, .horizon_us = db->horizon_us,
						  .mark = {db->start.generation, part->log.count - 1}};
	return v.stores == STORED_COMMITTED || v.stores == STORED_ABORTED;
}

static void wake(struct group *g, struct part *part)
{
	for (bool again = true; again;) {
		size_t count = part->waiting.count;

		again = false;
		part->waiting.count = 0; /* it is refilled no faster than it is read */
		for (size_t i = 0; i < count; i++)
			again |= execute(g, part->waiting.items[i]);
	}
}

static void commit(struct group *g, struct part *part)
{
	const struct record *r = &part->log.items[part->committed];

	if (part->committed + part->is_open == part->log.count)
		return;
	part->committed++;
	for (unsigned i = 0; i < r->count; i++)
		post(g, r->replies[i]);
}

/* ---- routers: partition/transaction/transaction.c */

/* Without faults, an attempt ends early only at a lock for which it may not wait, and the next one may wait for all.
 * Over two partitions the first one already may, if the higher one decides. */
static unsigned tries_max(const struct group *g, const struct write *w)
{
	const bool is_free_to_choose = w->key_decider == 0 && !w->uses_ordinary_tables && !w->is_repeatable;

	if (g->had_faults || !w->has_claims)
		return ATTEMPTS;
	return is_free_to_choose && partition_set_count(w->partitions) <= 2 ? 1 : 2;
}

static void begin_attempt(struct group *g, struct write *w)
{
	if (g->attempt_count + 1 == ATTEMPTS) {
		fail(g, "the writes make no progress");
		return;
	}
	if (++w->tries > tries_max(g, w))
		fail(g, "write %u needs attempt number %u, although nothing fails", (unsigned)(w - g->writes),
		     w->tries);
	txn_commit_begin(&w->commit, g->now, ++g->attempt_count);
	g->attempts[g->attempt_count].id = w->commit.id;
	g->attempts[g->attempt_count].write = (unsigned)(w - g->writes);
	g->attempts[g->attempt_count].decider = w->decider;
	w->has_opened = !w->is_stream;
	w->commit.is_lockless = w->has_claims || (w->is_stream && rng_once_in(&g->rng, 3));
}

static void go_on(struct group *g, struct write *w)
{
	struct txn_commit *c = &w->commit;
	struct partition_set first = {0};
	struct call call = {0};

	if (c->outcome == ATTEMPT_COMMITTED || (c->outcome == ATTEMPT_ABORTED && c->cause == STEP_STATUS_REPEATED))
		g->acked |= 1u << (w - g->writes);
	if (txn_commit_is_idle(c) && c->outcome != ATTEMPT_OPEN) {
		w->is_done = (g->acked >> (w - g->writes) & 1) || (w->fails_at != 0 && c->outcome == ATTEMPT_ABORTED);
		if (!w->is_done)
			begin_attempt(g, w);
	}
	if (txn_commit_is_idle(c) && c->outcome == ATTEMPT_OPEN) {
		partition_set_add(&first, w->home);
		if (w->has_opened)
			txn_commit_decide(c, w->partitions, w->decider);
		else
			txn_commit_open(c, c->is_ordered ? w->partitions : first);
		w->has_opened = true;
	}
	while ((call.partition = txn_commit_next(c, &call.step)) != 0) {
		call.step.flags = c->is_lockless ? STEP_FLAG_LOCKLESS : 0;
		call.keys = call.step.kind <= STEP_KIND_DECIDE ? w->keys[call.partition] : 0;
		call.step.claim.ordinary = call.partition == 1; /* Its keys stand for the ordinary tables. */
		if (c->phase == ROUND_OPENING && !c->is_ordered)
			call.keys &= -call.keys; /* a stream learns its other keys later */
		send_step(g, call);
	}
}

static unsigned choose_decider(const struct write *w)
{
	if (w->key_decider != 0)
		return w->key_decider;
	if (w->is_repeatable && w->router % 2 == 0) /* These routers run the last release. */
		return w->home;
	return txn_commit_choose_decider(&(struct decider_facts){.partitions = w->partitions,
								 .home = w->home,
								 .relies_on_claims = w->has_claims,
								 .uses_ordinary_tables = w->uses_ordinary_tables,
								 .is_repeatable = w->is_repeatable});
}

static void route_anew(struct group *g, struct write *w)
{
	const unsigned former = w->decider;

	w->router = (unsigned)rng_between(&g->rng, 1, g->count);
	w->commit = (struct txn_commit){.keeps_locks = w->has_claims};
	w->tries = 0;
	w->decider = choose_decider(w);
	if (w->is_repeatable && former != 0 && w->decider != former)
		fail(g, "a repeated request has the decider %u instead of %u", w->decider, former);
	begin_attempt(g, w);
	go_on(g, w);
}

static void add_write(struct group *g)
{
	struct write *w = &g->writes[g->write_count++];

	for (uint64_t n = rng_between(&g->rng, 1, g->count + 1); n > 0; n--) {
		w->home = (unsigned)rng_between(&g->rng, 1, g->count);
		w->keys[w->home] |= rng_once_in(&g->rng, 10) ? ALL : 1u << rng_below(&g->rng, KEYS);
		partition_set_add(&w->partitions, w->home);
	}
	w->has_claims = rng_below(&g->rng, 100) < g->claims_percent;
	w->is_stream = w->has_claims || rng_once_in(&g->rng, 4);
	w->uses_ordinary_tables = partition_set_has(w->partitions, 1) && rng_once_in(&g->rng, 4);
	w->is_repeatable = rng_once_in(&g->rng, 3);
	if (w->has_claims && w->is_repeatable && rng_once_in(&g->rng, 2)) {
		w->key_decider = (unsigned)rng_between(&g->rng, 1, g->count);
		w->keys[w->key_decider] |= 1u << rng_below(&g->rng, KEYS);
		partition_set_add(&w->partitions, w->key_decider);
	}
	w->fails_at = rng_once_in(&g->rng, 10) ? partition_set_next(w->partitions, 0) : 0;
	route_anew(g, w);
}

/* ---- partition/transaction/recovery.c */

static void recover(struct group *g, unsigned p)
{
	const struct db *db;

	if (g->parts[p].waiting.count > 0) /* jobs_wake_due() */
		wake(g, &g->parts[p]);
	db = visible(g, p);
	for (unsigned id = 1; id <= g->attempt_count; id++) {
		const struct write *w = &g->writes[g->attempts[id].write];
		bool is_running = !w->is_done && w->commit.id.random == id;
		const unsigned asked = db->txns[id].stored == STORED_PREPARED ? g->attempts[id].decider : p;

		if (is_held(db, id) && (!is_running || fault(g, 3)))
			send_step(
			    g, (struct call){asked, .asker = p, .step = {STEP_KIND_RESOLVE, .id = g->attempts[id].id}});
	}
}

static void drop_outcome(struct group *g, unsigned p)
{
	unsigned id = (unsigned)rng_between(&g->rng, 0, g->attempt_count);
	enum txn_stored stored = visible(g, p)->txns[id].stored;
	struct mark heard[PARTS + 1] = {0};
	struct db *db;

	for (unsigned q = 1; q <= g->count && stored == STORED_COMMITTED; q++)
		if (is_held(visible(g, q), id))
			return;
	if (stored != STORED_COMMITTED && stored != STORED_ABORTED)
		return;
	db = &open_record(g, &g->parts[p])->db;
	for (unsigned q = 1; q <= g->count; q++)
		heard[q] = (struct mark){visible(g, q)->start.generation, g->parts[q].committed - 1};
	add_marks(db->marks, &(struct step){STEP_KIND_RUN, .stamp = 1, .statement_count = 1}, heard);
	db->txns[id].stored = STORED_NOTHING;
	db->txns[id].keys = 0;
	db->horizon_us = MAX(db->horizon_us, g->attempts[id].id.time_us);
}

static void on_reply(struct group *g, const struct message *m)
{
	const struct call call = g->calls.items[m->call];
	struct write *w = &g->writes[g->attempts[call.step.id.random].write];
	struct step_reply reply = {m->verdict.status, .stamp = m->verdict.stamp, .horizon_us = m->horizon_us};
	bool commits = reply.status == STEP_STATUS_COMMITTED;

	g->calls.items[m->call].is_answered = true;
	if (commits || reply.status == STEP_STATUS_OK)
		mark_raise(&sender_of(g, &call)->heard[call.partition], m->mark);
	reply.error.code = w->fails_at == call.partition ? QUERY_CONSTRAINT : QUERY_REMOTE_ERROR;
	reply.error.statement = -1;
	reply.error.outcome_unknown = call.may_have_run;
	if (call.asker == 0 && call.step.id.random != 0 && call.step.id.random == w->commit.id.random) {
		txn_commit_on_reply(&w->commit, call.partition, &reply);
		go_on(g, w);
	} else if (call.asker != 0 && call.asker != call.partition && reply.status != STEP_STATUS_FAILED) {
		send_step(g, (struct call){call.asker, .asker = call.asker,
					   .step = {STEP_KIND_FINISH, .id = call.step.id, .commits = commits,
						    .decider = call.partition, .stamp = commits ? reply.stamp : 0}});
	}
}

static void deliver(struct group *g)
{
	size_t at = rng_below(&g->rng, g->network.count);
	struct message m = g->network.items[at];
	struct call *call = &g->calls.items[m.call];

	if (m.due > g->now)
		return;
	g->network.items[at] = g->network.items[--g->network.count];
	if (m.kind == STEP && execute(g, m.call))
		wake(g, &g->parts[call->partition]);
	if (m.kind == STEP || call->is_answered)
		return;
	call->may_have_run |= m.kind == BREAK;
	if (m.kind == BREAK && rng_once_in(&g->rng, 2)) {
		send_copy(g, m.call);
		return;
	}
	if (m.kind == BREAK)
		m.verdict.status = STEP_STATUS_FAILED;
	on_reply(g, &m);
}

static void fail_over(struct group *g, unsigned p)
{
	struct part *part = &g->parts[p];

	if (g->tracing)
		printf("%6" PRIu64 " partition %u fails over\n", g->now, p);
	part->committed = rng_between(&g->rng, part->committed, part->log.count - part->is_open);
	part->log.count = part->committed;
	part->waiting.count = 0;
	part->is_open = false;
	memset(part->heard, 0, sizeof(part->heard));
	if (g->now % 2 == 0) { /* it is a cold start */
		open_record(g, part)->db.start = (struct mark){g->now, part->committed - 1};
		seal(g, part);
		part->committed++;
	}
	for (size_t i = 0; i < g->calls.count; i++)
		if (g->calls.items[i].partition == p && !g->calls.items[i].is_answered)
			post(g, (struct message){BREAK, .call = i});
	for (struct write *w = g->writes; w < g->writes + g->write_count; w++)
		if (w->router == p && !w->is_done)
			route_anew(g, w);
}

/* ---- checks, and a reader that takes cuts */

static void check_whole(struct group *g, const struct db *dbs, unsigned acked, const char *who)
{
	for (unsigned write = 0; write < g->write_count; write++) {
		unsigned counts = 0; /* a bit for each number of times that a row has it */

		for (unsigned p = 1; p <= g->count; p++)
			for (unsigned k = 0; k < KEYS; k++) {
				unsigned count = 0;

				for (unsigned i = 0; i < dbs[p].lengths[k]; i++)
					count += dbs[p].rows[k][i] == write;
				counts |= (g->writes[write].keys[p] >> k & 1) << MIN(count, 2);
			}
		if (counts > 2)
			fail(g, "%s has write %u %s", who, write, counts > 3 ? "twice" : "in part");
		else if (counts == 1 ? acked >> write & 1 : g->writes[write].fails_at != 0)
			fail(g, "%s has write %u, or not, contrary to what its client was told", who, write);
	}
}

/* Whether a transaction that is prepared in `then` still is. */
static bool still_has(const struct group *g, const struct db *then, const struct db *now)
{
	for (unsigned id = 1; id <= g->attempt_count; id++)
		if (then->txns[id].stored == STORED_PREPARED && is_held(now, id))
			return true;
	return false;
}

/* False: an outcome is gone, so the read begins again. */
static bool roll_forward(struct group *g, unsigned p)
{
	struct db *cut = &g->reader.cut[p];

	for (unsigned id = 1; id <= g->attempt_count; id++) {
		enum txn_stored outcome = visible(g, p)->txns[id].stored;
		unsigned write = g->attempts[id].write;

		if (cut->txns[id].stored == STORED_PREPARED && outcome == STORED_NOTHING)
			return false;
		if (cut->txns[id].stored == STORED_PREPARED && outcome == STORED_COMMITTED &&
		    visible(g, p)->txns[id].stamp <= g->reader.clock)
			apply(g, cut, write, g->writes[write].keys[p]);
	}
	return true;
}

static bool all_have_reached(const struct group *g, unsigned phase)
{
	for (unsigned p = 1; p <= g->count; p++)
		if (g->reader.phase[p] < phase)
			return false;
	return true;
}

static void read_on(struct group *g, unsigned p)
{
	struct reader *r = &g->reader;
	const struct part *part = &g->parts[p];
	bool restarts = false;

	if (r->phase[p] == IDLE) {
		r->cut[p] = *visible(g, p);
		r->phase[p] = CLOCK;
	} else if (r->phase[p] == CLOCK && !still_has(g, &r->cut[p], visible(g, p))) {
		r->clock = MAX(r->clock, visible(g, p)->clock);
		r->phase[p] = CUT;
	} else if (r->phase[p] == CUT && all_have_reached(g, CUT) && visible(g, p)->clock < r->clock) {
		send_step(g, (struct call){p, .step = {STEP_KIND_RUN, .stamp = r->clock}});
	} else if (r->phase[p] == CUT && all_have_reached(g, CUT)) {
		for (size_t i = 0; i < part->committed && part->log.items[i].db.clock <= r->clock; i++)
			r->snapshot[p] = i;
		r->cut[p] = part->log.items[r->snapshot[p]].db;
		r->phase[p] = OUTCOMES;
	} else if (r->phase[p] == OUTCOMES && !still_has(g, &r->cut[p], visible(g, p))) {
		restarts = !roll_forward(g, p);
		r->phase[p] = DONE;
	}
	if (!restarts && all_have_reached(g, DONE))
		check_whole(g, r->cut, r->acked, "a read");
	if (restarts || all_have_reached(g, DONE)) {
		memset(r->phase, 0, sizeof(r->phase));
		r->clock = 0;
		r->acked = g->acked;
	}
}

static void check_end(struct group *g)
{
	unsigned before[WRITES] = {0}, left = (1u << g->write_count) - 1, was_left = 0;

	for (unsigned p = 1; p <= g->count; p++) {
		const struct db *db = visible(g, p);

		g->reader.cut[p] = *db;
		for (unsigned k = 0; k < KEYS; k++)
			for (unsigned i = 1; i < db->lengths[k]; i++)
				before[db->rows[k][i]] |= 1u << db->rows[k][i - 1];
	}
	check_whole(g, g->reader.cut, g->acked, "the end");
	while (left != was_left) {
		was_left = left;
		for (unsigned write = 0; write < g->write_count; write++)
			left &= (before[write] & left) == 0 ? ~(1u << write) : ~0u;
	}
	if (left != 0)
		fail(g, "the writes are not serializable");
}

/* ---- marks */

/* Starts each partition from its record lsns[p]. Prepared transactions ask their deciders. */
static void check_started(struct group *g, const size_t *lsns, const char *who)
{
	struct db *dbs = g->reader.cut;

	for (unsigned p = 1; p <= g->count; p++)
		dbs[p] = g->parts[p].log.items[lsns[p]].db;
	for (unsigned p = 1; p <= g->count; p++)
		for (unsigned id = 1; id <= g->attempt_count; id++) {
			const struct write *w = &g->writes[g->attempts[id].write];

			if (dbs[p].txns[id].stored == STORED_PREPARED &&
			    dbs[g->attempts[id].decider].txns[id].stored == STORED_COMMITTED)
				apply(g, &dbs[p], g->attempts[id].write, w->keys[p]);
		}
	check_whole(g, dbs, 0, who);
}

/* Replays to a time by skewed clocks, and then undoes or replays records until no mark is beyond an LSN. */
static void check_restore(struct group *g, bool undoes)
{
	const uint64_t time = rng_below(&g->rng, MIN(g->now, 2 * FAULT_TICKS));
	size_t lsns[PARTS + 1] = {0};

	for (unsigned p = 1; p <= g->count; p++)
		for (uint64_t until = time + rng_below(&g->rng, 500);
		     lsns[p] + 1 < g->parts[p].committed && g->parts[p].log.items[lsns[p] + 1].time <= until;)
			lsns[p]++;
	for (bool again = true; again;) {
		again = false;
		for (unsigned p = 1; p <= g->count; p++)
			for (unsigned q = 1; q <= g->count; q++)
				for (; g->parts[p].log.items[lsns[p]].db.marks[q].lsn > lsns[q]; again = true)
					lsns[undoes ? p : q] += undoes ? SIZE_MAX : 1;
	}
	check_started(g, lsns, "a restored group");
}

/* The current disk is never fenced. An old one is, unless every transaction is whole with it. */
static void check_old_disk(struct group *g)
{
	const unsigned p = (unsigned)rng_between(&g->rng, 1, g->count);
	const size_t lsn = rng_below(&g->rng, g->parts[p].committed);
	size_t lsns[PARTS + 1];
	bool is_fenced = false;

	for (unsigned q = 1; q <= g->count; q++) {
		const struct mark mark = visible(g, q)->marks[p];

		lsns[q] = q == p ? lsn : g->parts[q].committed - 1;
		is_fenced |= q != p && mark_is_lost(mark, (struct mark){g->now, lsn});
		if (mark.lsn >= g->parts[p].committed || mark_is_lost(mark, g->parts[p].log.items[lsn].db.start))
			fail(g, "the current disk of partition %u is fenced", p);
	}
	if (!is_fenced)
		check_started(g, lsns, "a group with an old disk");
}

/* ---- a schedule */

static bool is_quiet(struct group *g)
{
	bool quiet = g->network.count == 0;

	for (unsigned write = 0; quiet && write < g->write_count; write++)
		quiet = g->writes[write].is_done;
	for (unsigned p = 1; quiet && p <= g->count; p++) {
		quiet = g->parts[p].committed == g->parts[p].log.count;
		for (unsigned id = 1; quiet && id <= g->attempt_count; id++)
			quiet = !is_held(visible(g, p), id);
	}
	return quiet;
}

static void tick(struct group *g, unsigned writes)
{
	unsigned p = (unsigned)rng_between(&g->rng, 1, g->count), dice = (unsigned)rng_below(&g->rng, 1000);

	if (dice < 40 && g->write_count < writes)
		add_write(g);
	else if (dice < 100 && g->now < FAULT_TICKS)
		read_on(g, p);
	else if (dice < 220 && rng_once_in(&g->rng, g->seal_one_in))
		seal(g, &g->parts[p]);
	else if (dice >= 220 && dice < 350)
		commit(g, &g->parts[p]);
	else if (dice >= 350 && dice < 354 && g->has_faults)
		fail_over(g, p);
	else if (dice >= 354 && dice < 360)
		recover(g, p);
	else if (dice >= 360 && dice < 520 && fault(g, g->drop_one_in))
		drop_outcome(g, p);
	else if (g->network.count > 0)
		deliver(g);
}

bool group_run(uint64_t seed, bool tracing, char *why, size_t why_size)
{
	struct group *g = calloc(1, sizeof(*g));
	unsigned writes;
	bool kept;

	assert(g != NULL);
	*g = (struct group){.rng = {seed}, .tracing = tracing, .why = why, .why_size = why_size, .now = 1};
	g->count = (unsigned)rng_between(&g->rng, 2, PARTS);
	g->has_faults = g->had_faults = !rng_once_in(&g->rng, 5);
	g->claims_percent = 50 * (unsigned)rng_below(&g->rng, 3);
	g->late_one_in = rng_once_in(&g->rng, 2) ? 5 : 40;
	g->seal_one_in = rng_once_in(&g->rng, 2) ? 1 : 6;
	g->drop_one_in = rng_once_in(&g->rng, 2) ? 1 : 20;
	writes = (unsigned)rng_between(&g->rng, 3, WRITES);
	for (unsigned p = 1; p <= g->count; p++) {
		APPEND(g->parts[p].log, (struct record){.db.start.generation = 1});
		g->parts[p].committed = 1;
	}
	for (; !g->has_failed && (g->write_count < writes || !is_quiet(g)); g->now++) {
		g->has_faults &= g->now < FAULT_TICKS;
		tick(g, writes);
		if (g->now == END_TICKS)
			fail(g, "a write waits for ever, or a lock is left");
	}
	check_end(g);
	for (unsigned i = 0; i < 4; i++) {
		check_restore(g, i % 2 == 0);
		check_old_disk(g);
	}
	kept = !g->has_failed;
	for (unsigned p = 1; p <= g->count; p++) {
		free(g->parts[p].log.items);
		free(g->parts[p].waiting.items);
	}
	free(g->calls.items);
	free(g->network.items);
	free(g);
	return kept;
}
