/*
 * response_scan.h - reads a node's response to a pipeline or cursor while it passes, in pieces of any size.
 *
 * It finds the baton, the errors and the replay values, and hashes all that the program can learn. Rows are copied as
 * bytes and never collected, so its memory does not grow with a result. Pure; the bytes are hostile.
 *
 * A position counts the bytes that are the same in each run of a request, and one for each member that is not, such as
 * a duration. So a repeated request can skip what the client has already got, if the hashes agree up to there.
 *
 * A node marks a read that needs no replay only after its rows. So the hash is taken in segments, of which each has at
 * most one statement's result, and the hash for replays leaves out those of marked reads.
 */
#ifndef GRIZZLY_PROXY_RULES_RESPONSE_SCAN_H
#define GRIZZLY_PROXY_RULES_RESPONSE_SCAN_H

#include "common/json/framer.h"
#include "engine/transaction/baton.h"
#include "proxy/rules/failure.h"
#include "proxy/rules/request_body.h"

struct scan_mark {
	uint64_t position, hash;
};

struct response_scan {
	/* The caller sets these, and zeroes the rest. */
	struct pipeline *pipeline; /* borrowed; its steps get their outcomes */
	bool is_cursor;
	bool ignores_marks;               /* A marked read counts like any other. */
	bool passes_bucket;               /* The client has asked for it. */
	const struct step_hint *expected; /* of the run that is being replayed; may be NULL */
	struct scan_mark skip;            /* The output begins there. */

	/* The scan's results so far. */
	char baton[BATON_SIZE]; /* "": it is null */
	bool has_baton;
	size_t baton_at;          /* of its JSON value in `out`, unless something was skipped or taken out */
	unsigned bucket;          /* that it suggests for the key of COMMIT; 0: none */
	struct step_hint *hints;  /* owned; for each step; NULL: all are empty */
	struct query_error error; /* the first failure of the whole request; QUERY_OK: none */
	bool has_statement_error; /* Without such a failure, `error` has the message of the first. */
	bool has_effect;          /* A statement other than a read or ROLLBACK has succeeded. */
	bool is_aborted;          /* by a conflict */
	bool has_met_lock;        /* A statement has failed because another transaction has its lock. */
	bool has_lost_lock;       /* A replayed statement could not get its lock back. */
	bool exceeds_record;      /* The response is too large for an idempotency record. */
	bool differs;             /* from the bytes that were to be skipped */
	bool is_invalid;          /* also if memory is short */

	/* Private. */
	void *hash;                                 /* of the current segment */
	uint64_t earlier_hash, earlier_replay_hash; /* of the segments before it */
	bool omits_segment;
	bool is_in_result; /* A cursor's next line continues the segment. */
	uint64_t position;
	struct buf pending; /* text whose meaning is not known yet */
	size_t token_at;    /* in pending */
	struct json_scan scan;
	enum { SCAN_BETWEEN, SCAN_TOKEN, SCAN_RAW } state;
	unsigned depth;
	uint32_t arrays; /* a bit for each depth */
	unsigned key;    /* of the next value, or of its array */
	bool has_key, has_changes, has_ended;
	size_t request, next_request, step; /* indexes of steps */
};

/* Appends the piece to out, without replay values. An incomplete member is held back. out may be NULL. */
void response_scan_feed(struct response_scan *s, struct span piece, struct buf *out);
/* At the end of the response: unless *f has a failure already, it gets any that the response has. */
void response_scan_take_failure(const struct response_scan *s, struct failure *f);
/* Replaces the baton of a response that is in `out` as a whole. */
void response_scan_replace_baton(struct response_scan *s, struct buf *out, const char *baton);
/* Whether the output continues the bytes that were skipped. */
bool response_scan_has_resumed(const struct response_scan *s);
/* The end of the output so far. */
struct scan_mark response_scan_mark(const struct response_scan *s);
/* The hash of the results that a replay must repeat. */
uint64_t response_scan_replay_hash(const struct response_scan *s);
void response_scan_fini(struct response_scan *s);

#endif
