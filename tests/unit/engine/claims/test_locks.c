/* test_locks.c - the scheduler's rules for row locks and for time. SEED and SEEDS choose the random runs. */
#include <stdio.h>
#include <stdlib.h>

#include "engine/claims/rules/scheduler.h"
#include "tests/unit/unit.h"

enum { TABLE = 7, KEY = 0, VALUE = 1, ALL_ROWS = -1 };
enum { ROWS = 6, CLIENTS = 12, STATEMENTS_MAX = 4, COMMITS_EACH = 5, TURNS_MAX = 400000 };
enum { TURN_MS = 5000, LIMIT_MS = 30000 };

struct wish {
	enum row_claim_kind kind;
	int row;
	bool no_wait;
};

struct client {
	struct claim_owner owner;
	enum { TRANSACTION, SINGLE_WRITE, WRITE_LOCKER } kind;
	enum { BEGINS, RUNS, COMMITS, AWAITS_QUORUM } phase;
	struct wish statements[STATEMENTS_MAX];
	int count, next, commits;
};

struct world {
	struct scheduler *s;
	uint64_t now_ms;
	bool is_writer_busy;
	struct client clients[CLIENTS];

	/* For the simulation. */
	unsigned random, violations, victims, refusals;
	bool is_ordered; /* all lock their rows in ascending order, so there is no deadlock */
	const struct client *locker[ROWS], *strict_locker[ROWS], *writer[ROWS];
};

static void add_wish(struct claim_set *set, struct wish wish)
{
	const struct query_value key = {.type = QUERY_INTEGER, .integer = wish.row};
	const struct value_range range = value_range_of(COMPARE_EQUAL, &key, COLLATION_BINARY);
	union claim_buffer buffer;
	struct row_claim *c =
	    row_claim_init(&buffer, wish.kind, TABLE, wish.kind >= CLAIM_LOCK ? 0 : COLUMN_BIT(VALUE));

	c->no_wait = wish.no_wait;
	c->key = COLUMN_BIT(KEY);
	if (wish.row != ALL_ROWS)
		row_claim_narrow(c, KEY, &range);
	claim_set_add(set, c);
}

static enum claim_verdict request(struct world *w, struct client *c, enum claim_step step, struct claim_set *set)
{
	enum claim_verdict verdict;

	while (scheduler_take_woken(w->s) != NULL)
		continue;
	verdict = scheduler_request(w->s, &c->owner, step, set, w->now_ms);
	if (set != NULL)
		buf_fini(&set->bytes);
	return verdict;
}

static enum claim_verdict ask_in(struct world *w, struct client *c, enum claim_step step, struct wish wish)
{
	struct claim_set set = {0};

	add_wish(&set, wish);
	return request(w, c, step, &set);
}

static bool waits(const struct client *c)
{
	return c->owner.verdict == CLAIMS_WAIT;
}

static void pass_time(struct world *w, uint64_t ms)
{
	w->now_ms += ms;
	for (struct client *c = w->clients; c < w->clients + CLIENTS; c++)
		if (waits(c))
			scheduler_check_wait(w->s, &c->owner,
					     &(struct wait_limits){TURN_MS, c->owner.asked_ms + LIMIT_MS,
								   c->kind == TRANSACTION, c->kind == WRITE_LOCKER,
								   w->is_writer_busy},
					     w->now_ms);
}

static struct client *open_world(struct world *w)
{
	*w = (struct world){.s = scheduler_create(), .now_ms = LIMIT_MS};
	for (unsigned i = 0; i < CLIENTS; i++)
		scheduler_join(w->s, &w->clients[i].owner, i);
	return w->clients;
}

static void end(struct world *w, struct client *c)
{
	scheduler_leave(w->s, &c->owner);
	*c = (struct client){.commits = c->commits};
	scheduler_join(w->s, &c->owner, (uint64_t)(c - w->clients));
}

static void close_world(struct world *w)
{
	for (int i = 0; i < CLIENTS; i++)
		scheduler_leave(w->s, &w->clients[i].owner);
	scheduler_free(w->s);
}

/* ---- the simulation */

static int pick(struct world *w, int count)
{
	return rand_r(&w->random) % count;
}

static void begin_again(struct world *w, struct client *c)
{
	for (int row = 0; row < ROWS; row++) {
		w->locker[row] = w->locker[row] == c ? NULL : w->locker[row];
		w->strict_locker[row] = w->strict_locker[row] == c ? NULL : w->strict_locker[row];
		w->writer[row] = w->writer[row] == c ? NULL : w->writer[row];
	}
	end(w, c);
	c->count = 1 + pick(w, STATEMENTS_MAX);
	c->owner.is_replay = pick(w, 8) == 0;
	if (pick(w, 4) == 0)
		c->kind = !w->is_ordered && pick(w, 4) == 0 ? WRITE_LOCKER : SINGLE_WRITE;
	c->phase = c->kind == SINGLE_WRITE ? COMMITS : BEGINS;
	for (int i = 0, row = -1; i < c->count; i++) {
		const int drawn = w->is_ordered ? CLAIM_LOCK + pick(w, 2) : pick(w, CLAIM_ADVISORY_LOCK + 1);
		const enum row_claim_kind kind = c->kind == TRANSACTION ? (enum row_claim_kind)drawn : CLAIM_WRITE;

		row = w->is_ordered ? row + 1 + pick(w, ROWS - row - (c->count - i)) : pick(w, ROWS);
		c->statements[i] = (struct wish){kind, row, kind == CLAIM_LOCK && pick(w, 3) == 0};
	}
}

static bool is_other(const struct client *holder, const struct client *c)
{
	return holder != NULL && holder != c;
}

/* From now on, nothing can stop this write. */
static void note_write(struct world *w, const struct client *c, int row)
{
	w->violations += is_other(w->strict_locker[row], c);
	w->writer[row] = c;
}

static void note_lock(struct world *w, const struct client *c, struct wish lock)
{
	w->violations += is_other(w->locker[lock.row], c);
	w->locker[lock.row] = c;
	if (lock.kind != CLAIM_LOCK)
		return;
	w->violations += is_other(w->writer[lock.row], c);
	w->strict_locker[lock.row] = c;
}

static void run_statement(struct world *w, struct client *c)
{
	const struct wish wish = c->statements[c->next];
	const enum claim_verdict verdict =
	    ask_in(w, c, c->kind == WRITE_LOCKER ? STEP_CLAIMS_LOCK : STEP_CLAIMS_STATEMENT, wish);

	if (verdict == CLAIMS_STALE)
		scheduler_note_snapshot(w->s, &c->owner);
	if (verdict == CLAIMS_STALE || verdict == CLAIMS_WAIT || c->owner.failure != FAILURE_NONE)
		return;
	if (verdict == CLAIMS_REFUSED) {
		w->violations += !wish.no_wait;
		w->refusals++;
	} else if (wish.kind >= CLAIM_LOCK) {
		note_lock(w, c, wish);
	} else if (c->kind == WRITE_LOCKER) {
		note_write(w, c, wish.row);
	}
	if (++c->next == c->count)
		c->phase = c->kind == WRITE_LOCKER ? AWAITS_QUORUM : COMMITS;
}

static bool writes(const struct world *w, const struct client *c, const struct wish *wish)
{
	return wish->kind == CLAIM_WRITE || wish->kind == CLAIM_INTENT || w->locker[wish->row] == c;
}

static void commit(struct world *w, struct client *c)
{
	struct claim_set set = {0};

	for (int i = 0; i < c->count; i++)
		if (writes(w, c, &c->statements[i]))
			add_wish(&set, (struct wish){.kind = CLAIM_WRITE, .row = c->statements[i].row});
	if (request(w, c, STEP_CLAIMS_COMMIT, &set) != CLAIMS_GRANTED)
		return;
	for (int i = 0; i < c->count; i++)
		if (writes(w, c, &c->statements[i]))
			note_write(w, c, c->statements[i].row);
	c->phase = AWAITS_QUORUM;
}

static void take_turn(struct world *w, struct client *c)
{
	if (c->phase == AWAITS_QUORUM || c->owner.failure != FAILURE_NONE) {
		c->commits += c->phase == AWAITS_QUORUM;
		w->victims += c->owner.failure == FAILURE_DEADLOCK;
		w->violations += c->owner.failure != FAILURE_NONE && c->kind == SINGLE_WRITE;
		begin_again(w, c);
	} else if (c->phase == RUNS) {
		run_statement(w, c);
	} else if (c->phase == COMMITS) {
		commit(w, c);
	} else if (request(w, c, c->kind == WRITE_LOCKER ? STEP_CLAIMS_LOCK : STEP_CLAIMS_BEGIN, NULL) ==
		   CLAIMS_GRANTED) {
		if (c->kind == TRANSACTION)
			scheduler_note_snapshot(w->s, &c->owner);
		c->phase = RUNS;
	}
}

/* Returns whether each client has had its commits. Time jumps, so that ordinary claims are often passed. */
static bool simulate(struct world *w)
{
	bool is_done = false;

	for (int turn = 0; turn < TURNS_MAX && !is_done && scheduler_counters(w->s).waiters < CLIENTS; turn++) {
		struct client *c = &w->clients[pick(w, CLIENTS)];

		if (pick(w, 3000) == 0) /* a cancel */
			begin_again(w, c);
		else if (!waits(c))
			take_turn(w, c);
		if (pick(w, 20) == 0)
			pass_time(w, pick(w, 4) == 0 ? TURN_MS : 60);
		is_done = true;
		for (int i = 0; i < CLIENTS; i++)
			is_done &= w->clients[i].commits >= COMMITS_EACH;
	}
	return is_done;
}

static void run_seeds(bool is_ordered)
{
	const unsigned first = (unsigned)unit_env_number("SEED", 1);
	unsigned victims = 0, refusals = 0;

	for (unsigned seed = first; seed < first + unit_env_number("SEEDS", UNIT_MANY(200)); seed++) {
		struct world w;

		open_world(&w);
		w.random = seed;
		w.is_ordered = is_ordered;
		for (int i = 0; i < CLIENTS; i++)
			begin_again(&w, &w.clients[i]);
		if (!simulate(&w) || w.violations > 0) {
			printf("SEED=%u: %u violations\n", seed, w.violations);
			CU_FAIL("a client has starved, or has passed a lock");
		}
		victims += w.victims;
		refusals += w.refusals;
		close_world(&w);
	}
	UNIT_EQ(victims == 0, is_ordered);
	UNIT_LT(0, refusals);
}

UNIT_TEST(a_lock_has_one_holder_through_deadlocks_and_timeouts)
{
	run_seeds(false);
}

UNIT_TEST(locks_in_ascending_order_abort_nobody)
{
	run_seeds(true);
}

/* ---- single rules */

static enum claim_verdict ask(struct world *w, struct client *c, enum row_claim_kind kind, int row)
{
	return ask_in(w, c, STEP_CLAIMS_STATEMENT, (struct wish){.kind = kind, .row = row});
}

static enum claim_verdict try_lock(struct world *w, struct client *c, int row)
{
	return ask_in(w, c, STEP_CLAIMS_STATEMENT, (struct wish){CLAIM_LOCK, row, true});
}

UNIT_TEST(lockers_and_writers_keep_their_order_beyond_any_timeout)
{
	struct world w;
	struct client *c = open_world(&w);

	for (int i = 0; i < CLIENTS; i++)
		ask(&w, &c[i], i % 3 == 2 ? CLAIM_WRITE : CLAIM_LOCK, 1);
	for (int i = 0; i < CLIENTS; i++) {
		pass_time(&w, LIMIT_MS);
		UNIT_EQ(scheduler_counters(w.s).waiters, CLIENTS - 1 - i);
		CU_ASSERT_FALSE(waits(&c[i]));
		end(&w, &c[i]);
	}
	close_world(&w);
}

UNIT_TEST(an_heir_keeps_the_locks_the_waiters_and_the_writes_of_a_commit)
{
	struct world w;
	struct client *c = open_world(&w);
	struct claim_owner heir;

	c[1].owner.is_read_committed = true;
	scheduler_note_snapshot(w.s, &c[0].owner);
	scheduler_note_snapshot(w.s, &c[1].owner);
	UNIT_EQ(ask(&w, &c[0], CLAIM_LOCK, 1), CLAIMS_GRANTED);
	UNIT_EQ(ask(&w, &c[1], CLAIM_LOCK, 1), CLAIMS_WAIT);
	UNIT_EQ(ask_in(&w, &c[0], STEP_CLAIMS_COMMIT, (struct wish){CLAIM_WRITE, 1, false}), CLAIMS_GRANTED);
	scheduler_hand_over(w.s, &c[0].owner, &heir);
	scheduler_join(w.s, &c[0].owner, 0);
	pass_time(&w, 2 * TURN_MS);
	UNIT_EQ(c[1].owner.verdict, CLAIMS_WAIT);
	UNIT_EQ(try_lock(&w, &c[0], 1), CLAIMS_REFUSED);
	scheduler_leave(w.s, &heir);
	UNIT_EQ(c[1].owner.verdict, CLAIMS_STALE);
	close_world(&w);
}

UNIT_TEST(an_heir_does_not_wait_for_what_an_aborted_owner_has_asked_for)
{
	struct world w;
	struct client *c = open_world(&w);
	struct claim_owner heir;

	UNIT_EQ(ask(&w, &c[0], CLAIM_LOCK, 1), CLAIMS_GRANTED);
	UNIT_EQ(ask(&w, &c[1], CLAIM_LOCK, 1), CLAIMS_WAIT);
	scheduler_hand_over(w.s, &c[1].owner, &heir);
	scheduler_join(w.s, &c[1].owner, 0);
	UNIT_EQ(scheduler_counters(w.s).waiters, 0);
	end(&w, &c[0]);
	UNIT_EQ(ask(&w, &c[2], CLAIM_LOCK, 1), CLAIMS_GRANTED);
	scheduler_leave(w.s, &heir);
	close_world(&w);
}

UNIT_TEST(a_waiter_for_many_rows_is_overtaken_only_once)
{
	struct world w;
	struct client *c = open_world(&w);

	UNIT_EQ(try_lock(&w, &c[0], 1), CLAIMS_GRANTED);
	UNIT_EQ(ask(&w, &c[1], CLAIM_WRITE, ALL_ROWS), CLAIMS_WAIT);
	UNIT_EQ(try_lock(&w, &c[2], 2), CLAIMS_GRANTED);
	end(&w, &c[0]);
	UNIT_EQ(try_lock(&w, &c[3], 3), CLAIMS_REFUSED);
	end(&w, &c[2]);
	CU_ASSERT_FALSE(waits(&c[1]));
	close_world(&w);
}

UNIT_TEST(the_commit_of_a_large_transaction_does_not_count_as_waiting_time)
{
	struct world w;
	struct client *c = open_world(&w);

	ask(&w, &c[0], CLAIM_WRITE, 1);
	ask(&w, &c[1], CLAIM_READ, 1);
	w.is_writer_busy = true;
	pass_time(&w, 2 * TURN_MS);
	w.is_writer_busy = false;
	pass_time(&w, TURN_MS - 1);
	CU_ASSERT(waits(&c[1]));
	pass_time(&w, 1);
	CU_ASSERT(!waits(&c[1]));
	close_world(&w);
}

UNIT_TEST(an_owner_that_claims_tables_moves_only_once_for_a_lost_history)
{
	struct world w;
	struct client *c = open_world(&w);

	c->owner.claims_tables = true;
	for (int attempt = 0; attempt < 2; attempt++) {
		scheduler_note_snapshot(w.s, &c->owner);
		UNIT_EQ(request(&w, &c[1], STEP_CLAIMS_LOCK, NULL), CLAIMS_GRANTED);
		end(&w, &c[1]);
		UNIT_EQ(ask(&w, c, CLAIM_READ, 1), attempt == 0 ? CLAIMS_STALE : CLAIMS_GRANTED);
	}
	UNIT_EQ(ask(&w, &c[1], CLAIM_WRITE, 2), CLAIMS_WAIT);
	close_world(&w);
}

UNIT_TEST(an_ordinary_wait_lasts_while_its_queue_moves_but_only_for_half_of_its_time)
{
	struct world w;
	struct client *c = open_world(&w), *single = &c[CLIENTS - 1];
	const uint64_t began_ms = w.now_ms;

	single->kind = SINGLE_WRITE;
	for (int i = 0; i < CLIENTS; i++)
		ask(&w, &c[i], i % 2 ? CLAIM_WRITE : CLAIM_READ, 1);
	for (int i = 0; i < 5; i++) {
		pass_time(&w, 3000);
		UNIT_EQ(waits(&c[CLIENTS - 2]), w.now_ms < began_ms + LIMIT_MS / 2);
		UNIT_EQ(waits(single), w.now_ms < began_ms + TURN_MS);
		if (!waits(single))
			end(&w, single);
		end(&w, &c[i]);
	}
	close_world(&w);
}

UNIT_TEST(readers_with_needless_intents_do_not_prolong_a_wait)
{
	struct world w;
	struct client *c = open_world(&w);

	ask(&w, &c[0], CLAIM_INTENT, 1);
	ask(&w, &c[1], CLAIM_INTENT, 1);
	UNIT_EQ(ask(&w, &c[2], CLAIM_READ, 1), CLAIMS_WAIT);
	pass_time(&w, TURN_MS - 1);
	end(&w, &c[1]);
	CU_ASSERT(waits(&c[2]));
	pass_time(&w, 1);
	CU_ASSERT_FALSE(waits(&c[2]));
	close_world(&w);
}

UNIT_TEST(a_waiter_for_the_write_lock_lets_others_pass_only_while_its_blocker_is_idle)
{
	struct world w;
	struct client *c = open_world(&w);

	request(&w, &c[0], STEP_CLAIMS_BEGIN, NULL);
	UNIT_EQ(request(&w, &c[1], STEP_CLAIMS_LOCK, NULL), CLAIMS_WAIT);
	UNIT_EQ(request(&w, &c[2], STEP_CLAIMS_BEGIN, NULL), CLAIMS_WAIT);
	pass_time(&w, 100);
	CU_ASSERT_FALSE_FATAL(waits(&c[2]));
	UNIT_EQ(request(&w, &c[2], STEP_CLAIMS_BEGIN, NULL), CLAIMS_GRANTED);
	end(&w, &c[0]);
	pass_time(&w, 10);
	UNIT_EQ(request(&w, &c[3], STEP_CLAIMS_BEGIN, NULL), CLAIMS_WAIT);
	end(&w, &c[2]);
	CU_ASSERT(!waits(&c[1]) && waits(&c[3]));
	close_world(&w);
}

UNIT_TEST(a_migration_waits_three_turns_for_the_holder_of_a_lock)
{
	struct world w;
	struct client *c = open_world(&w);

	request(&w, &c[0], STEP_CLAIMS_BEGIN, NULL);
	ask(&w, &c[0], CLAIM_LOCK, 1);
	c[1].kind = WRITE_LOCKER;
	request(&w, &c[1], STEP_CLAIMS_LOCK, NULL);
	for (int turn = 1; turn <= 3; turn++) {
		pass_time(&w, TURN_MS);
		UNIT_EQ(waits(&c[1]), turn < 3);
	}
	close_world(&w);
}

UNIT_TEST(a_holder_that_needs_the_write_lock_passes_its_own_waiters)
{
	struct world w;
	struct client *c = open_world(&w);

	for (int i = 0; i < 3; i++) {
		request(&w, &c[i], STEP_CLAIMS_BEGIN, NULL);
		ask(&w, &c[i], i == 0 ? CLAIM_WRITE : CLAIM_READ, 1);
	}
	UNIT_EQ(request(&w, &c[0], STEP_CLAIMS_LOCK, NULL), CLAIMS_GRANTED);
	CU_ASSERT(waits(&c[1]) && waits(&c[2]));
	UNIT_EQ(scheduler_counters(w.s).deadlocks, 0);
	close_world(&w);
}

UNIT_TEST(limits_widen_or_refuse_a_lock_but_never_drop_it)
{
	struct world w;
	struct client *c = open_world(&w);
	int row = 0;

	for (; row <= OWNER_KEYS_MAX; row++)
		ask(&w, &c[0], CLAIM_LOCK, row);
	UNIT_EQ(try_lock(&w, &c[1], row + 7), CLAIMS_REFUSED);
	while (try_lock(&w, &c[0], row++) == CLAIMS_GRANTED)
		continue;
	UNIT_EQ(c[0].owner.failure, FAILURE_MEMORY);
	UNIT_EQ(ask_in(&w, &c[2], STEP_CLAIMS_COMMIT, (struct wish){.kind = CLAIM_WRITE, .row = 1}), CLAIMS_WAIT);
	close_world(&w);
}

UNIT_TEST(a_widened_write_waits_only_for_the_locks_of_its_own_rows)
{
	struct world w;
	struct client *c = open_world(&w);

	ask(&w, &c[0], CLAIM_LOCK, 0);
	for (int row = 1; row < OWNER_EXACT_CLAIMS_MAX + 9; row++)
		CU_ASSERT_FATAL(ask(&w, &c[1], CLAIM_WRITE, row) == CLAIMS_GRANTED);
	UNIT_EQ(ask(&w, &c[1], CLAIM_WRITE, 0), CLAIMS_WAIT);
	close_world(&w);
}

/* ---- transactions over partitions */

static enum claim_verdict ask_for_all_rows(struct world *w, struct client *c, enum claim_step step)
{
	struct claim_set set = {0};
	union claim_buffer buffer;

	claim_set_add(&set, row_claim_init(&buffer, CLAIM_WRITE, SCHEMA_TABLE, ALL_COLUMNS));
	claim_set_add(&set, row_claim_init(&buffer, CLAIM_WRITE, ANY_TABLE, 0));
	return request(w, c, step, &set);
}

UNIT_TEST(a_waiting_move_holds_back_only_new_lockers)
{
	struct world w;
	struct client *c = open_world(&w);

	request(&w, &c[0], STEP_CLAIMS_BEGIN, NULL);
	ask(&w, &c[0], CLAIM_LOCK, 1);
	ask_for_all_rows(&w, &c[1], STEP_CLAIMS_STATEMENT);
	pass_time(&w, LIMIT_MS);
	CU_ASSERT(waits(&c[1]));
	UNIT_EQ(request(&w, &c[2], STEP_CLAIMS_BEGIN, NULL), CLAIMS_GRANTED);
	c[3].owner.will_lock = true;
	UNIT_EQ(request(&w, &c[3], STEP_CLAIMS_BEGIN, NULL), CLAIMS_WAIT);
	close_world(&w);
}

UNIT_TEST(nobody_gets_a_lock_while_a_move_is_prepared)
{
	struct world w;
	struct client *c = open_world(&w);

	UNIT_EQ(ask_for_all_rows(&w, &c[0], STEP_CLAIMS_COMMIT), CLAIMS_GRANTED);
	UNIT_EQ(ask(&w, &c[1], CLAIM_LOCK, 1), CLAIMS_WAIT);
	scheduler_undo_commit(w.s, &c[0].owner);
	CU_ASSERT_FALSE(waits(&c[1]));
	UNIT_EQ(ask_for_all_rows(&w, &c[0], STEP_CLAIMS_COMMIT), CLAIMS_WAIT);
	close_world(&w);
}

UNIT_TEST(a_deadlocked_locker_passes_an_undone_commit_but_no_lock)
{
	const struct wish write = {.kind = CLAIM_WRITE, .row = 1};
	struct world w;
	struct client *c = open_world(&w);

	ask_in(&w, &c[0], STEP_CLAIMS_COMMIT, write);
	ask(&w, &c[1], CLAIM_LOCK, 1);
	scheduler_undo_commit(w.s, &c[0].owner);
	CU_ASSERT_FATAL(waits(&c[1]));
	scheduler_end_deadlock(w.s, &c[1].owner);
	UNIT_EQ(c[1].owner.verdict, CLAIMS_GRANTED);
	CU_ASSERT_FATAL(ask_in(&w, &c[0], STEP_CLAIMS_COMMIT, write) == CLAIMS_WAIT);
	scheduler_end_deadlock(w.s, &c[0].owner);
	UNIT_EQ(c[0].owner.failure, FAILURE_DEADLOCK);
	close_world(&w);
}

UNIT_TEST(a_kept_request_outlasts_the_next_one)
{
	struct world w;
	struct client *c = open_world(&w);

	ask(&w, &c[0], CLAIM_WRITE, 1);
	ask(&w, &c[1], CLAIM_READ, 1);
	end(&w, &c[0]);
	scheduler_keep_request(&c[1].owner);
	ask(&w, &c[1], CLAIM_READ, 2);
	UNIT_EQ(ask(&w, &c[2], CLAIM_WRITE, 1), CLAIMS_WAIT);
	close_world(&w);
}

UNIT_TEST(an_idle_holder_of_key_locks_gets_no_second_turn_for_its_claims)
{
	struct world w;
	struct client *c = open_world(&w);

	c[0].owner.has_key_locks = true;
	ask(&w, &c[0], CLAIM_READ, 1);
	ask(&w, &c[0], CLAIM_LOCK, 2);
	ask(&w, &c[1], CLAIM_READ, 3);
	pass_time(&w, TURN_MS);
	for (int row = 1; row <= 3; row++)
		ask(&w, &c[1 + row], CLAIM_WRITE, row);
	pass_time(&w, 10);
	CU_ASSERT(!waits(&c[2]) && waits(&c[3]) && waits(&c[4]));
	close_world(&w);
}
