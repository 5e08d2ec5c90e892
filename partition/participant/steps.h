/*
 * steps.h - executes a step on a connection that writes: gathers the facts, asks step_rules.h, runs the statements, and
 * stores the resulting locks, outcome and clock. It reads no clock. Use it on the connection's thread, inside a batch.
 */
#ifndef GRIZZLY_PARTITION_PARTICIPANT_STEPS_H
#define GRIZZLY_PARTITION_PARTICIPANT_STEPS_H

#include "engine/query/conn.h"
#include "partition/participant/step_rules.h"

struct step_run {
	/* Given. */
	struct query_conn *conn;
	struct locks *locks; /* on that connection */
	const struct step *step;
	const struct query_request *query; /* has the step's trailing query, if any, and cancels the statements */
	uint64_t deadline_ms, wall_us;
	bool is_wanted;                /* as in struct step_facts */
	struct buf *out;               /* is empty, and gets the encoded reply, or the response to the query */
	struct claim_changes *changes; /* gets the step's writes, with that LSN; NULL in a dry run */
	uint64_t lsn;
	struct rowid_holds *rowids; /* as in struct write_job */
	unsigned watched_end;       /* likewise */

	/* Found. */
	struct step_clock clock;
	bool has_released;    /* the transaction's locks */
	bool has_stored;      /* a lock or an outcome that is new */
	bool locks_partition; /* a `prepare` needs more than its claim (partition/plan/wide_scans.h) */
};

/* A step that is refused, or whose statement fails, has a reply and gives QUERY_OK. After an error nothing has changed;
 * QUERY_REASON_LOCKED means that the step must wait. *batch_lost is as for query_write(). */
enum query_code steps_execute(struct step_run *run, struct query_error *error, bool *batch_lost);

/* Makes the changes of a prepared transaction, as `finish` does, in the connection's transaction. */
enum query_code steps_replay(struct query_conn *c, struct locks *locks, struct txn_id id, struct query_error *error);

#endif
