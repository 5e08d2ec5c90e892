/*
 * outcomes.h - how this node's recent transactions have ended, by the key in their batons.
 *
 * A proxy may repeat a request, and a client may return after its transaction has expired. Both need the truth about a
 * stream that no longer exists. The oldest entries are forgotten first. A lookup is linear, because only such requests
 * need one. Pure; the caller serializes the calls.
 */
#ifndef GRIZZLY_GATEWAY_HRANA_OUTCOMES_H
#define GRIZZLY_GATEWAY_HRANA_OUTCOMES_H

#include "common/base/buf.h"

#define OUTCOMES_KEPT               32768 /* rollbacks, and as many responses */
#define OUTCOMES_BYTES_MAX          ((size_t)8 << 20)
#define OUTCOMES_RESPONSE_BYTES_MAX ((size_t)64 << 10)

enum outcome {
	OUTCOME_NOT_RECORDED,
	OUTCOME_ROLLED_BACK,
	OUTCOME_CANCELLED,
	OUTCOME_IN_DOUBT, /* a request that may have committed has ended it, and there is no response to repeat */
	OUTCOME_REPEATED, /* the same request has ended it */
};

struct outcome_rollback {
	uint64_t key;
	bool is_cancelled;
};

struct outcome_response {
	uint64_t key, request_hash;
	uint64_t first_byte;
	size_t len; /* 0: its body was not kept */
};

/* All zero at first. Its members are private. */
struct outcomes {
	uint64_t rollback_count;               /* ever added */
	uint64_t first_response, end_response; /* positions that do not wrap around */
	uint64_t first_byte, end_byte;         /* likewise, in bodies */
	struct outcome_rollback rollbacks[OUTCOMES_KEPT];
	struct outcome_response responses[OUTCOMES_KEPT];
	uint8_t bodies[OUTCOMES_BYTES_MAX]; /* a ring, because long-lived small blocks would fragment the heap */
};

void outcomes_add_rollback(struct outcomes *o, uint64_t key, bool is_cancelled);

/* Copies the response, unless it is NULL or too large. */
void outcomes_add_response(struct outcomes *o, uint64_t key, uint64_t request_hash, const struct buf *response);

/* Appends to response if it returns OUTCOME_REPEATED. */
enum outcome outcomes_find(const struct outcomes *o, uint64_t key, uint64_t request_hash, struct buf *response);

#endif
