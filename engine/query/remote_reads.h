/*
 * remote_reads.h - rows of other clusters, which are fetched for a write or for a statement of a transaction.
 *
 * While they are attached to a connection, virtual tables return these rows and never use the network. A statement that
 * needs other rows has a miss: it is undone, and fails with QUERY_REASON_REMOTE_MISS. Its owner then lets another thread
 * fetch those rows, and runs it again. federation/reads/ implements this interface.
 *
 * One thread at a time uses the rows. Any thread may release them.
 */
#ifndef GRIZZLY_ENGINE_QUERY_REMOTE_READS_H
#define GRIZZLY_ENGINE_QUERY_REMOTE_READS_H

#include "common/base/clock.h"
#include "engine/query/executor.h"

enum remote_use {
	REMOTE_USE_REQUEST, /* to /query; attach() stops the clock, which an execution does itself */
	REMOTE_USE_RUN,
	REMOTE_USE_STREAM, /* rows will go to the client, so attach() itself looks for misses */
	REMOTE_USE_REPLAY, /* a miss is an ordinary error of the statement, and changes nothing here */
};

struct remote_reads_ops {
	/* Sets c->remote. No statement of c is running, and its guard is armed. After an error nothing is attached. */
	enum query_code (*attach)(struct remote_reads *reads, struct query_conn *c, enum remote_use use,
				  struct query_error *error);
	void (*detach)(struct remote_reads *reads, struct query_conn *c);

	/* For the executor: calls run(r), whose values begin at first_param of its text. A miss gives EXECUTION_FATAL. */
	enum execution_end (*run)(struct remote_reads *reads, struct statement_run *r, size_t first_param,
				  enum execution_end (*run)(struct statement_run *r));

	/* Lets another database of this thread read the attached rows, as a replay does. An SQLite result code. */
	int (*lend)(struct remote_reads *reads, sqlite3 *db);
	void (*take_back)(struct remote_reads *reads, sqlite3 *db); /* also after an error */

	/* Only the owner can have rows fetched, until it closes them. Others hold them for replays. */
	void (*close)(struct remote_reads *reads);
	void (*hold)(struct remote_reads *reads);
	void (*release)(struct remote_reads *reads);
};

struct remote_reads {
	const struct remote_reads_ops *ops;

	/* The result of the last fetch. */
	struct query_error error;
	struct query_request request; /* runs instead of the client's; its statements name the virtual tables */
	size_t bytes;                 /* that count against the limits of a transaction's log */

	bool has_missed;
	uint64_t time_us; /* see remote_reads_time() */
};

/* The time at which the clock stands during the next pass. After a miss it stays, or keys that depend on it would change
 * with every pass. */
static inline uint64_t remote_reads_time(struct remote_reads *reads)
{
	if (!reads->has_missed)
		reads->time_us = clock_wall_us();
	return reads->time_us;
}

struct remote_reads_options {
	bool has_own_schema;     /* the statement may see temporary tables or uncommitted DDL */
	bool has_own_rows;       /* or uncommitted rows */
	bool needs_only_schemas; /* it is described, and does not run */
	size_t memory_bytes;     /* further rows go to disk; 0: the default */
};

#endif
