/*
 * locked_rows.h - finds the rows that a statement locks, before it runs.
 *
 * A key query (key_query.h) runs for each clause, on the statement's connection and snapshot. The locks go to the
 * claimant, whose next request includes them. The statement then runs and is logged without its clauses, so replays
 * know nothing of locks. For SKIP LOCKED it is restricted to the keys of the picked rows, and otherwise it may get
 * tie breakers (tie_breakers.h).
 */
#ifndef GRIZZLY_ENGINE_LOCKS_LOCKED_ROWS_H
#define GRIZZLY_ENGINE_LOCKS_LOCKED_ROWS_H

#include "engine/claims/finder/finder.h"
#include "engine/query/locked_text.h"

#define LOCKED_ROWS_MAX 10000 /* of a statement; beyond it whole tables are locked, and SKIP LOCKED fails */

/* See row_proof.h. */
struct row_proof {
	struct buf queries; /* each ends with a NUL; empty: there is no proof */
	uint64_t hash;      /* of their rows */
	bool is_old;        /* the client has brought it, and it replaces the statement's clauses */
};

struct lock_search {
	/* Given. */
	const struct query_statement *statement; /* as the client has sent it */
	struct claim_finder *finder;             /* NULL: memory was short */
	struct claimant *claimant;
	bool is_advisory;      /* its clauses are in comments; without any, its main SELECT locks */
	bool has_old_snapshot; /* it may lack the rows that a poll is looking for, and can be renewed */
	bool is_replay;        /* it has had its rows before, so it waits for them whatever its clauses say */
	bool wants_keys;       /* no claim will keep other rows from matching, so a replay needs `locked_keys` */
	struct buf old_picks;  /* `picks` or `locked_keys` of that time; owned */

	bool has_old_values; /* a replay fails unless its rows have this hash */
	uint64_t old_values;

	struct row_proof proof; /* given if it is old, and else found with wants_keys */

	/* Found. */
	bool is_complete;
	struct locked_values values; /* with wants_keys, unless it is advisory */
	bool is_empty_poll;          /* the whole statement is a SELECT that has picked no row */
	struct buf picks;            /* the condition that selects the rows of SKIP LOCKED; else empty */
	struct buf locked_keys;      /* a like condition for any other single clause, if there is an exact one */
	struct buf restricted;       /* the text to run, if it has picks or tie breakers; a NUL is outside its length */
};

/* r is admitted, and its statement is the client's without the clauses. */
enum execution_end locked_rows_find(struct statement_run *r, struct lock_search *search);

/* Checks the statement's parameters and its pace, before a key query runs in its name. */
enum execution_end locked_rows_admit(struct statement_run *r);

void lock_search_fini(struct lock_search *search);

/* For a request to /query: see engine/query/locked_text.h. Its argument is the claimant. */
row_lock_hook locked_rows_hook;
void locked_rows_end_hook(void);

void locked_rows_explain_nowait(struct query_error *error, const char *cause);

#endif
