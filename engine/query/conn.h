/*
 * conn.h - the inside of a query_conn, for the files that run requests on it (classify, run, exec_read, exec_write).
 *
 * Invariants between requests: every statement is reset, so that no snapshot stays pinned; the guard is disarmed; no
 * transaction is open except the writer's batch.
 */
#ifndef GRIZZLY_ENGINE_QUERY_CONN_H
#define GRIZZLY_ENGINE_QUERY_CONN_H

#include "common/api/work.h"
#include "common/sql/table.h"
#include "engine/query/authorizer.h"
#include "engine/query/counters.h"
#include "engine/query/ddl/table_notes.h"
#include "engine/query/exec.h"
#include "engine/query/functions/guard.h"
#include "engine/query/functions/random_tape.h"
#include "engine/query/functions/vector_index.h"
#include "engine/query/idempotency/receipts.h"
#include "engine/query/pace.h"
#include "engine/query/partition_rules/generated_ids.h"
#include "engine/query/reserved_rowids.h"
#include "engine/query/script_scope.h"
#include "engine/query/stale_indexes/index_libraries.h"
#include "engine/query/stale_indexes/stale_indexes.h"
#include "engine/query/statement_cache.h"

#define CONN_NOT_HERE "the request may take long and is to run elsewhere first"

/* Our own statements, prepared once. */
enum conn_control {
	CONN_BEGIN,
	CONN_BEGIN_IMMEDIATE,
	CONN_COMMIT,
	CONN_ROLLBACK,
	CONN_SAVEPOINT, /* This and the following ones open or close a savepoint. */
	CONN_RELEASE,
	CONN_ROLLBACK_TO,
	CONN_CLIENT_BEGIN, /* the outermost savepoint of script_scope.h */
	CONN_CLIENT_COMMIT,
	CONN_CONTROL_COUNT
};

/* The arguments are those of SQLite's preupdate hook. */
typedef void conn_row_hook(void *arg, sqlite3 *db, int op, const char *schema, const char *table,
			   sqlite3_int64 old_rowid, sqlite3_int64 new_rowid);

struct query_conn {
	sqlite3 *db; /* owned */
	struct query_conn_options options;
	struct authorizer authorizer;
	struct guard guard;
	struct pace pace;
	enum query_pace write_pace; /* for query_write(); QUERY_PATIENT at first */
	struct counters counters;
	struct generated_ids ids;
	struct reserved_rowids rowids;
	struct random_tape *random; /* of the running statement; NULL: it has none */
	struct randomness randomness;
	struct remote_reads *remote; /* the attached rows of other clusters; NULL: none */
	struct statement_cache *cache;
	struct query_value *row; /* the current one of executor.c */
	size_t row_capacity;
	sqlite3_stmt *control[CONN_CONTROL_COUNT];
	struct receipts receipts;
	struct script_scope scope;
	struct table_notes table_notes;
	struct vector_check vectors;
	struct stale_indexes indexes;
	struct index_libraries libraries;
	struct query_error refusal;      /* of STEP_REFUSED: step.h */
	struct sql_work work;            /* of all its statements */
	uint64_t repeated_lsn;           /* at which the last query_write() was done before; 0: it was new */
	const struct built_index *built; /* see query_use_built_index() */
	struct capture *capture;         /* NULL: the change feed is off (capture.h) */
	bool has_capture_table;          /* the virtual table of capture.c is registered */
	conn_row_hook *row_hook;         /* shares the preupdate hook with the capture; NULL: none */
	void *row_hook_arg;
	conn_row_hook *row_watch; /* likewise: capture_watch_rows(); see also step_report_changed_table() */
	void *row_watch_arg;
	unsigned exact_watches;          /* those that need each row of a DELETE: truncation.h */
	const void *inexact_watch;       /* the row_watch_arg of one that may miss such rows, or NULL */
	bool has_hidden_rows;            /* from that one */
	bool has_hook_for_watch;         /* from capture_watch_rows() until capture_release_hook() */
	const struct row_locker *locker; /* locked_text.h; NULL: none */
	bool keeps_hook;                 /* capture_keep_hook() was called */
	struct conn_group *group;        /* the catalog and the row check of a partition; NULL until it is needed */
	struct planner *planner;         /* partition/plan/plan.h; NULL until it is needed */
	void (*free_planner)(struct planner *p);
	struct conn_claims *claims; /* engine/claims/finder/finder.h; NULL until it is needed */
	void (*free_claims)(struct conn_claims *claims);
	bool foreign_keys_failed;        /* the running write failed because of a foreign key */
	bool may_miscount_violations;    /* see scope_note_violations() */
	bool commits_prepared;           /* it replays a transaction that the group has decided to commit */
	bool in_batch; /* between query_batch_begin() and commit or rollback, even when SQLite lost the transaction */
};

/* Runs one of our own statements; an SQLite result code, SQLITE_OK when done. */
int conn_control(struct query_conn *c, enum conn_control which);
/* Runs SQL of the node's own, for which no rule for clients holds. An SQLite result code. */
int conn_run(struct query_conn *c, const char *sql);
/* Like sql_open() and sql_close(). No rule for clients holds between the two. */
struct sql_cursor conn_open_cursor(struct query_conn *c, const char *format, ...);
enum query_code conn_close_cursor(struct query_conn *c, struct sql_cursor *q, struct query_error *error);
/* The number that one statement of the node's own yields, 0 when it yields no row. text: its parameter ?1, NULL when it
 * has none. answer NULL: the statement is only prepared, for the error that this may give. */
enum query_code conn_ask(struct query_conn *c, const char *sql, const char *text, int64_t *answer,
			 struct query_error *error);
/* Lets the node's own statements write sqlite_schema, or forbids it again. Fails for wrong options only. */
int conn_open_schema(struct query_conn *c, bool open);
bool conn_in_transaction(const struct query_conn *c);
/* Rolls back whatever transaction is open. Failure is logged: SQLite ends the transaction all the same. */
void conn_rollback(struct query_conn *c);
/* Changes when the connection commits, or begins to read a snapshot with other commits. */
unsigned conn_data_version(const struct query_conn *c);
/* The LSN that was read since the previous call: call it before and after the statements of a request. */
uint64_t conn_snapshot_lsn(struct query_conn *c);

/* What a client is told of SQLite's rc, which the last call on c->db returned. */
enum query_code conn_error(struct query_conn *c, int rc, struct query_error *error);
/* The same for the node: an internal error. */
enum db_err conn_db_error(struct query_conn *c, int rc, struct errmsg *em, const char *what);

#endif
