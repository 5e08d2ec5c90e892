/* lock_wait.c - see lock_wait.h. Between nodes, the clock travels at the end of the message. */
#include "common/partition/lock_wait.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/api/known_messages.h"
#include "common/base/known_texts.h"
#include "common/partition/locks.h"

#define TRY_MS      20
#define LAST_TRY_MS 200 /* so that the deadline is met where the reason is known */

bool lock_wait_note(struct lock_wait *wait, const struct query_error *error, uint64_t now_ms)
{
	if (error->code != QUERY_CONFLICT || error->reason != QUERY_REASON_LOCKED || error->outcome_unknown)
		return false;
	if (wait->since_ms == 0)
		wait->since_ms = now_ms > TRY_MS ? now_ms - TRY_MS : 1;
	if (error->lock_clock != 0)
		wait->clock = error->lock_clock;
	return true;
}

void lock_wait_put_header(const struct lock_wait *wait, uint64_t now_ms, char out[LOCK_WAIT_HEADER_SIZE])
{
	if (wait->since_ms == 0)
		strcpy(out, LOCK_WAIT_HEADER ":");
	else
		snprintf(out, LOCK_WAIT_HEADER_SIZE, LOCK_WAIT_HEADER ": %" PRIu64 " %" PRIu64, now_ms - wait->since_ms,
			 wait->clock);
}

void lock_wait_read_header(struct lock_wait *wait, const char *value, uint64_t now_ms)
{
	uint64_t waited_ms;
	char *rest;

	if (value == NULL || wait->since_ms != 0)
		return;
	waited_ms = strtoull(value, &rest, 10);
	wait->since_ms = waited_ms < now_ms ? now_ms - waited_ms : 1;
	wait->clock = strtoull(rest, NULL, 10);
}

bool lock_wait_is_over(uint64_t arrived_ms, uint64_t deadline_ms, uint64_t now_ms)
{
	return now_ms >= arrived_ms + TRY_MS && now_ms + LAST_TRY_MS < deadline_ms;
}

void lock_wait_refuse(const struct lock_wait *wait, struct query_error *error)
{
	size_t len;

	locks_refuse(error);
	error->lock_clock = wait->clock;
	len = strlen(error->message);
	snprintf(error->message + len, sizeof(error->message) - len, LOCK_CLOCK_MARK "%" PRIu64, wait->clock);
}

void lock_wait_time_out(struct query_error *error, unsigned decider)
{
	if (decider == 0)
		query_error_set(error, QUERY_TIMEOUT, KEYS_STAY_LOCKED ", and was not executed");
	else
		query_error_set(
		    error, QUERY_TIMEOUT,
		    "the request waited too long for locked keys, and was not executed: their transaction "
		    "waits for its outcome from partition %u, unless status reports transactions_unfinished",
		    decider);
}

bool lock_wait_has_timed_out(const struct query_error *error)
{
	return error->code == QUERY_TIMEOUT && !error->outcome_unknown &&
	       message_is(error->message, MESSAGE_KEYS_STAY_LOCKED);
}
