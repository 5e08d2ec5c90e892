/* failure.h - why one attempt of a request has failed as a whole, and whether there is time for another. Pure. */
#ifndef GRIZZLY_PROXY_RULES_FAILURE_H
#define GRIZZLY_PROXY_RULES_FAILURE_H

#include "common/api/answer.h"

enum failure_kind {
	NO_FAILURE,
	FAILURE_UNSENT,
	FAILURE_BROKEN,    /* no response of a node has arrived */
	FAILURE_TRUNCATED, /* a long response has broken off, which a statement's late error also causes */
	FAILURE_FOREIGN,   /* another server has refused the request, and may have forwarded it first */
	FAILURE_REPORTED,  /* by a node */
};

struct failure {
	enum failure_kind kind;
	struct query_error error; /* for the client, if the proxy gives up */
};

/* Sets *f for a response whose status is not 200. has_request_id: it has the header that every node sends. */
void failure_of_status(struct failure *f, int status, bool has_request_id, const void *body, size_t len);
/* Sets a failure that no node has reported. */
void failure_set(struct failure *f, enum failure_kind kind, const char *why);

bool failure_is_unanswered(const struct failure *f); /* The request may have run, but no node has told its outcome. */
bool failure_is_failover(const struct failure *f);
/* Returns the error for a write that may have been committed. NO_FAILURE has a statement's message. */
struct query_error failure_in_doubt(const struct failure *f);

/* The retries of one request. All zero at first. */
struct retries {
	uint64_t since_ms; /* when it first failed, or had to wait for a host; 0: never */
	unsigned count, expired, doubtful, truncated;
};

void retries_begin(struct retries *r, uint64_t since_ms); /* Only the earliest time counts. */
bool retries_are_over(const struct retries *r, uint64_t retry_ms, uint64_t now_ms);
/* Counts the failure, and returns whether another attempt may succeed. is_in_doubt: only that can tell the outcome. */
bool retries_allow(struct retries *r, const struct failure *f, bool is_in_doubt);
uint64_t retries_pause_ms(const struct retries *r);

#endif
