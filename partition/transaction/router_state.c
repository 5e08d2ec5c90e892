/* router_state.c - see router_state.h. The numbers refer to the invariants in transaction.c. */
#include "partition/transaction/router_state.h"

#define TO(state)   (1u << (state))
#define TO_ABORTING (TO(ROUTER_ABORTING_TO_RETRY) | TO(ROUTER_ABORTING_FOR_CATALOG) | TO(ROUTER_ABORTING_TO_FAIL))

static const unsigned moves[ROUTER_STATE_COUNT] = {
    [ROUTER_IDLE] = TO(ROUTER_PLANNING),
    [ROUTER_PLANNING] = TO(ROUTER_PLANNING_SLOWLY) | TO(ROUTER_PAUSED) | TO(ROUTER_OPENING) | TO(ROUTER_COMMITTING) |
			TO(ROUTER_REPEATING_FAILURE) | TO(ROUTER_FINDING_FIRST_ERROR) | TO_ABORTING | TO(ROUTER_IDLE) |
			TO(ROUTER_COMMITTED),
    [ROUTER_PLANNING_SLOWLY] = TO(ROUTER_PLANNING) | TO(ROUTER_ABORTING_TO_FAIL),
    [ROUTER_PAUSED] = TO(ROUTER_PLANNING),
    [ROUTER_OPENING] = TO(ROUTER_PLANNING) | TO(ROUTER_FINDING_FIRST_ERROR) | TO_ABORTING | TO(ROUTER_IDLE),
    [ROUTER_REPEATING_FAILURE] = TO(ROUTER_PLANNING) | TO_ABORTING,
    [ROUTER_COMMITTING] = TO(ROUTER_COMMITTED) | TO(ROUTER_FINDING_FIRST_ERROR) | TO_ABORTING,
    [ROUTER_FINDING_FIRST_ERROR] = TO(ROUTER_FINDING_FIRST_ERROR) | TO_ABORTING,
    [ROUTER_ABORTING_TO_RETRY] = TO(ROUTER_PAUSED) | TO(ROUTER_ABORTING_TO_FAIL),
    [ROUTER_ABORTING_FOR_CATALOG] = TO(ROUTER_PAUSED) | TO(ROUTER_ABORTING_TO_FAIL),
    [ROUTER_ABORTING_TO_FAIL] = TO(ROUTER_FINDING_RECEIPT),
    [ROUTER_FINDING_RECEIPT] = TO(ROUTER_FAILED) | TO(ROUTER_COMMITTED),
    [ROUTER_FAILED] = TO(ROUTER_IDLE), /* by group_txn_reopen() */
};

static bool may_enter(enum router_state state, enum txn_outcome outcome)
{
	switch (state) {
	case ROUTER_ABORTING_TO_RETRY:
	case ROUTER_ABORTING_FOR_CATALOG:
		return outcome != ATTEMPT_COMMITTED && outcome != ATTEMPT_UNKNOWN; /* (2) */
	case ROUTER_ABORTING_TO_FAIL:
		return outcome != ATTEMPT_COMMITTED;
	case ROUTER_FINDING_RECEIPT:
	case ROUTER_FAILED:
		return outcome != ATTEMPT_COMMITTED && outcome != ATTEMPT_OPEN; /* (3) */
	case ROUTER_COMMITTED:
		return true; /* An empty transaction and a repeated request commit no attempt. */
	default:
		return outcome == ATTEMPT_OPEN;
	}
}

bool router_may_move(enum router_state from, enum router_state to, enum txn_outcome outcome)
{
	return (moves[from] & TO(to)) != 0 && may_enter(to, outcome);
}
