/*
 * step_rules.h - what a partition does with a step, given what it has stored. Pure, so the simulator runs it too.
 *
 * Invariants: (1) An id that has an outcome, or is below the horizon, is not changed by further steps, so any step may
 * arrive late or twice. (2) Only `finish` ends a prepared transaction. (3) A record with a `prepare` or a commit raises
 * the clock, and a transaction's stamp is the clock of the record that has its `decide`. The exception is a transaction
 * that has used only ordinary tables: like a request to /query, it leaves the clock as it is.
 */
#ifndef GRIZZLY_PARTITION_PARTICIPANT_STEP_RULES_H
#define GRIZZLY_PARTITION_PARTICIPANT_STEP_RULES_H

#include "common/partition/step.h"

struct step_facts {
	struct txn_facts txn; /* its clock is that of the last sealed record */
	bool has_receipt;     /* for the step's request_id */
	bool is_stale;        /* the catalog has another version */
	bool is_locked;       /* another transaction has one of the step's keys */
	bool is_wanted;       /* an older request waits for one of them */
};

/* A record's clock is the largest `at_least` of its steps, which is known only when the record is sealed. */
struct step_clock {
	uint64_t at_least;
	bool is_stamp;   /* the record's clock replaces the stamp of the reply */
	bool is_outcome; /* and that of the outcome which the step has stored */
};

struct step_verdict {
	enum step_status status;
	bool waits;             /* nothing happens now, and the step runs again when the keys are free */
	bool runs;              /* its statements; for `finish`, those of the stored step */
	bool keeps;             /* their changes */
	enum txn_stored stores; /* the transaction's new state; STORED_NOTHING: it stays as it is */
	uint64_t stamp;         /* of the reply, and of an outcome "committed" */
	struct step_clock clock;
};

struct step_verdict step_judge(const struct step *step, const struct step_facts *facts);

/* Replaces the verdict of a step whose statements have failed with that status, and were undone. */
struct step_verdict step_refuse(const struct step *step, const struct step_facts *facts, enum step_status status);

#endif
