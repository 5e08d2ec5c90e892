/*
 * executor.h - runs one prepared statement of a client. Every protocol comes here: /query through run.h, and streams and
 * partitions through engine/transaction/execution.h.
 *
 *	if ((end = executor_admit(&r)) == EXECUTION_DONE) {
 *		end = executor_run(&r);
 *		executor_release(&r);
 *	}
 *
 * The executor checks the role, binds the parameters, steps, and reads the counters. It knows no format: columns and
 * typed rows go to an encoder. The caller has armed the connection's guard and, if statements may write, has opened a
 * transaction. On the connection's thread; it blocks only where the encoder does.
 */
#ifndef GRIZZLY_ENGINE_QUERY_EXECUTOR_H
#define GRIZZLY_ENGINE_QUERY_EXECUTOR_H

#include "engine/query/bind.h"
#include "engine/query/crash_list.h"

/* The unit of work that a statement belongs to. */
enum executor_unit {
	UNIT_STREAM, /* as on a connection to SQLite: a failure undoes only the statement, which may commit by itself */
	UNIT_MESSAGE, /* between partitions: likewise, but the caller checks deferred foreign keys and commits */
	UNIT_REQUEST, /* to /query: the caller undoes all statements after a failure, so none needs a savepoint */
};

/* For a caller that can put one savepoint around several writes. */
struct savepoint_sharing {
	bool is_shared;  /* Given: the caller has opened one, so the write gets none. */
	bool is_costly;  /* Found: the write's own savepoint has made a virtual table write its buffers. */
	bool needs_undo; /* Found, with EXECUTION_FATAL: the write has failed, and a part of it may remain. */
};

/* A connection, and what statements may do on it. */
struct executor {
	struct query_conn *conn;
	struct query_conn *home; /* the thread's own, if conn is private and has a committed schema; else NULL */
	enum auth_role role;
	enum executor_unit unit;
	enum query_pace pace;
	bool may_write;
	bool may_spend;                         /* see query_conn_is_spent() */
	const struct query_read_limits *limits; /* of the response */
	const struct query_sink *sink;          /* NULL: nothing can be sent from this thread */
	uint64_t *cpu_us;                       /* not NULL: executor_run() adds its CPU time */
	struct savepoint_sharing *savepoint;    /* may be NULL */
};

enum execution_end {
	EXECUTION_DONE,
	EXECUTION_FAILED,      /* an error of the statement; a stream goes on */
	EXECUTION_WRITES,      /* it writes or is volatile, and the executor may not write; no error is set */
	EXECUTION_WAITS,       /* it is to run again when it has its claims; a write has not been undone */
	EXECUTION_OVER_BUDGET, /* it is to run where it may take longer */
	EXECUTION_FATAL,       /* time, memory, disk or a limit of the response: the request fails */
};

struct statement_run;

/* Each function returns EXECUTION_DONE, or else stops the statement. */
struct result_encoder {
	/* Called once, unless the first step fails. Only then are the columns of r->statement final. */
	enum execution_end (*begin)(struct statement_run *r);
	/* The values are borrowed. NULL: nobody wants the rows. */
	enum execution_end (*row)(struct statement_run *r, const struct query_value *values, size_t count);
};

struct statement_run {
	/* Given. */
	const struct executor *on;
	const struct query_statement *text; /* which contains the statement */
	struct statement *statement;        /* executor_run() may replace it by its rewritten form */
	struct binder *binder;
	struct result_encoder encoder;
	bool is_unpaced; /* it cannot run again, so the limits of pace.h do not apply */
	struct query_error *error;

	/* Found. */
	uint64_t row_count; /* that the encoder has taken */
	struct result_counters counters;
	bool has_nested_sql, has_nested_write; /* of an extension's function */
	bool is_conflict;                      /* it failed, and its conflict clause decides what remains of it */
	bool is_abandoned;                     /* the client has gone */
	const char *code;                      /* of EXECUTION_FAILED: "SQLITE_CONSTRAINT", … */

	/* Private. */
	bool is_admitted;
	struct crash_mark crash_mark;
};

/* QUERY_FORBIDDEN if the role does not allow the statement. Code that routes a request may call it to refuse early. */
enum query_code executor_check_role(enum auth_role role, const struct statement *s, struct query_error *error);

/* Decides whether the statement may run here. Until executor_release(), a crash is attributed to it. */
enum execution_end executor_admit(struct statement_run *r);
/* Leaves the statement reset on every path. */
enum execution_end executor_run(struct statement_run *r);
void executor_release(struct statement_run *r);

/* These set r->error: for a result code of SQLite or step.h, for a fault of the statement, and for any other. */
enum execution_end executor_fail(struct statement_run *r, int rc);
enum execution_end executor_refuse(struct statement_run *r, const char *code, const char *message);
enum execution_end executor_abort(struct statement_run *r, enum query_code code, const char *message);

/* libSQL's name for an error code of POST /query. NULL: the statement is not at fault. */
const char *execution_code_of(enum query_code code);

#endif
