/* test_health.c - the table of health.c, its invariants, and the bits that a baton has for each state. */
#include <stdio.h>
#include <string.h>

#include "engine/transaction/baton.h"
#include "engine/transaction/health.h"
#include "tests/unit/unit.h"

/* One letter for each state, in the enum's order: usable, aborted, lost, unsure, and only objects lost. */
#define STATES  "OE AB LTD ltd XY"
#define ACTIONS ".rsaxd!" /* nothing, run, succeed, abort, refuse, describe, refuse the rest */
#define NONE    ".. .. ... ... .."

/* The columns are those of STATES. A dot means no change, or no action. */
static const struct {
	const char *next, *action;
} expected[HEALTH_EVENT_COUNT] = {
    /* clang-format off */
    /*                        OE AB LTD ltd XY    OE AB LTD ltd XY */
    [ON_READ]              = {NONE,               "rr aa xxx xxx xx"},
    [ON_WRITE]             = {".O .. ... ... ..", "rr aa xxx xxx xx"},
    [ON_BEGIN]             = {".O OO ... OOO ..", "rr rr xxx rrr xx"},
    [ON_COMMIT]            = {NONE,               "rr aa xxx xxx xx"},
    [ON_COMMIT_OF_READS]   = {".. .. O.. O.. ..", "rr aa sxx sxx sx"},
    [ON_ROLLBACK]          = {".O OO OOO OOO .X", "rs ss sss sss ss"},
    [ON_DESCRIBE]          = {NONE,               "rr aa ddd ddd dd"},
    [ON_DESCRIBE_ROLLBACK] = {NONE,               "rs ss sss sss ss"},
    [ON_DESCRIBE_CONTROL]  = {NONE,               "rr aa sss sss ss"},
    [ON_UNDONE]            = {"AA .. ... ... ..", NONE},
    [ON_ERROR]             = {".. .A ... ... ..", NONE},
    [ON_ERROR_KEEPS_OPEN]  = {".. B. ... ... ..", NONE},
    [ON_AUTOCOMMIT_ASKED]  = {".. E. ... ... ..", NONE},
    [ON_LONE_COMMIT_ENDED] = {".. EE ... ... ..", NONE},
    [ON_CLOSE]             = {".. OO ... ... ..", NONE},
    [ON_REFUSED]           = {"E. .. T.. t.. EE", "!! .. ... ... !!"},
    [ON_COMMIT_REFUSED]    = {"E. .. EEE EEE EE", "!! .. !!! !!! !!"},
    [ON_OUTCOME_UNKNOWN]   = {".. .. .D. .d. ..", NONE},
    [ON_BEGIN_DROPPED]     = {".t .. ... ... ..", NONE},
    [ON_OBJECTS_FOUND]     = {".. .. ... ... EE", NONE},
    [ON_RECORD_MISSING]    = {".. .. ..T ..t ..", NONE},
    [ON_RECORD_FOUND]      = {".. OO OEE OEE ..", NONE},
    /* clang-format on */
};

#define SET(member) (1u << (member))

static size_t column_of(enum health state)
{
	size_t column = 0;

	for (enum health before = 0; before < state; before++)
		column += STATES[column + 1] == ' ' ? 2 : 1;
	return column;
}

static bool is_one_of(enum health state, const char *letters)
{
	return strchr(letters, STATES[column_of(state)]) != NULL;
}

/* Returns the states that any sequence of these events can lead to from the states with these letters. */
static unsigned reachable(const char *letters, unsigned events)
{
	unsigned states = 0, before;

	for (enum health state = 0; state < HEALTH_COUNT; state++)
		states |= is_one_of(state, letters) ? SET(state) : 0;
	do {
		before = states;
		for (enum health state = 0; state < HEALTH_COUNT; state++)
			for (enum health_event event = 0; event < HEALTH_EVENT_COUNT; event++)
				if ((states & SET(state)) && (events & SET(event)))
					states |= SET(health_next(state, event).next);
	} while (states != before);
	return states;
}

static bool may_cause(unsigned states, unsigned events, enum health_action action)
{
	for (enum health state = 0; state < HEALTH_COUNT; state++)
		for (enum health_event event = 0; event < HEALTH_EVENT_COUNT; event++)
			if ((states & SET(state)) && (events & SET(event)) &&
			    health_next(state, event).action == action)
				return true;
	return false;
}

/* Unless one of the endings comes, no statement runs and no COMMIT succeeds. */
static void check_blocked(const char *letters, unsigned endings)
{
	const unsigned states = reachable(letters, ~endings);

	CU_ASSERT_FALSE(may_cause(states, ~endings, DO_RUN));
	CU_ASSERT_FALSE(may_cause(states, (SET(ON_COMMIT) | SET(ON_COMMIT_OF_READS)) & ~endings, DO_SUCCEED));
}

UNIT_TEST(each_event_has_its_move_in_each_state)
{
	for (enum health_event event = 0; event < HEALTH_EVENT_COUNT; event++) {
		char next[] = NONE, action[] = NONE;

		for (enum health state = 0; state < HEALTH_COUNT; state++) {
			const struct health_move move = health_next(state, event);

			if (move.next != state)
				next[column_of(state)] = STATES[column_of(move.next)];
			action[column_of(state)] = ACTIONS[move.action];
			CU_ASSERT(move.action != DO_RUN || health_is_usable(move.next));
		}
		UNIT_STR_EQ(next, expected[event].next);
		UNIT_STR_EQ(action, expected[event].action);
	}
}

UNIT_TEST(the_predicates_name_their_states)
{
	for (enum health state = 0; state < HEALTH_COUNT; state++) {
		UNIT_EQ(health_is_usable(state), is_one_of(state, "OE"));
		UNIT_EQ(health_is_aborted(state), is_one_of(state, "AB"));
		UNIT_EQ(health_has_loss(state), !is_one_of(state, "OEAB"));
		UNIT_EQ(health_is_lost(state), is_one_of(state, "LTDltd"));
		UNIT_EQ(health_is_surely_lost(state), is_one_of(state, "LTD"));
		UNIT_EQ(health_is_in_doubt(state), is_one_of(state, "Dd"));
	}
}

UNIT_TEST(the_rest_of_an_aborted_transaction_never_commits)
{
	const unsigned endings = SET(ON_ROLLBACK) | SET(ON_LONE_COMMIT_ENDED) | SET(ON_CLOSE) | SET(ON_RECORD_FOUND);

	check_blocked("AB", endings | SET(ON_BEGIN) | SET(ON_AUTOCOMMIT_ASKED));
	check_blocked("B", endings | SET(ON_ERROR) | SET(ON_BEGIN));
}

UNIT_TEST(the_rest_of_a_lost_transaction_never_commits)
{
	const unsigned endings = SET(ON_ROLLBACK) | SET(ON_COMMIT_REFUSED) | SET(ON_RECORD_FOUND);

	check_blocked("TD", endings);
	check_blocked("L", endings | SET(ON_COMMIT_OF_READS));
	check_blocked("td", endings | SET(ON_BEGIN));
	check_blocked("l", endings | SET(ON_BEGIN) | SET(ON_COMMIT_OF_READS));
}

UNIT_TEST(an_unknown_outcome_lasts_until_the_transaction_ends)
{
	const unsigned endings =
	    SET(ON_ROLLBACK) | SET(ON_COMMIT_REFUSED) | SET(ON_RECORD_FOUND) | SET(ON_RECORD_MISSING);

	UNIT_EQ(reachable("D", ~endings), SET(HEALTH_LOST_IN_DOUBT));
	UNIT_EQ(reachable("d", ~(endings | SET(ON_BEGIN))), SET(HEALTH_UNSURE_IN_DOUBT));
}

UNIT_TEST(lost_objects_are_reported_before_a_statement_runs)
{
	const unsigned silent = ~(SET(ON_REFUSED) | SET(ON_COMMIT_REFUSED) | SET(ON_OBJECTS_FOUND));

	CU_ASSERT_FALSE(may_cause(reachable("XY", silent), silent, DO_RUN));
}

/* ---- batons */

/* The states by the low four bits of the flags, without and with the first bit before them. */
static const char *const released[] = {"OL-lXL-l--------", "ET-tYT-t-D-d-D-d"};

UNIT_TEST(a_baton_keeps_its_bits_and_others_are_refused)
{
	for (unsigned bits = 0; bits < 32; bits++) {
		const unsigned told = bits / 16, flags = bits % 16;
		char text[BATON_SIZE], again[BATON_SIZE];
		struct stream_run run = {0};
		struct baton b;

		snprintf(text, sizeof(text), "%050x%02x", told, flags);
		if (flags == 0)
			text[50] = '\0';
		b = baton_parse(text);
		if (released[told][flags] == '-') {
			UNIT_EQ(b.state.health, HEALTH_UNSURE);
			CU_ASSERT(b.has_written);
			continue;
		}
		UNIT_EQ(STATES[column_of(b.state.health)], released[told][flags]);
		UNIT_EQ(b.state.lacks_temporaries, (flags & 5) == 5);
		run.at.state = b.state;
		baton_format(again, &run, "");
		UNIT_STR_EQ(again, text);
	}
}
