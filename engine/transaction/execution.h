/*
 * execution.h - one statement of a stream on a connection, as SQLite would run it for a program of its own: a failure
 * undoes this statement alone, and the connection's counters go on.
 *
 * The caller has armed the connection's guard and, where statements may write, opened a transaction. BEGIN, COMMIT and
 * savepoints are those of script_scope.h. On the connection's thread; blocks only where the sink does.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_EXECUTION_H
#define GRIZZLY_ENGINE_TRANSACTION_EXECUTION_H

#include "engine/claims/finder/finder.h"
#include "engine/hrana/step_answer.h"
#include "engine/query/call_tape.h"
#include "engine/query/conn.h"
#include "engine/transaction/replay_value.h"

#define EXECUTION_NO_STATEMENT    "the SQL text holds no statement"
#define EXECUTION_MANY_STATEMENTS "the SQL text holds more than one statement"

/* A connection, and what statements may do on it. */
struct executor {
	struct query_conn *conn;
	enum auth_role role;
	enum query_pace pace;
	bool may_write;
	bool is_request; /* as in /query: the caller checks deferred foreign keys, and a lone COMMIT is FORBIDDEN */
	bool may_spend;  /* see query_conn_is_spent() */
	const struct query_read_limits *limits; /* of the answer */
	const struct query_sink *sink;          /* NULL: nothing can be sent from this thread */
};

enum execution_end {
	EXECUTION_DONE,
	EXECUTION_FAILED,      /* an error of the statement; the stream goes on */
	EXECUTION_WRITES,      /* not run: it writes or is volatile, and the executor may not write */
	EXECUTION_WAITS,       /* it is to run again when it has its claims; a write has not been undone */
	EXECUTION_OVER_BUDGET, /* it is to run where it may take longer */
	EXECUTION_FATAL,       /* time, memory, disk or a limit of the answer: the request fails */
};

struct execution {
	/* Given. */
	const struct query_statement *statement;
	bool wants_rows;
	struct step_answer *answer; /* gets the result; NULL: nobody does */
	size_t step;                /* whose result it is */
	struct buf *rows;           /* gets it as one `result` of typed_rows.h, if it has columns; may be NULL */
	bool qualifies_columns;     /* of `rows`, as in struct query_request */
	struct random_tape *random; /* not NULL: it is logged or replayed; the clock stands at time_us */
	uint64_t time_us;
	struct call_tape calls;      /* used with may_lock, or if it is replayed; the caller frees its bytes */
	bool hides_rowids;           /* see rowid_is_hidden() in execution.c */
	bool may_lock;               /* its transaction can take the write lock, and so avoid a replay */
	struct claim_finder *finder; /* not NULL: the claimant needs the statement's claims */
	struct claimant *claimant;
	bool leaves_key_gap;                /* see rowid_counters.h */
	const struct replay_signer *signer; /* not NULL: with `random`, the result has a replay value if it needs one */

	/* Found. */
	uint64_t shown;         /* with `random`: the hash of all that the client learns of it */
	bool has_effect;        /* later statements of the transaction may depend on it */
	bool is_dml;            /* it is an INSERT, UPDATE or DELETE */
	bool ignores_data;      /* its rows are not part of `shown`: repeatable.h */
	bool is_volatile;       /* with may_lock: a replay would give other values */
	bool is_conflict;       /* it failed, and its conflict clause decides what remains of it */
	const char *code;       /* of EXECUTION_FAILED: "SQLITE_CONSTRAINT", … */
	int64_t inserted_rowid; /* the last one, if the client is shown it; else 0 */
	struct query_error *error;
};

enum execution_end execution_run(const struct executor *on, struct execution *x);

/* Answers with the statement's parameters and columns, without running it. */
enum execution_end execution_describe(const struct executor *on, struct execution *x);
struct result_columns execution_params_of(sqlite3_stmt *stmt); /* for a description */

/* libSQL's name for an error code of POST /query. NULL: the statement is not at fault. */
const char *execution_code_of(enum query_code code);

#endif
