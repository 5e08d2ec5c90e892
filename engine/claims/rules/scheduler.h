/*
 * scheduler.h - decides who waits for whose claims. Pure: it has no clock, no lock and no I/O.
 *
 * An owner is a parallel transaction, or any other write. It asks for the claims of one step at a time, and gets all or
 * none. It waits for owners that hold a conflicting claim, and behind earlier waiters that want one. After a wait the
 * owner repeats its step on newer data, so its next request replaces the claims, and keeps its place in the queue.
 *
 * Ordinary claims only schedule: the replay at COMMIT decides whether a transaction is valid. So in a deadlock the
 * waiter that does the least harm passes its blocker, and if memory is short, claims are dropped. Locks are never
 * passed or dropped: their requests are refused instead. engine/claims/README.md gives the reasons for the rules.
 *
 * Invariants between calls:
 * (1) A waiter has exactly one blocker, and is among that owner's dependents.
 * (2) The blockers form no cycle, so each chain ends at an owner that does not wait.
 * (3) Two owners hold conflicting claims only after a deadlock or a timeout, or if one asked with no_wait.
 * (4) No lock and no write is granted while another owner holds a lock or key check that excludes it.
 * (5) No statement gets a lock, skips a duplicate or relies on the order of commits while another owner has the write
 *     lock, whose earlier writes are unknown. A granted commit that writes ANY_TABLE counts as such an owner.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_RULES_SCHEDULER_H
#define GRIZZLY_ENGINE_CLAIMS_RULES_SCHEDULER_H

#include <sys/queue.h>

#include "engine/claims/rules/intents.h"

/* Beyond the first three limits, a new claim covers its whole table. Beyond the last, it is dropped or refused. */
#define OWNER_EXACT_CLAIMS_MAX 4096
#define OWNER_KEYS_MAX         40000 /* locks, key checks and key claims, which the previous limit does not count */
#define EXACT_CLAIM_BYTES_MAX  ((size_t)48 << 20)
#define CLAIM_BYTES_MAX        ((size_t)56 << 20)

#define OWN_BUCKET_COUNT 64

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
	CLAIMS_REFUSED, /* the owner has a failure, or else must repeat its step, as when a lock with no_wait is taken */
};

/* Why an owner must end its transaction. */
enum claim_failure {
	FAILURE_NONE,
	FAILURE_DEADLOCK,
	FAILURE_MEMORY,
	FAILURE_LOST,        /* it is a replay, and another client may have had one of its locks; see claims.h */
	FAILURE_HIGHER_KEY,  /* see commit_order.c */
	FAILURE_OVERWRITTEN, /* likewise */
};

/* The risk if a waiter passes its blocker, in ascending order. Partitions exchange these numbers. */
enum claim_harm {
	HARM_NONE,
	HARM_QUEUE,      /* the blocker has only waited longer */
	HARM_WRITE_LOCK, /* the waiter wants the write lock, probably for other rows */
	HARM_GUESS,      /* one of the claims is a guess, or the waiter's is an intent */
	HARM_READ,       /* the waiter reads the old value, so it must commit first */
	HARM_WRITE,      /* the waiter must commit last */
	HARM_COMMIT = 7, /* the blocker's result changes */
	HARM_WRITTEN,    /* the waiter locks a row that the blocker has written, whose commit must then wait */
	HARM_LOCK,       /* it cannot pass */
};

TAILQ_HEAD(claim_owners, claim_owner);

struct claim_owner {
	uint64_t label;             /* names it in SHOW QUERIES */
	enum claim_verdict verdict; /* of its last request */
	uint64_t asked_ms;          /* when its current step first asked */
	enum claim_failure failure;
	uint64_t turn_ms;       /* the caller sets it: others wait so long for this owner, if their limit is shorter */
	bool claims_tables;     /* the caller sets it: all new claims but locks and keys cover whole tables */
	bool is_replay;         /* the caller sets it: its client repeats a lost transaction in this step */
	bool passes_claims;     /* the caller sets it: this step waits only because of locks */
	bool will_lock;         /* the caller sets it for the step BEGIN, if DDL or a move would end its locks */
	bool has_key_locks;     /* the caller sets it: others also wait for its locks in a group */
	bool only_prepares;     /* the caller sets it: its group may yet undo its granted commit */
	bool is_read_committed; /* the caller sets it: its writes have locks, and its locks have no reads */
	bool is_reader;         /* the caller sets it: it has only read, and can stay at its snapshot */
	bool announces_write;   /* the caller sets it, after BEGIN IMMEDIATE */
	bool holds_locks;       /* of complete statements */
	bool is_overwritten;    /* another commit has passed one of its writes */
	struct buf overwritten; /* the ordered_us of the owners whose writes its commit fails, each a u64 */
	struct claim_owner *blocker; /* NULL unless it waits */
	enum claim_harm harm;        /* of passing that */

	/* Private. */
	uint64_t number, blocker_number;
	uint64_t ticket;       /* its place in the queue; 0: its last step is complete */
	uint64_t snapshot;     /* see history.h */
	uint64_t history_from; /* the snapshot of its first generated key, or else its current one */
	uint64_t last_read;    /* the form of its last statement, as long as it has only read; else 0 */
	uint64_t began_ms, active_ms;
	uint64_t awaited_turn_ms; /* the longest turn_ms in its chain of blockers */
	uint64_t moved_ms;        /* when its queue last moved */
	uint64_t lock_wait_ms;    /* when it last waited because of a lock, or of a busy writer */
	uint64_t lock_ticket;     /* of its last step that got a lock */
	uint64_t snapshot_locks;  /* the lock_hash that its current step had been granted before the snapshot */
	enum claim_step step;
	bool has_snapshot, has_written, has_dropped_claim;
	bool has_taken_row;   /* by an UPDATE or DELETE */
	bool has_wide_writes; /* which stand for several rows each */
	bool has_moved; /* with claims_tables or is_read_committed: its current step has already had a new snapshot */
	bool has_waited, has_deadlocked, has_timed_out; /* in its current step */
	bool is_abandoned;                              /* nobody waits for it until it asks again */
	bool is_passed; /* since its snapshot, a commit may have changed what it has read, when it had only read */
	bool reads_largest_key;                /* of a table in which it has generated one */
	enum claim_failure next_failure;       /* it refuses the next request that is checked */
	bool has_write_lock, excludes_writers; /* it is in the scheduler's lists of those */
	bool skips_queue;                      /* in its current step, even for locks */
	bool is_overtaken;                     /* in its current step, by a lock with no_wait */
	bool yields;                           /* it waits for everything, but new transactions may begin */
	struct claim_request {
		bool has_locks, excludes_writers, no_wait, checks_duplicates;
		bool writes_schema, writes_any_table;
		bool is_incomplete; /* memory was short for a claim that (4) needs */
		size_t key_count, locked_table_count;
		uint64_t locked_tables[8]; /* the first in which it excludes writers; locks precede its other claims */
		uint64_t polled_table, form;
		struct generated_key key;
		uint64_t lock_hash;       /* of all its locks */
	} request;                        /* describes `asked` */
	struct claim_entry *held, *asked; /* those of complete statements, and of the current step */
	size_t held_count, held_key_count, asked_count, reads_by_key;
	struct own_claim {
		uint64_t hash, table;
		const struct row_claim *claim;
		uint32_t older; /* the next in its hash bucket, counted from 1; 0: none */
	} * own;                /* the held claims and then the asked ones, for searches that touch little memory */
	size_t own_capacity;
	uint32_t own_buckets[OWN_BUCKET_COUNT]; /* the newest claim of each, counted likewise */
	size_t unsettled_end;                   /* no claim from this position on has unsettled columns */
	size_t ordered_count; /* of the claims that it held when it last generated a key or used the clock */
	uint64_t ordered_us;  /* the time of its first such value after has_taken_row, if a client may replay it */
	struct generated_key *keys; /* its first one in each table */
	size_t key_count, key_capacity;
	const struct row_claim *blocked_claim;
	size_t reached;      /* see struct wait_edge */
	bool waits_for_lock; /* so only its deadline ends the wait */
	struct claim_owners dependents;
	struct claim_owners *list; /* that has it: its blocker's dependents, or one of the scheduler's; may be NULL */
	TAILQ_ENTRY(claim_owner) listed, by_snapshot, in_write_lockers, in_row_lockers;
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
/* The heir takes the owner's place without its request, and may be the same. It delays only those who need a lock. */
void scheduler_hand_over(struct scheduler *s, struct claim_owner *o, struct claim_owner *heir);
/* The owner takes back its granted step LOCK. */
void scheduler_release_write_lock(struct scheduler *s, struct claim_owner *o);
/* Nothing of the owner's granted commit is in the log. It keeps those claims, but others may pass them again. */
void scheduler_undo_commit(struct scheduler *s, struct claim_owner *o);
/* The owner keeps the claims that its statement has waited for, because its next request is for another statement. */
void scheduler_keep_request(struct claim_owner *o);
/* The owner is not idle, although it asks for nothing. */
void scheduler_note_activity(struct claim_owner *o, uint64_t now_ms);
/* The owner's last statement has generated a key or used the clock. time_us is 0 unless its client can repeat that. */
void scheduler_note_ordered_value(struct claim_owner *o, uint64_t time_us);
/* Such a value contradicts another commit, so the owner's next request is refused. */
void scheduler_fail_overwritten(struct claim_owner *o);
/* Whether another open transaction has done so, and must fail if its rows are overwritten. */
bool scheduler_has_other_ordered_values(const struct scheduler *s, const struct claim_owner *o);
/* Call this before the owner takes a snapshot. */
void scheduler_note_snapshot(struct scheduler *s, struct claim_owner *o);
/* Whether a commit after the owner's snapshot has changed the schema, or rows that these claims read or lock. For the
 * schema and for reads, a commit counts as soon as the step COMMIT is granted. */
bool scheduler_is_outdated(const struct scheduler *s, const struct claim_owner *o, const struct claim_set *set);
/* Whether a plain read may run on the latest commit instead, because it needs none of the owner's writes. */
bool scheduler_may_bypass_snapshot(const struct scheduler *s, const struct claim_owner *o,
				   const struct claim_set *reads);

/* set is NULL for the step BEGIN, and optional for LOCK. An owner that has the write lock repeats that step with the
 * writes and locks of a statement, and then waits only for the locks of others. */
enum claim_verdict scheduler_request(struct scheduler *s, struct claim_owner *o, enum claim_step step,
				     const struct claim_set *set, uint64_t now_ms);
/* A deferred foreign key has failed the owner's commit. Adds the claims with which it waits for removers of children. */
void scheduler_list_deferred_checks(const struct claim_owner *o, struct claim_set *out);
/* Whether a request for this lock with no_wait would be refused. */
bool scheduler_is_taken(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *lock);

struct wait_limits {
	uint64_t turn_ms, deadline_ms;
	bool is_transaction, is_migration;
	bool is_writer_busy; /* no blocker can commit now */
};

/* Applies the rules of time to an owner that waits. Call it every few milliseconds, for the oldest waiter first. */
void scheduler_check_wait(struct scheduler *s, struct claim_owner *o, const struct wait_limits *limits,
			  uint64_t now_ms);
/* Whether the owner has the write lock, and somebody waits for it because of a lock. */
bool scheduler_blocks_lockers(const struct claim_owner *holder);
/* Ends the owner's wait for ordinary claims.
 * Blockers that have not asked for anything after idle_since_ms are abandoned. Returns whether there was one. */
bool scheduler_time_out(struct scheduler *s, struct claim_owner *o, uint64_t idle_since_ms);
/* The waiter is the victim of a deadlock that involves other schedulers: it passes its blocker, or fails. */
void scheduler_end_deadlock(struct scheduler *s, struct claim_owner *victim);
/* Returns an owner whose wait has ended, or NULL. Take them all after each call that changes claims. */
struct claim_owner *scheduler_take_woken(struct scheduler *s);

/* The label of an owner for which o waits: a holder, if there is one. */
uint64_t scheduler_blocker_label(const struct scheduler *s, const struct claim_owner *o);
/* Whether another owner may hold a lock that excludes writers. */
bool scheduler_has_other_locker(const struct scheduler *s, const struct claim_owner *o);
bool scheduler_has_seen_locks(const struct scheduler *s);
struct intent scheduler_intent(struct scheduler *s, uint64_t form);
struct claim_counters scheduler_counters(const struct scheduler *s);

#endif
