/* test_router_state.c - what holds on every path through the states of a transaction over partitions. */
#include "partition/transaction/router_state.h"

#include "tests/unit/unit.h"

#define BIT(n)      (1u << (n))
#define ANY_OUTCOME (~0u)

/* The states that one or more moves lead to, with an attempt of these outcomes and without the avoided states. */
static unsigned reachable(enum router_state start, unsigned outcomes, unsigned avoided)
{
	unsigned found = 0;

	for (enum router_state to = 0; to < ROUTER_STATE_COUNT; to++)
		for (enum txn_outcome outcome = 0; outcome <= ATTEMPT_UNKNOWN; outcome++)
			if ((outcomes & BIT(outcome)) && !((avoided | found) & BIT(to)) &&
			    router_may_move(start, to, outcome))
				found |= BIT(to) | reachable(to, outcomes, avoided | found | BIT(to));
	return found;
}

UNIT_TEST(every_state_is_reached_and_only_a_commit_is_final)
{
	for (enum router_state s = 0; s < ROUTER_STATE_COUNT; s++)
		UNIT_EQ(reachable(s, ANY_OUTCOME, 0), s == ROUTER_COMMITTED ? 0 : BIT(ROUTER_STATE_COUNT) - 1);
}

UNIT_TEST(an_attempt_that_may_have_committed_is_not_retried)
{
	UNIT_EQ(reachable(ROUTER_COMMITTING, BIT(ATTEMPT_COMMITTED), 0), BIT(ROUTER_COMMITTED));
	UNIT_EQ(reachable(ROUTER_COMMITTING, BIT(ATTEMPT_UNKNOWN), BIT(ROUTER_COMMITTED)),
		BIT(ROUTER_ABORTING_TO_FAIL) | BIT(ROUTER_FINDING_RECEIPT) | BIT(ROUTER_FAILED));
}

UNIT_TEST(a_failure_follows_an_abort_and_the_search_for_an_idempotency_record)
{
	UNIT_EQ(reachable(ROUTER_IDLE, BIT(ATTEMPT_OPEN), 0) & BIT(ROUTER_FAILED), 0);
	UNIT_EQ(reachable(ROUTER_IDLE, ANY_OUTCOME, BIT(ROUTER_ABORTING_TO_FAIL)) & BIT(ROUTER_FAILED), 0);
	UNIT_EQ(reachable(ROUTER_IDLE, ANY_OUTCOME, BIT(ROUTER_FINDING_RECEIPT)) & BIT(ROUTER_FAILED), 0);
}

/* The search for the first error is the exception: each of its rounds has fewer statements. */
UNIT_TEST(every_loop_passes_the_check_of_the_deadline)
{
	for (enum router_state s = 0; s < ROUTER_STATE_COUNT; s++)
		if (s != ROUTER_FINDING_FIRST_ERROR)
			UNIT_EQ(reachable(s, ANY_OUTCOME, BIT(ROUTER_PLANNING)) & BIT(s), 0);
}

UNIT_TEST(a_log_that_was_cut_at_an_error_is_planned_again_before_a_commit)
{
	UNIT_EQ(reachable(ROUTER_FINDING_FIRST_ERROR, ANY_OUTCOME, BIT(ROUTER_PAUSED) | BIT(ROUTER_FAILED)) &
		    BIT(ROUTER_COMMITTING),
		0);
}
