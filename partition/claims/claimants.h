/*
 * claimants.h - a master's claimants for transactions over partitions, which it keeps between their steps.
 *
 * One step at a time uses a claimant. No step waits for claims: its claimant stays in the scheduler's queue, and the
 * router is woken later. partition/claims/README.md gives the reasons. Any thread.
 *
 * Invariant: a claimant is freed only while no step uses it, and not between its `prepare` and its `finish`.
 */
#ifndef GRIZZLY_PARTITION_CLAIMS_CLAIMANTS_H
#define GRIZZLY_PARTITION_CLAIMS_CLAIMANTS_H

#include "common/partition/step.h"
#include "engine/claims/group_claims.h"
#include "engine/query/functions/rowid_counters.h"
#include "partition/claims/wakeups.h"

struct group_claimants;

struct group_claimant {
	/* For the step that has taken it. */
	struct claimant claimant; /* its group_id is the step's claimant, or 0 if it serves only that step */
	struct rowid_holds rowids;
	unsigned next_index;        /* as in struct step_claims */
	unsigned watched_end;       /* likewise */
	uint64_t higher_tables;     /* likewise */
	bool was_unwatched;         /* some of its writes have lacked their claims for a time */
	size_t replayed;            /* statements that it has repeated on new snapshots */
	bool has_run;               /* an `execute` has got past the prepared transactions */
	bool was_blocked;           /* in its last step */
	bool keeps_request;         /* see scheduler_keep_request() */
	uint64_t snapshot_finishes; /* group_claimants_count_finishes() before its snapshot */
	bool is_delayed;            /* by the head start; the next sweep wakes its router */
	uint64_t term;

	/* Private. */
	struct group_claimants *all;
	LIST_ENTRY(group_claimant) by_id, by_attempt;
	unsigned router;
	bool is_taken, is_over;
	bool is_final; /* the transaction has committed, or its client has ended it */
	enum {
		TIED_TO_NOTHING,
		TIED_BY_PREPARE, /* to the `finish` of the next field */
		TIED_BY_WAIT,    /* likewise */
	} tie;
	struct txn_id attempt;
	uint64_t created_ms, heard_ms, due_ms; /* for the questions to its router */
};

struct wakeups *group_claimants_wakeups(struct group_claimants *all);

/* ---- for a step */

enum claimant_need {
	CLAIMANT_IF_KNOWN,
	CLAIMANT_FOR_WRITE, /* a new one is kept for later steps only while this master's writes take claims */
	CLAIMANT_ALWAYS,
};

enum claimant_taking {
	TAKING_DONE,     /* *out is set; with CLAIMANT_IF_KNOWN it may be NULL */
	TAKING_BUSY,     /* another step has it, or another attempt is still prepared */
	TAKING_PREPARED, /* this attempt is */
	TAKING_NO_MEMORY,
};

enum claimant_taking group_claimant_take(struct group_claimants *all, const struct step *step, enum claimant_need need,
					 uint64_t label, struct group_claimant **out);
void group_claimant_return(struct group_claimant *g, bool is_over);
void group_claimant_return_prepared(struct group_claimant *g, struct txn_id attempt);

void group_claimant_wake(void *g); /* its router */
/* Wakes the router after the holder's `finish`. False: that may have run already, since the claimant's snapshot. */
bool group_claimant_await_finish(struct group_claimant *g, struct txn_id holder);
uint64_t group_claimants_count_finishes(struct group_claimants *all);

/* ---- ends */

void group_claimants_note_finish(struct group_claimants *all, struct txn_id attempt, bool commits); /* it is visible */
/* Unless is_final, the client may replay the transaction, so its locks last until their loss is recorded. */
void group_claimants_release(struct group_claimants *all, uint64_t id, bool is_final);
bool group_claimants_have(struct group_claimants *all, uint64_t id);

struct old_claimant {
	uint64_t id;
	unsigned router;
	struct txn_id prepared; /* zeros: it is not */
};

/* Frees the claimants of other terms. Then it returns up to `room` of those whose routers should be asked now.
 * *total gets the number of all claimants. */
size_t group_claimants_sweep(struct group_claimants *all, uint64_t term, struct old_claimant *out, size_t room,
			     size_t *total);
/* A router that was asked still runs the transaction, or is silent. After a long silence the claimant is released. */
void group_claimants_note_router(struct group_claimants *all, uint64_t id, bool has_answered);

#endif
