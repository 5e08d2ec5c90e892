/* test_scheduler.c - the rules of claims, with simulated clients. SEED and SEEDS choose the random runs. */
#include <stdio.h>
#include <stdlib.h>

#include "engine/claims/rules/history.h"
#include "engine/claims/rules/scheduler.h"
#include "tests/unit/unit.h"

enum { TABLE = 7, KEY = 0, VALUE = 1, FORM = 99, ALL_ROWS = -1 };
enum { ROWS = 6, CLIENTS = 12, STATEMENTS_MAX = 5, COMMITS_EACH = 10, TURNS_MAX = 200000 };

static void add_claim(struct claim_set *set, enum row_claim_kind kind, int row)
{
	const struct query_value key = {.type = QUERY_INTEGER, .integer = row};
	const struct value_range range = value_range_of(COMPARE_EQUAL, &key, COLLATION_BINARY);
	union claim_buffer buffer;
	struct row_claim *c = row_claim_init(&buffer, kind, TABLE, COLUMN_BIT(VALUE));

	c->form = kind == CLAIM_READ ? FORM : 0;
	if (row != ALL_ROWS)
		row_claim_narrow(c, KEY, &range);
	claim_set_add(set, c);
}

static enum claim_verdict ask(struct scheduler *s, struct claim_owner *o, enum claim_step step,
			      enum row_claim_kind kind, int row)
{
	struct claim_set set = {0};
	enum claim_verdict verdict;

	add_claim(&set, kind, row);
	verdict = scheduler_request(s, o, step, &set, 1);
	buf_fini(&set.bytes);
	return verdict;
}

/* ---- the simulation */

struct client {
	struct claim_owner owner;
	enum { TRANSACTION, SINGLE_WRITE, LOCK_HOLDER } kind;
	enum { BEGINS, RUNS, COMMITS, AWAITS_QUORUM } phase;
	struct {
		int row;
		enum row_claim_kind kind;
	} statements[STATEMENTS_MAX];
	int count, next, commits;
	bool waits;
	bool shares_select;                  /* its writes also read all rows, and no write follows from its intents */
	unsigned snapshot[ROWS], seen[ROWS]; /* versions; 0: it has not read the row */
};

enum workload {
	WORK_RANDOM,
	WORK_ORDERED, /* all take their rows in ascending order, so there is no deadlock */
	WORK_SHARED_SELECT,
};

struct world {
	struct scheduler *s;
	unsigned random;
	enum workload workload;
	unsigned executed[ROWS], visible[ROWS], conflicts;
	struct client clients[CLIENTS];
};

static int pick(struct world *w, int count)
{
	return rand_r(&w->random) % count;
}

/* A client reads and writes a row of its own, if it has one, and then reads all. A few write again after that SELECT,
 * which has given it an intent for everybody. */
static void plan_shared_select(struct world *w, struct client *c)
{
	const enum row_claim_kind kinds[] = {CLAIM_READ, CLAIM_WRITE, CLAIM_INTENT, CLAIM_WRITE};
	const int own = (int)(c - w->clients), count = pick(w, 8) == 0 ? 4 : 3;

	*c = (struct client){.commits = c->commits, .shares_select = true};
	for (int i = 0; i < count; i++) {
		c->statements[c->count].kind = kinds[i];
		c->statements[c->count].row = kinds[i] == CLAIM_INTENT ? ALL_ROWS : own;
		c->count += own < ROWS || kinds[i] == CLAIM_INTENT;
	}
}

static void plan(struct world *w, struct client *c)
{
	*c = (struct client){.commits = c->commits, .count = 1 + pick(w, STATEMENTS_MAX)};
	if (pick(w, 4) == 0) {
		c->kind = pick(w, 8) == 0 ? LOCK_HOLDER : SINGLE_WRITE;
		c->phase = COMMITS;
	}
	for (int i = 0, row = -1; i < c->count; i++) {
		row = w->workload == WORK_ORDERED ? row + 1 + pick(w, ROWS - row - (c->count - i)) : pick(w, ROWS);
		c->statements[i].row = row;
		c->statements[i].kind = c->kind == TRANSACTION ? (enum row_claim_kind)pick(w, 4) : CLAIM_WRITE;
	}
	if (c == w->clients) { /* Without a queue, this one would starve. */
		c->statements[0].row = ALL_ROWS;
		c->count = 1;
	}
	if (w->workload == WORK_SHARED_SELECT)
		plan_shared_select(w, c);
	scheduler_join(w->s, &c->owner, 1);
}

static bool writes(const struct client *c, int row)
{
	for (int i = 0; i < c->count; i++)
		if ((c->statements[i].row == row || c->statements[i].row == ALL_ROWS) &&
		    (c->statements[i].kind == CLAIM_WRITE ||
		     (c->statements[i].kind == CLAIM_INTENT && !c->shares_select)))
			return true;
	return false;
}

static bool request(struct world *w, struct client *c, enum claim_step step, struct claim_set *set)
{
	const enum claim_verdict verdict = scheduler_request(w->s, &c->owner, step, set, 1);

	if (set != NULL)
		buf_fini(&set->bytes);
	c->waits = verdict == CLAIMS_WAIT;
	return verdict == CLAIMS_GRANTED;
}

static void take_snapshot(struct world *w, struct client *c)
{
	scheduler_note_snapshot(w->s, &c->owner);
	memcpy(c->snapshot, w->visible, sizeof(c->snapshot));
}

static void run_statement(struct world *w, struct client *c)
{
	const enum row_claim_kind kind = c->statements[c->next].kind;
	const int row = c->statements[c->next].row;
	struct claim_set set = {0};

	if (c->owner.verdict == CLAIMS_STALE)
		take_snapshot(w, c);
	add_claim(&set, kind, row);
	if (kind > CLAIM_WRITE)
		add_claim(&set, CLAIM_READ, row);
	if (kind == CLAIM_WRITE && c->shares_select)
		add_claim(&set, CLAIM_READ, ALL_ROWS);
	if (!request(w, c, STEP_CLAIMS_STATEMENT, &set))
		return;
	for (int i = 0; i < ROWS && kind != CLAIM_WRITE; i++)
		if ((row == i || row == ALL_ROWS) && c->seen[i] == 0)
			c->seen[i] = 1 + c->snapshot[i];
	if (++c->next == c->count)
		c->phase = COMMITS;
}

static void commit(struct world *w, struct client *c)
{
	struct claim_set set = {0};

	for (int row = 0; row < ROWS && c->kind != LOCK_HOLDER; row++)
		if (writes(c, row))
			add_claim(&set, CLAIM_WRITE, row);
	if (!(c->kind == LOCK_HOLDER ? request(w, c, STEP_CLAIMS_LOCK, NULL) : request(w, c, STEP_CLAIMS_COMMIT, &set)))
		return;
	for (int row = 0; row < ROWS; row++) {
		w->conflicts += c->seen[row] != 0 && c->seen[row] != 1 + w->executed[row];
		w->executed[row] += writes(c, row);
	}
	c->phase = AWAITS_QUORUM;
}

static void take_turn(struct world *w, struct client *c)
{
	if (c->phase == AWAITS_QUORUM || pick(w, 2000) == 0) { /* A cancel may end it at any time. */
		for (int row = 0; row < ROWS && c->phase == AWAITS_QUORUM; row++)
			w->visible[row] += writes(c, row);
		c->commits += c->phase == AWAITS_QUORUM;
		scheduler_leave(w->s, &c->owner);
		plan(w, c);
	} else if (c->waits) {
		return;
	} else if (c->phase == RUNS) {
		run_statement(w, c);
	} else if (c->phase == COMMITS) {
		commit(w, c);
	} else if (request(w, c, STEP_CLAIMS_BEGIN, NULL)) {
		take_snapshot(w, c);
		c->phase = RUNS;
	}
}

/* Nothing times out, and clients begin again at once. Returns whether each has had its commits. */
static bool simulate(struct world *w)
{
	bool is_done = false;

	for (int turn = 0; turn < TURNS_MAX && !is_done && scheduler_counters(w->s).waiters < CLIENTS; turn++) {
		struct claim_owner *woken;

		take_turn(w, &w->clients[pick(w, CLIENTS)]);
		while ((woken = scheduler_take_woken(w->s)) != NULL)
			((struct client *)woken)->waits = false;
		is_done = true;
		for (int i = 0; i < CLIENTS; i++)
			is_done &= w->clients[i].commits >= COMMITS_EACH;
	}
	return is_done;
}

static void run_seeds(enum workload workload)
{
	const unsigned first = (unsigned)unit_env_number("SEED", 1);
	uint64_t deadlocks = 0;

	for (unsigned seed = first; seed < first + unit_env_number("SEEDS", UNIT_MANY(200)); seed++) {
		struct world w = {.s = scheduler_create(), .random = seed, .workload = workload};

		for (int i = 0; i < CLIENTS; i++)
			plan(&w, &w.clients[i]);
		if (!simulate(&w) || (workload != WORK_RANDOM && w.conflicts > 0)) {
			printf("SEED=%u: %u conflicts\n", seed, w.conflicts);
			CU_FAIL("a client has starved, or has read a row that changed");
		}
		UNIT_LT(0, scheduler_counters(w.s).waits);
		deadlocks += scheduler_counters(w.s).deadlocks;
		for (int i = 0; i < CLIENTS; i++)
			scheduler_leave(w.s, &w.clients[i].owner);
		scheduler_free(w.s);
	}
	UNIT_EQ(deadlocks == 0, workload == WORK_ORDERED);
}

UNIT_TEST(no_waiter_waits_for_ever)
{
	run_seeds(WORK_RANDOM);
}

UNIT_TEST(without_a_deadlock_no_read_changes_before_its_commit)
{
	run_seeds(WORK_ORDERED);
}

UNIT_TEST(an_intent_that_others_have_taught_causes_no_conflict)
{
	run_seeds(WORK_SHARED_SELECT);
}

/* ---- single rules */

UNIT_TEST(a_reader_does_not_overtake_a_waiting_writer)
{
	struct scheduler *s = scheduler_create();
	struct claim_owner o[3];

	for (unsigned i = 0; i < 3; i++) {
		scheduler_join(s, &o[i], i);
		UNIT_EQ(ask(s, &o[i], STEP_CLAIMS_STATEMENT, i == 1 ? CLAIM_WRITE : CLAIM_READ, 1) == CLAIMS_WAIT,
			i > 0);
	}
	UNIT_EQ(scheduler_blocker_label(s, &o[2]), 1);
	for (unsigned i = 0; i < 3; i++) {
		scheduler_leave(s, &o[i]);
		CU_ASSERT_PTR_EQUAL(scheduler_take_woken(s), i < 2 ? &o[i + 1] : NULL);
	}
	scheduler_free(s);
}

static enum claim_verdict update(struct scheduler *s, struct claim_owner *o, enum claim_step step)
{
	struct claim_set set = {0};
	enum claim_verdict verdict;

	add_claim(&set, CLAIM_WRITE, 1);
	claim_set_next(&set, NULL)->key = COLUMN_BIT(KEY);
	claim_set_next(&set, NULL)->shape.takes_row = true;
	verdict = scheduler_request(s, o, step, &set, 1);
	buf_fini(&set.bytes);
	return verdict;
}

/* Otherwise each write of a hot row would need a round trip to the replicas of its own. */
UNIT_TEST(a_write_waits_for_another_only_until_its_commit_is_granted)
{
	struct scheduler *s = scheduler_create();
	struct claim_owner o[4];

	for (unsigned i = 0; i < 4; i++) {
		scheduler_join(s, &o[i], i);
		UNIT_EQ(update(s, &o[i], i < 2 ? STEP_CLAIMS_STATEMENT : STEP_CLAIMS_COMMIT) == CLAIMS_WAIT, i > 0);
	}
	UNIT_EQ(update(s, &o[0], STEP_CLAIMS_COMMIT), CLAIMS_GRANTED);
	CU_ASSERT_PTR_EQUAL(scheduler_take_woken(s), &o[1]);
	UNIT_EQ(update(s, &o[1], STEP_CLAIMS_STATEMENT), CLAIMS_GRANTED);
	UNIT_EQ(scheduler_counters(s).waiters, 2);
	UNIT_EQ(update(s, &o[1], STEP_CLAIMS_COMMIT), CLAIMS_GRANTED);
	UNIT_EQ(scheduler_counters(s).waiters, 0);
	for (unsigned i = 0; i < 4; i++)
		scheduler_leave(s, &o[i]);
	scheduler_free(s);
}

UNIT_TEST(after_a_timeout_only_an_idle_holder_loses_its_claims)
{
	for (uint64_t is_idle = 0; is_idle < 2; is_idle++) {
		struct scheduler *s = scheduler_create();
		struct claim_owner o[3];

		for (unsigned i = 0; i < 3; i++) {
			scheduler_join(s, &o[i], i);
			ask(s, &o[i], STEP_CLAIMS_STATEMENT, i == 0 ? CLAIM_READ : CLAIM_WRITE, 1);
		}
		UNIT_EQ(scheduler_time_out(s, &o[1], is_idle), is_idle);
		CU_ASSERT_PTR_EQUAL(scheduler_take_woken(s), &o[1]);
		CU_ASSERT_PTR_EQUAL(scheduler_take_woken(s), is_idle ? &o[2] : NULL);
		UNIT_EQ(ask(s, &o[1], STEP_CLAIMS_STATEMENT, CLAIM_WRITE, 1), CLAIMS_GRANTED);
		UNIT_EQ(ask(s, &o[1], STEP_CLAIMS_COMMIT, CLAIM_WRITE, 1), CLAIMS_GRANTED);
		for (unsigned i = 0; i < 3; i++)
			scheduler_leave(s, &o[i]);
		scheduler_free(s);
	}
}

UNIT_TEST(an_intent_is_learned_and_forgotten)
{
	struct scheduler *s = scheduler_create();
	struct claim_owner o;

	for (int use = 0; use <= INTENT_KEPT_USES; use++) {
		UNIT_EQ(scheduler_intent(s, FORM).is_known, use >= INTENT_GUESSED_USES);
		UNIT_EQ(scheduler_intent(s, FORM).writes, use > 0 ? COLUMN_BIT(VALUE) : 0);
		scheduler_join(s, &o, 1);
		ask(s, &o, STEP_CLAIMS_STATEMENT, CLAIM_READ, 0);
		ask(s, &o, STEP_CLAIMS_COMMIT, CLAIM_WRITE, use);
		scheduler_leave(s, &o);
	}
	UNIT_EQ(scheduler_intent(s, FORM).writes, 0);
	scheduler_free(s);
}

UNIT_TEST(a_long_transaction_finds_its_own_claims)
{
	enum { READ_ROWS = 200 };
	struct scheduler *s = scheduler_create();
	struct claim_owner o;

	scheduler_join(s, &o, 1);
	for (int i = 0; i < 2 * READ_ROWS; i++) {
		struct claim_set set = {0};

		add_claim(&set, CLAIM_READ, READ_ROWS);
		claim_set_next(&set, NULL)->shape.is_transient = true;
		add_claim(&set, CLAIM_READ, i % READ_ROWS);
		UNIT_EQ(scheduler_request(s, &o, STEP_CLAIMS_STATEMENT, &set, 1), CLAIMS_GRANTED);
		buf_fini(&set.bytes);
	}
	UNIT_EQ(o.held_count, READ_ROWS);
	ask(s, &o, STEP_CLAIMS_STATEMENT, CLAIM_WRITE, READ_ROWS);
	UNIT_EQ(scheduler_intent(s, FORM).writes, 0);
	ask(s, &o, STEP_CLAIMS_STATEMENT, CLAIM_WRITE, 0);
	UNIT_EQ(scheduler_intent(s, FORM).writes, COLUMN_BIT(VALUE));
	scheduler_leave(s, &o);
	scheduler_free(s);
}

UNIT_TEST(the_history_is_bounded_and_a_forgotten_commit_outdates_a_snapshot)
{
	struct scheduler *s = scheduler_create();
	struct claim_owner old, write;

	scheduler_join(s, &old, 1);
	scheduler_note_snapshot(s, &old);
	for (int row = 10; row < 20000; row++) {
		scheduler_join(s, &write, 2);
		ask(s, &write, STEP_CLAIMS_COMMIT, CLAIM_WRITE, row);
		scheduler_leave(s, &write);
		if (row == 100)
			UNIT_EQ(ask(s, &old, STEP_CLAIMS_STATEMENT, CLAIM_READ, 1), CLAIMS_GRANTED);
	}
	UNIT_LE(scheduler_counters(s).bytes, WRITE_HISTORY_BYTES_MAX + 1000);
	UNIT_EQ(ask(s, &old, STEP_CLAIMS_STATEMENT, CLAIM_READ, 2), CLAIMS_STALE);
	scheduler_leave(s, &old);
	scheduler_free(s);
}

static bool is_read_outdated(const struct scheduler *s, const struct claim_owner *o, int row)
{
	struct claim_set set = {0};
	bool is_outdated;

	add_claim(&set, CLAIM_READ, row);
	is_outdated = scheduler_is_outdated(s, o, &set);
	buf_fini(&set.bytes);
	return is_outdated;
}

/* A retry with the commit's idempotency key may have succeeded by then. */
UNIT_TEST(a_commit_outdates_a_plain_read_before_its_owner_leaves)
{
	struct scheduler *s = scheduler_create();
	struct claim_owner reader, writer;

	scheduler_join(s, &reader, 1);
	scheduler_note_snapshot(s, &reader);
	scheduler_join(s, &writer, 2);
	UNIT_EQ(ask(s, &writer, STEP_CLAIMS_STATEMENT, CLAIM_WRITE, 1), CLAIMS_GRANTED);
	CU_ASSERT_FALSE(is_read_outdated(s, &reader, 1));
	UNIT_EQ(ask(s, &writer, STEP_CLAIMS_COMMIT, CLAIM_WRITE, 1), CLAIMS_GRANTED);
	CU_ASSERT(is_read_outdated(s, &reader, 1));
	CU_ASSERT_FALSE(is_read_outdated(s, &reader, 2));
	scheduler_leave(s, &writer);
	CU_ASSERT(is_read_outdated(s, &reader, 1));
	CU_ASSERT_FALSE(is_read_outdated(s, &reader, 2));
	scheduler_leave(s, &reader);
	scheduler_free(s);
}

UNIT_TEST(ddl_outdates_every_plain_read_from_its_commit_on_and_an_open_write_lock_none)
{
	struct scheduler *s = scheduler_create();
	struct claim_owner reader, holder, ddl;
	struct claim_set schema = {0};
	union claim_buffer buffer;

	scheduler_join(s, &reader, 1);
	scheduler_note_snapshot(s, &reader);
	scheduler_join(s, &holder, 2);
	UNIT_EQ(ask(s, &holder, STEP_CLAIMS_LOCK, CLAIM_WRITE, 1), CLAIMS_GRANTED);
	CU_ASSERT_FALSE(is_read_outdated(s, &reader, 1));
	scheduler_leave(s, &holder);
	scheduler_note_snapshot(s, &reader);
	scheduler_join(s, &ddl, 3);
	claim_set_add(&schema, row_claim_init(&buffer, CLAIM_WRITE, SCHEMA_TABLE, ALL_COLUMNS));
	CU_ASSERT_FALSE(is_read_outdated(s, &reader, 1));
	UNIT_EQ(scheduler_request(s, &ddl, STEP_CLAIMS_COMMIT, &schema, 1), CLAIMS_GRANTED);
	CU_ASSERT(is_read_outdated(s, &reader, 1));
	buf_fini(&schema.bytes);
	scheduler_leave(s, &ddl);
	scheduler_leave(s, &reader);
	scheduler_free(s);
}

UNIT_TEST(too_many_claims_become_one_for_the_table)
{
	enum { OWNERS = 16384, ROWS_EACH = 12 };
	struct claim_owner *o = calloc(OWNERS, sizeof(*o));
	struct scheduler *s = scheduler_create();

	for (int i = 0; i < OWNERS; i++) {
		scheduler_join(s, &o[i], 1);
		for (int row = 0; row < (i == 0 ? OWNER_EXACT_CLAIMS_MAX + 9 : ROWS_EACH); row++)
			ask(s, &o[i], STEP_CLAIMS_STATEMENT, CLAIM_READ, i * ROWS_EACH + row);
	}
	UNIT_EQ(o[0].held_count, OWNER_EXACT_CLAIMS_MAX + 1);
	UNIT_EQ(o[OWNERS - 1].held_count, 1);
	UNIT_LE(scheduler_counters(s).bytes, CLAIM_BYTES_MAX);
	UNIT_EQ(ask(s, &o[1], STEP_CLAIMS_STATEMENT, CLAIM_WRITE, -7), CLAIMS_WAIT);
	for (int i = 0; i < OWNERS; i++)
		scheduler_leave(s, &o[i]);
	scheduler_free(s);
	free(o);
}
