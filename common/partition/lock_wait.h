/*
 * lock_wait.h - how a request that one node sends to another waits for locked keys. Pure.
 *
 * Waiting requests must not occupy all connections between two nodes. So the receiver refuses such a request after a
 * short time, with QUERY_REASON_LOCKED, and the sender sends it again. A header tells how long it has waited.
 */
#ifndef GRIZZLY_COMMON_PARTITION_LOCK_WAIT_H
#define GRIZZLY_COMMON_PARTITION_LOCK_WAIT_H

#include "common/api/answer.h"

#define LOCK_WAIT_HEADER      "Grizzly-Lock-Wait"
#define LOCK_WAIT_HEADER_SIZE 64
#define LOCK_WAIT_BUSY        "database is locked: another transaction has locked its keys"

/* The wait of one request, over all its tries. Zero-initialise it. */
struct lock_wait {
	uint64_t since_ms; /* 0: it has not met a lock */
	uint64_t clock; /* a read waits only for transactions that were prepared up to this clock; 0: not known yet */
};

/* ---- the sender */

/* True if the error is such a refusal, so that the request must be sent again. */
bool lock_wait_note(struct lock_wait *wait, const struct query_error *error, uint64_t now_ms);
/* Writes the header line for the next try. Before the first refusal it has no value, and is not sent. */
void lock_wait_put_header(const struct lock_wait *wait, uint64_t now_ms, char out[LOCK_WAIT_HEADER_SIZE]);

/* ---- the receiver */

void lock_wait_read_header(struct lock_wait *wait, const char *value, uint64_t now_ms); /* value may be NULL */
/* Whether a try that arrived at arrived_ms must be refused now. The last one waits until the deadline. */
bool lock_wait_is_over(uint64_t arrived_ms, uint64_t deadline_ms, uint64_t now_ms);
void lock_wait_refuse(const struct lock_wait *wait, struct query_error *error);
/* The error at the request's deadline. decider is that of the keys' holder, or 0 if it is not prepared. */
void lock_wait_time_out(struct query_error *error, unsigned decider);
/* Whether this is that error for a holder that is not prepared. A stream then reports LOCK_WAIT_BUSY. */
bool lock_wait_has_timed_out(const struct query_error *error);

#endif
