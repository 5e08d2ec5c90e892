/*
 * scheduler.h - decides who waits for whose claims. Pure: it has no clock, no lock and no I/O.
 *
 * An owner is a parallel transaction, or any other write. It asks for the claims of one step at a time, and gets all or
 * none. It waits for owners that hold a conflicting claim, and behind earlier waiters that want one. After a wait the
 * owner repeats its step on newer data, so its next request replaces the claims, and keeps its place in the queue.
 *
 * Claims only schedule: the replay at COMMIT decides whether a transaction is valid. So a deadlock aborts nobody. The
 * waiter that does the least harm passes its blocker. If memory is short, claims are dropped.
 *
 * Invariants between calls:
 * (1) A waiter has exactly one blocker, and is among that owner's dependents.
 * (2) The blockers form no cycle, so each chain ends at an owner that does not wait.
 * (3) Two owners hold conflicting claims only after a deadlock or a timeout.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_RULES_SCHEDULER_H
#define GRIZZLY_ENGINE_CLAIMS_RULES_SCHEDULER_H

#include <sys/queue.h>

#include "engine/claims/rules/intents.h"

/* Beyond either of the first two limits, a new claim covers its whole table. Beyond the third, it is dropped. */
#define OWNER_EXACT_CLAIMS_MAX 4096
#define EXACT_CLAIM_BYTES_MAX  ((size_t)48 << 20)
#define CLAIM_BYTES_MAX        ((size_t)56 << 20)

enum claim_step {
	STEP_CLAIMS_BEGIN,     /* a transaction claims the schema */
	STEP_CLAIMS_STATEMENT, /* on the transaction's own snapshot */
	STEP_CLAIMS_COMMIT,    /* the writer has executed these writes, and undoes them if they must wait */
	STEP_CLAIMS_LOCK,      /* the owner will write without further claims, so it claims everything */
};

enum claim_verdict {
	CLAIMS_GRANTED,
	CLAIMS_STALE, /* granted, but the statement must run again on a new snapshot */
	CLAIMS_WAIT,
};

/* The risk if a waiter passes its blocker, in ascending order. */
enum claim_harm {
	HARM_NONE,
	HARM_QUEUE,  /* the blocker has only waited longer */
	HARM_GUESS,  /* one of the claims is a guess */
	HARM_READ,   /* the waiter reads the old value, so it must commit first */
	HARM_WRITE,  /* the waiter must commit last */
	HARM_INTENT, /* both will probably rewrite what they read */
	HARM_COMMIT, /* the blocker's result changes */
};

TAILQ_HEAD(claim_owners, claim_owner);

struct claim_owner {
	uint64_t label;             /* names it in SHOW QUERIES */
	enum claim_verdict verdict; /* of its last request */
	uint64_t asked_ms;          /* when its current step first asked */

	/* Private. */
	uint64_t number;
	uint64_t ticket;   /* its place in the queue; 0: its last step is complete */
	uint64_t snapshot; /* see history.h */
	uint64_t active_ms;
	enum claim_step step;
	bool has_snapshot, has_written;
	bool has_waited, has_deadlocked, has_timed_out; /* in its current step */
	bool is_abandoned;                              /* nobody waits for it until it asks again */
	struct claim_entry *held, *asked;               /* those of complete statements, and of the current step */
	size_t held_count, asked_count, reads_by_key;
	struct own_claim {
		uint64_t hash, table;
		const struct row_claim *claim;
	} * own; /* the held claims and then the asked ones, for searches that touch little memory */
	size_t own_capacity;
	struct claim_owner *blocker;
	const struct row_claim *blocked_claim;
	enum claim_harm harm;
	struct claim_owners dependents;
	struct claim_owners *list; /* that has it: its blocker's dependents, or one of the scheduler's; may be NULL */
	TAILQ_ENTRY(claim_owner) listed, by_snapshot;
	struct passed_owner {
		uint64_t number;
		enum claim_harm harm; /* up to which it is passed */
	} * passed;
	size_t passed_count, passed_capacity;
};

static inline bool scheduler_blocks_others(const struct claim_owner *o)
{
	return !TAILQ_EMPTY(&o->dependents);
}

struct claim_counters {
	uint64_t waits, deadlocks, timeouts; /* steps that have had one */
	uint64_t waiters, bytes;
};

struct scheduler;

struct scheduler *scheduler_create(void); /* NULL: out of memory */
void scheduler_free(struct scheduler *s); /* all owners have left; NULL is fine */

void scheduler_join(struct scheduler *s, struct claim_owner *o, uint64_t label);
/* The owner has ended, even if it waits. Its commit, if it had one, is visible. */
void scheduler_leave(struct scheduler *s, struct claim_owner *o);
/* The owner is not idle, although it asks for nothing. */
void scheduler_note_activity(struct claim_owner *o, uint64_t now_ms);
/* Call this before the owner takes a snapshot. */
void scheduler_note_snapshot(struct scheduler *s, struct claim_owner *o);

/* set is NULL for the steps BEGIN and LOCK. */
enum claim_verdict scheduler_request(struct scheduler *s, struct claim_owner *o, enum claim_step step,
				     const struct claim_set *set, uint64_t now_ms);
/* Ends the owner's wait. Blockers that have not asked for anything after idle_since_ms are abandoned. Returns
 * whether there was such a blocker. */
bool scheduler_time_out(struct scheduler *s, struct claim_owner *o, uint64_t idle_since_ms);
/* Returns an owner whose wait has ended, or NULL. Take them all after each call that changes claims. */
struct claim_owner *scheduler_take_woken(struct scheduler *s);

/* The label of an owner for which o waits: a holder, if there is one. */
uint64_t scheduler_blocker_label(const struct scheduler *s, const struct claim_owner *o);
struct intent scheduler_intent(struct scheduler *s, uint64_t form);
struct claim_counters scheduler_counters(const struct scheduler *s);

#endif
