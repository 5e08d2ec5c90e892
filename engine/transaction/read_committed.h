/*
 * read_committed.h - runs a statement at READ COMMITTED: decides which claims it keeps, and when it needs a new
 * snapshot. engine/transaction/README.md gives the reasons.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_READ_COMMITTED_H
#define GRIZZLY_ENGINE_TRANSACTION_READ_COMMITTED_H

#include "engine/locks/bound_picks.h"
#include "engine/transaction/execution.h"

struct read_committed {
	/* Given. */
	const struct query_statement *given;     /* as the client has sent it */
	struct provisional_columns *provisional; /* of the transaction */
	bool needs_finder;                       /* so it fails if memory was short for one */
	bool has_old_snapshot;                   /* which lacks some commit, and can move */
	bool may_bypass;                         /* moving that would need a long replay */
	bool is_in_batch;                        /* of the writer, which requests its claims with those of the commit */
	bool may_mark;  /* a client's replay checks all earlier writes and locks of the transaction */
	bool is_replay; /* a client repeats it, and has brought old_hash and `picks` */
	uint64_t old_hash;

	/* Found. */
	bool is_plain_read; /* or one with locks: no replay on this master repeats it */
	bool is_empty;      /* it is a write that has changed nothing, so a replay only sets the counters */
	bool must_restart;  /* with EXECUTION_WAITS: x->statement has changed, and nothing has run yet */
	bool bypasses;      /* likewise: it is to run without a finder, on the latest commit alone */
	bool is_checked;    /* the old snapshot is recent enough for the rows that it selects */
	struct buf picks;   /* see write_targets.h; empty: it is not restricted */

	/* Private. */
	const struct query_statement *probed; /* in the place of x->statement; NULL unless that is `restricted` */
	struct restricted_text {
		struct query_statement statement;
		struct buf sql;
	} restricted, by_keys;
	struct bound_picks bound;
	struct committed_statement facts;
};

/* These take an admitted statement. After EXECUTION_WAITS it runs again on a new snapshot. */
enum execution_end read_committed_check_snapshot(struct statement_run *r, struct execution *x); /* before its locks */
enum execution_end read_committed_run(struct statement_run *r, struct execution *x, const struct stored_rows *stored);

/* Before a write under the write lock, which may have passed the remover of a duplicate: asks to wait for its lock. */
enum execution_end read_committed_await_duplicates(struct statement_run *r, struct execution *x);

/* Sets is_plain_read for a statement that has run, with or without a finder. */
void read_committed_classify(const struct statement_run *r, const struct execution *x);
/* Whether a client may leave the statement out of its replays. */
bool read_committed_needs_no_replay(const struct execution *x);

void read_committed_fini(struct read_committed *level);

#endif
