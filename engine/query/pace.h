/*
 * pace.h - limits for values and patterns, so that no single operation of SQLite takes long.
 *
 * One call of SQLite's own LIKE or GLOB may take the product of both lengths in time, and cannot be interrupted. Ours
 * can be (functions.h), but with them SQLite searches no index for 'abc%'. So each statement begins with SQLite's own,
 * under limits that keep a call short. There are two pairs of limits: short patterns with longer values, and the
 * reverse. A request that exceeds one pair runs again with the other. If it exceeds both it has "outgrown" them, and
 * runs again: elsewhere, if others wait for its thread (QUERY_BRISK), else at once, with our LIKE and GLOB and without
 * limits. Where others wait, large values are limited whatever the statement does with them. One per connection, on its
 * thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_PACE_H
#define GRIZZLY_ENGINE_QUERY_PACE_H

#include "engine/query/exec.h"
#include "engine/query/functions/guard.h"
#include "engine/query/statement_cache.h"

struct pace {
	enum query_pace kind;
	sqlite3 *db;
	size_t given_bytes; /* the size of the request's parameters, by which the limit for values is raised */
	size_t literal_bytes; /* no literal of the running statement is longer */
	bool has_extensions; /* their own values are large, as sqlite-vec's chunks: the limit is for patterns only */
	bool own_patterns;  /* LIKE and GLOB are ours */
	bool outgrown;      /* the request has exceeded one of these limits */
	bool long_patterns; /* which pair of limits holds */
	bool tried_both;    /* the request has met the other pair, or cannot run with it */
	bool runs_again;    /* the request that begins next has just failed with the other pair */
};

/* Before the statements of a request. */
void pace_begin(struct pace *p, enum query_pace kind, const struct query_request *request);
/* Sets the limits for a statement. False: it must not run on this thread at all, for it has snippet(), for which FTS5
 * needs the square of a document's matches in one operation. */
bool pace_enter(struct pace *p, const struct statement *s);
/* Ends all limits: the request is over, or cannot run again because a part of the answer was sent. */
void pace_relax(struct pace *p);
/* Whether the error rc, which db has just had, is due to one of these limits; noted in p->outgrown. */
bool pace_is_outgrown(struct pace *p, int rc);
/* After a failed request was undone: whether it is to run again at once, with the other limits or with our LIKE and
 * GLOB. */
bool pace_runs_again(struct pace *p, struct guard *guard);

#endif
