/*
 * bugs.h - faults planted on purpose, to show that the simulator would find them.
 *
 * The simulator compiles the product's cores itself, with GRIZZLY_SIM_BUGS defined (common/base/planted.h); no program
 * that is installed knows any of this. `sim --plant NAME` switches one on. bugs.c describes each.
 */
#ifndef GRIZZLY_TESTS_SIM_BUGS_H
#define GRIZZLY_TESTS_SIM_BUGS_H

#include <stdbool.h>
#include <stdint.h>

enum bug {
	BUG_NONE,
	BUG_ACK_BEFORE_SYNC,
	BUG_NO_TERM_CHECK,
	BUG_NO_QUORUM_INTERSECTION,
	BUG_CHECKPOINT_UNCOMMITTED,
	BUG_CUT_WRONG_LSN,
	BUG_TERM_NOT_STORED,
	BUG_COMMIT_OLD_TERM,
	BUG_REBUILDING_VOTES,
	BUG_READY_AT_ONCE,
	BUG_COUNT_NEW_MEMBERS,
	BUG_ELECT_NEW_MEMBERS,
	BUG_CHANGE_NOT_AWAITED,
	BUG_UNGUARDED_TURN,
	BUG_STREAM_OUTLIVES_TERM,
	BUG_UNCHECKED_PAGE,
	BUG_ANY_COPY,
	BUG_LAG_FROM_RECEIPT,
	/* from here on: in clusters over several hosts */
	BUG_NO_LEASE,
	BUG_RESTART_FORGETS,
	BUG_LOOKS_DEAD,
	BUG_RELEASE_ANY,
	BUG_SAME_TERM,
	BUG_CLOCK_STOPS,
	BUG_FROM_RECEIPT,
	BUG_READ_AT_ONCE,
	BUG_OLD_MEMBERS,
	BUG_ELECTION_UNDOES,
	BUG_REBUILT_COUNTS,
	BUG_NEW_DISK,
	BUG_OLD_DISK,
	BUG_DEAF_MASTER,
	BUG_STRANDED,
	BUG_OLD_ELECTOR,
	BUG_CALL_IGNORED,
	BUG_LATE_FLOOR,
	BUG_NO_MEMBERS_FLOOR,
	BUG_FOLLOWS_OLD,
	/* from here on: with --peers */
	BUG_FOUNDS_EARLY,
	BUG_WRITES_AWAITED,
	BUG_SEAT_FORMER_ELECTS,
	BUG_SEAT_SAME_TERM,
	BUG_SEAT_HEIR_VOTES,
	/* from here on: with preferred_hosts */
	BUG_ANY_LIST,
	BUG_NO_BACKOFF,
	BUG_SUSPENSION_LOST,
	/* from here on: in a group of partitions */
	BUG_TXN_WAITS_OUT_OF_ORDER,
	BUG_TXN_IGNORES_STAMPS,
	BUG_TXN_TRUSTS_REFUSAL,
	BUG_TXN_HOME_DECIDES,
	BUG_TXN_REPEAT_MOVES_DECIDER,
	BUG_STEP_DECIDE_IGNORES_LOCKS,
	BUG_STEP_OUTCOME_NO_FENCE,
	BUG_STEP_NO_HORIZON,
	BUG_STEP_RESOLVE_STORES_NOTHING,
	BUG_STEP_FINISH_NO_STAMP,
	BUG_STEP_EARLY_STAMP,
	BUG_MARK_NOT_IN_DECIDE,
	BUG_MARK_NOT_IN_FINISH,
	BUG_MARK_NOT_IN_DROP,
	BUG_MARK_NO_GENERATION,
	/* from here on: with idempotency keys in such a group */
	BUG_KEY_NAMES_PARTITION,
	BUG_KEY_FOLLOWS_SUGGESTION,
	BUG_KEY_KEEPS_DECIDER,
	BUG_KEY_MOVE_OMITS_RECORDS,
	BUG_KEY_MOVE_OMITS_HORIZON,
	BUG_KEY_TRUSTS_OLD_TOMBSTONE,
	BUG_COUNT,
};

/* True when that one is switched on. */
bool bug_planted(enum bug bug);
void bug_plant(enum bug bug); /* BUG_NONE: none */

/* The name that --plant takes, and what it does, in words. */
const char *bug_name(enum bug bug);
const char *bug_text(enum bug bug);
bool bug_needs_hosts(enum bug bug);
uint64_t bug_seed_range(enum bug bug); /* the first seed of the schedules that can show it */
/* Where the test suite begins its search. For bugs that few schedules show, it is a seed that once did. */
uint64_t bug_first_seed(enum bug bug);
/* BUG_NONE: there is no such name. */
enum bug bug_find(const char *name);

#endif
