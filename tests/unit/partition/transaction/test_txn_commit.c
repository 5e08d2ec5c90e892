/* test_txn_commit.c - the order of a router's steps, and the response that it makes of the partitions' results. */
#include "partition/transaction/commit.h"

#include "engine/rows/results.h"
#include "tests/unit/unit.h"

/* The steps that are due, such as "prepare2 decide1?". A question mark says that the step may wait. */
static void expect(struct txn_commit *c, const char *steps)
{
	static const char *const names[] = {"open", "prepare", "decide", "finish", "resolve"};
	struct buf got = {0};
	struct step step;

	for (unsigned p; (p = txn_commit_next(c, &step)) != 0;)
		buf_printf(&got, "%s%s%u%s", got.len > 0 ? " " : "", names[step.kind], p,
			   step.may_wait && step.kind <= STEP_KIND_DECIDE ? "?" : "");
	buf_put_u8(&got, '\0');
	UNIT_STR_EQ((const char *)got.data, steps);
	buf_fini(&got);
}

static void reply(struct txn_commit *c, unsigned partition, enum step_status status)
{
	txn_commit_on_reply(c, partition, &(struct step_reply){.status = status, .stamp = 10 - partition});
}

static void lose(struct txn_commit *c, unsigned partition)
{
	txn_commit_on_reply(c, partition,
			    &(struct step_reply){.status = STEP_STATUS_FAILED, .error.outcome_unknown = true});
}

static void begin(struct txn_commit *c, uint64_t partitions, unsigned decider)
{
	txn_commit_begin(c, 1000, 1);
	txn_commit_decide(c, (struct partition_set){{partitions << 1}}, decider);
}

UNIT_TEST(a_refusal_because_of_claims_counts_only_once_it_is_stored)
{
	static const struct {
		enum step_status refusal, stored;
		enum txn_outcome outcome;
	} cases[] = {{STEP_STATUS_BLOCKED, STEP_STATUS_ABORTED, ATTEMPT_RETRY},
		     {STEP_STATUS_BLOCKED, STEP_STATUS_COMMITTED, ATTEMPT_COMMITTED},
		     {STEP_STATUS_REFUSED, STEP_STATUS_ABORTED, ATTEMPT_ABORTED},
		     {STEP_STATUS_REFUSED, STEP_STATUS_COMMITTED, ATTEMPT_COMMITTED}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct txn_commit c = {0};

		begin(&c, 1, 1);
		expect(&c, "decide1?");
		reply(&c, 1, cases[i].refusal);
		expect(&c, "resolve1");
		reply(&c, 1, cases[i].stored);
		UNIT_EQ(c.outcome, cases[i].outcome);
	}
}

UNIT_TEST(with_claims_the_highest_partition_decides)
{
	struct decider_facts facts = {.partitions = {{1u << 1 | 1u << 2 | 1u << 5}}, .home = 2};

	UNIT_EQ(txn_commit_choose_decider(&facts), 2);
	facts.relies_on_claims = true;
	UNIT_EQ(txn_commit_choose_decider(&facts), 5);
	facts.uses_ordinary_tables = true;
	UNIT_EQ(txn_commit_choose_decider(&facts), 1);
	facts.is_repeatable = true;
	UNIT_EQ(txn_commit_choose_decider(&facts), 2);
	UNIT_EQ(txn_commit_choose_decider(&(struct decider_facts){.relies_on_claims = true}), 0);
}

UNIT_TEST(a_parallel_transaction_waits_above_its_decider_but_not_below_a_lock)
{
	struct txn_commit plain = {0}, c = {.keeps_locks = true};

	begin(&plain, 6, 2);
	expect(&plain, "prepare3");
	begin(&c, 6, 2);
	expect(&c, "prepare3?");
	reply(&c, 3, STEP_STATUS_OK);
	expect(&c, "decide2");
	reply(&c, 2, STEP_STATUS_LOCKED);
	expect(&c, "finish3");
	reply(&c, 3, STEP_STATUS_OK);

	begin(&c, 6, 2);
	expect(&c, "open2?");
}

UNIT_TEST(after_a_lock_the_partitions_are_locked_in_order)
{
	struct txn_commit c = {0};

	begin(&c, 7, 2);
	expect(&c, "prepare1 prepare3");
	reply(&c, 1, STEP_STATUS_LOCKED);
	reply(&c, 3, STEP_STATUS_OK);
	expect(&c, "finish3");
	reply(&c, 3, STEP_STATUS_OK);
	UNIT_EQ(c.outcome, ATTEMPT_RETRY);

	begin(&c, 7, 2);
	expect(&c, "prepare1?");
	reply(&c, 1, STEP_STATUS_OK);
	expect(&c, "open2?");
	reply(&c, 2, STEP_STATUS_OK);
	expect(&c, "prepare3?");
	reply(&c, 3, STEP_STATUS_OK);
	UNIT_EQ(c.stamp, 9);
	expect(&c, "decide2");
	reply(&c, 2, STEP_STATUS_COMMITTED);
	UNIT_EQ(c.outcome, ATTEMPT_COMMITTED);
	expect(&c, "finish1 finish3");
}

UNIT_TEST(an_ordered_attempt_also_waits_in_its_later_rounds)
{
	const struct partition_set others = {{6 << 1}}, all = {{7 << 1}};
	struct txn_commit c = {.is_ordered = true};

	txn_commit_begin(&c, 1000, 1);
	txn_commit_open(&c, partition_set_of(1));
	expect(&c, "open1?");
	reply(&c, 1, STEP_STATUS_OK);
	txn_commit_open(&c, others);
	expect(&c, "open2?");
	reply(&c, 2, STEP_STATUS_OK);
	expect(&c, "open3?");
	reply(&c, 3, STEP_STATUS_OK);
	txn_commit_decide(&c, all, 1); /* No step can wait now, so they go together. */
	expect(&c, "prepare2 prepare3");
}

UNIT_TEST(only_the_decider_ends_an_attempt_whose_decide_was_lost)
{
	static const struct {
		enum step_status resolved;
		enum txn_outcome outcome;
		const char *next;
	} cases[] = {{STEP_STATUS_COMMITTED, ATTEMPT_COMMITTED, "finish1"},
		     {STEP_STATUS_ABORTED, ATTEMPT_RETRY, "finish1"},
		     {STEP_STATUS_FORGOTTEN, ATTEMPT_UNKNOWN, "finish1"},
		     {STEP_STATUS_FAILED, ATTEMPT_UNKNOWN, ""}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct txn_commit c = {0};

		begin(&c, 3, 2);
		expect(&c, "prepare1?");
		reply(&c, 1, STEP_STATUS_OK);
		expect(&c, "decide2?");
		lose(&c, 2);
		expect(&c, "resolve2");
		reply(&c, 2, cases[i].resolved);
		UNIT_EQ(c.outcome, cases[i].outcome);
		expect(&c, cases[i].next);
	}
}

UNIT_TEST(the_next_id_is_above_the_horizon)
{
	struct txn_commit c = {0};

	begin(&c, 1, 1);
	expect(&c, "decide1?");
	txn_commit_on_reply(&c, 1, &(struct step_reply){.status = STEP_STATUS_FORGOTTEN, .horizon_us = 5000});
	UNIT_EQ(c.outcome, ATTEMPT_RETRY);
	begin(&c, 1, 1);
	UNIT_LT(5000, c.id.time_us);
}

UNIT_TEST(copies_that_differ_are_not_committed)
{
	struct txn_commit c = {0};

	begin(&c, 7, 1);
	expect(&c, "prepare2 prepare3");
	txn_commit_on_reply(&c, 2, &(struct step_reply){.copied_hash = 1});
	txn_commit_on_reply(&c, 3, &(struct step_reply){.copied_hash = 2});
	UNIT_STR_EQ(c.error.message, STEP_COPIES_DIFFER);
	expect(&c, "finish2 finish3");
	UNIT_EQ(c.outcome, ATTEMPT_ABORTED);
}

UNIT_TEST(pieces_are_merged_in_their_order)
{
	static const char first[] = "C\1\1n\0R\x81"
				    "c\1",
			  second[] = "C\1\1n\0R\x82R\x83"
				     "c\2";
	const struct step_result own = {.writes = true, .changes = 1, .last_rowid = 7, .rows = first, .rows_len = 9};
	struct step_result other = {
	    .piece = 1, .writes = true, .changes = 2, .last_rowid = 8, .rows = second, .rows_len = 11};
	struct buf list = {0}, out = {0};
	struct query_error error;

	result_list_begin(&list, &(struct query_request){0});
	result_list_add(&list, &other);
	UNIT_EQ(results_put_response(&out, list.data, list.len, &own, 1, &error), QUERY_OK);
	buf_put_u8(&out, '\0');
	UNIT_STR_EQ((const char *)out.data,
		    "{\"status\":\"ok\",\"columns\":[\"n\"],\"types\":[\"\"],\"rows\":[[1],[2],[3]],"
		    "\"row_count\":3,\"rows_affected\":3,\"last_insert_id\":8");

	other.index = 2; /* The result of statement 1 is missing. */
	UNIT_EQ(results_put_response(&out, list.data, list.len, &other, 1, &error), QUERY_INTERNAL);
	buf_fini(&list);
	buf_fini(&out);
}
