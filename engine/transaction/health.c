/* health.c - see health.h. The numbers refer to its invariants. */
#include "engine/transaction/health.h"

#include <assert.h>
#include <stddef.h>

/* Sets of states. */
#define IN(state)    (1u << HEALTH_##state)
#define ANY_ABORTED  (IN(ABORTED) | IN(ABORTED_OPEN))
#define ANY_LOST     (IN(LOST) | IN(LOST_TOLD) | IN(LOST_IN_DOUBT))
#define ANY_UNSURE   (IN(UNSURE) | IN(UNSURE_TOLD) | IN(UNSURE_IN_DOUBT))
#define ANY_OBJECTS  (IN(OBJECTS_LOST) | IN(OBJECTS_LOST_ENDED))
#define ANY_IN_DOUBT (IN(LOST_IN_DOUBT) | IN(UNSURE_IN_DOUBT))
#define ANY_LOSS     (ANY_LOST | ANY_UNSURE | ANY_OBJECTS)

/* Sets of events. */
#define ON(event)     (1u << ON_##event)
#define ANY_STATEMENT (ON(UNDONE) - 1) /* all before that one */

#define SAME HEALTH_COUNT

_Static_assert(HEALTH_COUNT <= 32 && HEALTH_EVENT_COUNT <= 32, "a set must fit into an unsigned");

struct rule {
	unsigned states, events;
	enum health next;
	enum health_action action;
};

/* The first row that matches counts. Without one, nothing happens. "Tracking drivers" are those that ask for
 * autocommit mode in each request, as Turso's do: see pipeline_tracks_autocommit(). */
static const struct rule rules[] = {
    {IN(OK), ANY_STATEMENT, SAME, DO_RUN},
    {IN(OK) | IN(ENDED), ON(UNDONE), HEALTH_ABORTED, DO_NOTHING},

    /* Most ORMs send ROLLBACK after any error, and need it to succeed. A driver may describe it first. */
    {IN(ENDED) | ANY_ABORTED, ON(ROLLBACK), HEALTH_OK, DO_SUCCEED},
    {IN(ENDED) | ANY_ABORTED, ON(DESCRIBE_ROLLBACK), SAME, DO_SUCCEED},
    {IN(ENDED), ON(WRITE) | ON(BEGIN), HEALTH_OK, DO_RUN},
    {IN(ENDED), ANY_STATEMENT, SAME, DO_RUN},

    /* ---- an aborted transaction */

    /* A tracking driver that saw autocommit mode would run the program's next statement outside the transaction. */
    {ANY_ABORTED, ON(ERROR_KEEPS_OPEN), HEALTH_ABORTED_OPEN, DO_NOTHING},
    {ANY_ABORTED, ON(ERROR), HEALTH_ABORTED, DO_NOTHING},
    /* A program may start over without a ROLLBACK. */
    {ANY_ABORTED, ON(BEGIN), HEALTH_OK, DO_RUN},
    /* Programs for SQLite, and the shell, ask whether an error has ended the transaction. */
    {IN(ABORTED), ON(AUTOCOMMIT_ASKED), HEALTH_ENDED, DO_NOTHING},
    /* Knex sends no ROLLBACK after a failed COMMIT. */
    {ANY_ABORTED, ON(LONE_COMMIT_ENDED), HEALTH_ENDED, DO_NOTHING},
    {ANY_ABORTED, ON(CLOSE), HEALTH_OK, DO_NOTHING},
    {ANY_ABORTED, ANY_STATEMENT, SAME, DO_ABORT}, /* (1) */

    /* ---- statements after a loss */

    /* As after any failed request, a driver may send ROLLBACK. */
    {ANY_OBJECTS, ON(OBJECTS_FOUND), HEALTH_ENDED, DO_NOTHING},
    /* Every driver's ROLLBACK succeeds, so it cannot report lost objects (5). */
    {ANY_OBJECTS, ON(ROLLBACK), HEALTH_OBJECTS_LOST, DO_SUCCEED},
    {ANY_LOSS, ON(ROLLBACK), HEALTH_OK, DO_SUCCEED},
    /* Grizzly's Python driver need not replay a transaction that has only read (3). */
    {IN(LOST) | IN(UNSURE), ON(COMMIT_OF_READS), HEALTH_OK, DO_SUCCEED},
    {IN(OBJECTS_LOST), ON(COMMIT_OF_READS), SAME, DO_SUCCEED},
    /* A driver that knows of no transaction sends no ROLLBACK before its next one. */
    {ANY_UNSURE, ON(BEGIN), HEALTH_OK, DO_RUN},
    /* Drivers that prepare their statements describe each one before they execute it, even a ROLLBACK. */
    {ANY_LOSS, ON(DESCRIBE_ROLLBACK) | ON(DESCRIBE_CONTROL), SAME, DO_SUCCEED},
    {ANY_LOSS, ON(DESCRIBE), SAME, DO_DESCRIBE},
    {ANY_LOSS, ANY_STATEMENT, SAME, DO_REFUSE}, /* (1) */

    /* ---- the client was told of the loss */

    {ANY_IN_DOUBT, ON(REFUSED), SAME, DO_NOTHING}, /* (4) */
    {ANY_LOST, ON(REFUSED), HEALTH_LOST_TOLD, DO_NOTHING},
    {ANY_UNSURE, ON(REFUSED), HEALTH_UNSURE_TOLD, DO_NOTHING},
    /* Knex sends no ROLLBACK after a failed COMMIT, nor does any driver without a transaction. So the next request
     * runs, but the rest of this one was sent before the client knew. */
    {IN(OK) | IN(ENDED) | ANY_LOSS, ON(REFUSED) | ON(COMMIT_REFUSED), HEALTH_ENDED, DO_REFUSE_REST},
    /* Some drivers send BEGIN with the first statement and take it for done. */
    {IN(ENDED), ON(BEGIN_DROPPED), HEALTH_UNSURE_TOLD, DO_NOTHING},
    /* No later error may tell a program that the transaction was undone (4). */
    {IN(LOST_TOLD), ON(OUTCOME_UNKNOWN), HEALTH_LOST_IN_DOUBT, DO_NOTHING},
    {IN(UNSURE_TOLD), ON(OUTCOME_UNKNOWN), HEALTH_UNSURE_IN_DOUBT, DO_NOTHING},

    /* ---- Grizzly's Python driver repeats a request with its idempotency key */

    {IN(LOST_IN_DOUBT), ON(RECORD_MISSING), HEALTH_LOST_TOLD, DO_NOTHING},
    {IN(UNSURE_IN_DOUBT), ON(RECORD_MISSING), HEALTH_UNSURE_TOLD, DO_NOTHING},
    {ANY_ABORTED | IN(LOST) | IN(UNSURE), ON(RECORD_FOUND), HEALTH_OK, DO_NOTHING},
    {IN(LOST_TOLD) | IN(UNSURE_TOLD) | ANY_IN_DOUBT, ON(RECORD_FOUND), HEALTH_ENDED, DO_NOTHING},
};

static bool contains(unsigned set, unsigned member)
{
	return (set >> member & 1) != 0;
}

struct health_move health_next(enum health state, enum health_event event)
{
	assert(state < HEALTH_COUNT && event < HEALTH_EVENT_COUNT);
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
		const struct rule *r = &rules[i];

		if (contains(r->states, state) && contains(r->events, event))
			return (struct health_move){r->next == SAME ? state : r->next, r->action};
	}
	assert(!contains(ANY_STATEMENT, event));
	return (struct health_move){state, DO_NOTHING};
}

bool health_has_loss(enum health state)
{
	return contains(ANY_LOSS, state);
}

bool health_is_lost(enum health state)
{
	return contains(ANY_LOST | ANY_UNSURE, state);
}

bool health_is_surely_lost(enum health state)
{
	return contains(ANY_LOST, state);
}

bool health_is_in_doubt(enum health state)
{
	return contains(ANY_IN_DOUBT, state);
}
