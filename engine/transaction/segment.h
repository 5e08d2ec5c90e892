/*
 * segment.h - the part of a run that takes place on one connection. stream.c begins and ends segments as each place
 * needs it, and segment.c runs the steps that admission.h lets through.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_SEGMENT_H
#define GRIZZLY_ENGINE_TRANSACTION_SEGMENT_H

#include "engine/transaction/progress.h"
#include "engine/transaction/shared_savepoint.h"

struct segment {
	struct stream_run *run;
	enum place place;
	struct executor on;
	struct query_conn *reader; /* the thread's own connection; NULL on the writer */
	struct txn_log *log;
	struct shared_savepoint shared;
	uint64_t earliest_us; /* a client's replay gets no earlier time, so that clock values ascend in commit order */
	bool is_slow;         /* it runs on a slow-query thread */
	bool has_entered;     /* the connection has the stream's settings and transaction */
	bool is_over;
	bool is_lost;        /* SQLite has rolled back the connection's whole transaction */
	bool is_over_budget; /* a statement was stopped; run->error says why */
	bool can_resume;     /* after that, the connection still has exactly the statements of the log */
};

static inline bool segment_is_on_writer(const struct segment *g)
{
	return g->place == PLACE_BATCH || g->place == PLACE_LOCK;
}

static inline bool segment_has_temporaries(const struct segment *g)
{
	return g->run->stream->temporaries.len > 0 || g->on.conn->scope.temporary;
}

/* Runs steps until the segment is over, and sets run->next. */
void segment_run(struct segment *g);

/* Rolls back the client's transaction on the connection, if it is open there. */
void segment_undo(struct segment *g);

#endif
