/*
 * exec.h - runs requests on one SQLite connection and writes their answers.
 *
 * A query_conn owns a sqlite3 connection, a statement cache keyed by SQL text, and the authorizer that decides what SQL
 * may do (docs/reference/sql.md, "Denied SQL"). One thread at a time. It knows nothing of HTTP, roles or the log: the
 * caller hands it connections (reader or writer) and says which LSN a snapshot has.
 */
#ifndef GRIZZLY_ENGINE_QUERY_EXEC_H
#define GRIZZLY_ENGINE_QUERY_EXEC_H

#include <sqlite3.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/api/request.h"
#include "engine/query/extensions.h"
#include "engine/query/idempotency/receipts.h"

#define QUERY_VALUE_BYTES_MAX (64 << 20) /* of one text, blob or row; larger: TOO_LARGE */

struct query_conn;

struct query_conn_options {
	const char *node_id;                   /* for the trailer; borrowed, outlives the connection */
	const struct extensions *extensions;   /* likewise */
	size_t statement_cache_max;            /* prepared statements kept; 0: 256 */
	size_t result_bytes_max;               /* bytes of a write's RETURNING rows; 0: 64 MiB */
	uint64_t (*snapshot_lsn)(sqlite3 *db); /* store_snapshot_lsn(); NULL: always 0 */
	bool checks_indexes;                   /* reads through a stale index fail: stale_indexes.h */
	/* store_watch_reads(), for operations that read a whole table, as count(*) does; NULL: they run to their end.
	 */
	void (*watch_reads)(sqlite3 *db, bool (*may_read)(void *arg), void *arg);
	/* Called again and again while a statement runs. True: it gives way to others; a read that has flushed nothing
	 * ends with QUERY_OVER_BUDGET, a write with TIMEOUT. NULL: never. */
	bool (*yields)(void *arg);
	void *yields_arg;
	/* Of a connection that writes: */
	struct rowid_counters *rowids; /* borrowed; NULL: it reserves no rowids */
	bool may_be_adopted;           /* it is a trial whose pages the writer may commit: side_effects.h */
	struct receipts_bounds receipts;
	uint64_t (*next_lsn)(void *arg); /* what the open transaction's record will have, for its receipts; NULL: 0 */
	void *next_lsn_arg;
	uint64_t event_bytes_max; /* of one transaction in the change feed; 0: no limit */
};

/* Takes db: query_conn_free() closes it, and so does an error. Foreign keys are enforced, SQLite's defensive mode is
 * on, and neither clients nor the schema reach functions and modules that are not allowed. */
enum db_err query_conn_create(struct query_conn **out, sqlite3 *db, const struct query_conn_options *options,
			      struct errmsg *em);
void query_conn_free(struct query_conn *c); /* NULL is fine */
/* Whether the connection should be replaced before the next request: it works, but does not search indexes for LIKE and
 * GLOB any more (pace.h). */
bool query_conn_is_spent(const struct query_conn *c);

/* For how long a request may hold its thread. */
enum query_pace {
	QUERY_PATIENT, /* long: nothing else needs the thread */
	QUERY_BRISK,   /* shortly: one with large values or long patterns fails, and is to run elsewhere */
	QUERY_PROVEN,  /* as long as it takes: it has run elsewhere, and is known to end */
};

enum query_kind {
	QUERY_KIND_READ,        /* every statement only reads */
	QUERY_KIND_WRITE,       /* goes to the writer, in a savepoint of a shared transaction */
	QUERY_KIND_WRITE_ALONE, /* VACUUM and the like: the writer runs it outside any transaction, alone */
};

/* Decides on a reader connection where a request belongs, by preparing its statements (cached) up to the first that
 * writes. What follows that one is left to the writer to judge, for it may need what an earlier one creates.
 * QUERY_OK, or the error to answer with (SQL_ERROR, FORBIDDEN, BAD_REQUEST, …). */
enum query_code query_classify(struct query_conn *c, const struct query_request *request, enum query_kind *kind,
			       struct query_error *error);

/* The role that a request which is known to write needs at least, by its text alone: WRITE, or ADMIN for what begins
 * like DDL. For requests that cannot be prepared any more, because they were done before. */
enum auth_role query_text_role(const struct query_request *request);

/* How far a read may go. ops_max holds until a first piece is flushed. */
struct query_read_limits {
	uint64_t ops_max;             /* SQLite virtual-machine steps, about; 0: no limit */
	size_t bytes_max;             /* answer bytes without a sink; 0: no limit */
	uint64_t deadline_ms;         /* clock_mono_ms(); 0: none. Past it: TIMEOUT */
	uint64_t result_rows_max;     /* of the whole request; 0: no limit. More: TOO_LARGE */
	uint64_t result_bytes_max;    /* of the whole answer; 0: no limit. More: TOO_LARGE */
	const atomic_bool *cancelled; /* set by another thread when the client has gone; NULL: never */
};

/* Where a long answer goes piece by piece. */
struct query_sink {
	/* Takes out's content (and leaves it cleared), blocking while the client is slow. False: the client has gone.
	 */
	bool (*flush)(void *arg, struct buf *out);
	void *arg;
	size_t chunk_bytes; /* flush() is called whenever this much waits */
};

enum query_outcome {
	QUERY_ANSWERED,    /* out holds the answer, or its last piece when a sink was used */
	QUERY_FAILED,      /* nothing of the answer was flushed; *error is the answer */
	QUERY_OVER_BUDGET, /* ops_max or bytes_max was exceeded, nothing was flushed: run it again elsewhere */
	QUERY_WRITES,      /* only with ops_max: an extension's function writes, so it is a request for the writer */
	QUERY_BROKEN, /* failed after a piece was flushed: out holds the end that says so, then close the connection */
	QUERY_ABANDONED,   /* the client has gone; nothing more to say */
};

/* query_classify() for a thread that others wait for: preparing a statement may take long, however short it is.
 * QUERY_OVER_BUDGET: so it does, and query_classify_within() of another thread finds it out, by its limits' deadline or
 * not at all. */
enum query_outcome query_classify_briefly(struct query_conn *c, const struct query_request *request,
					  enum query_kind *kind, struct query_error *error);
enum query_code query_classify_within(struct query_conn *c, const struct query_request *request,
				      const struct query_read_limits *limits, enum query_kind *kind,
				      struct query_error *error);

/* The answers: objects name a repeated column "name:1", "name:2", …; ndjson is for a single statement that reads. */

/* Runs a request of kind READ in one snapshot. Without a sink the whole answer (status first) is left in out; with one,
 * pieces are flushed and status is written last. started_us is clock_mono_us() at the request's arrival, for time_ms.
 */
enum query_outcome query_read(struct query_conn *c, const struct query_request *request,
			      const struct query_read_limits *limits, const struct query_sink *sink,
			      uint64_t started_us, struct buf *out, struct query_error *error);

/* The writer's shared transaction. Begin, any number of query_write(), then commit or roll back. */
enum db_err query_batch_begin(struct query_conn *c, struct errmsg *em);
enum db_err query_batch_commit(struct query_conn *c, struct errmsg *em); /* on error it has been rolled back */
void query_batch_rollback(struct query_conn *c);

/* A savepoint inside the batch; they may nest. After an error of the second the batch is lost. */
enum query_code query_savepoint_open(struct query_conn *c, struct query_error *error);
enum query_code query_savepoint_close(struct query_conn *c, bool keeps, struct query_error *error);

/* Runs one request of kind WRITE inside the batch, in a savepoint of its own: a failure undoes this request alone and
 * is returned in *error (out untouched). On QUERY_OK out holds the answer without its trailer (answer_put_trailer()
 * ends it, once the batch is committed). Foreign keys that are deferred are checked at the end of the request. Outside
 * a batch a request is a transaction of its own, and only there requests of kind WRITE_ALONE run.
 *
 * A request whose request_id was done before, in this transaction or an earlier one, is not done again: out has the
 * first answer and "repeated". It too is to be answered only when everything the connection saw is committed.
 *
 * *batch_lost is set when SQLite rolled the whole transaction back, so that nothing of the batch has happened. *error
 * is then this request's own and final. Call query_batch_rollback(); whose fault it was tells error->code:
 *  - INTERNAL: the node's (disk full, out of memory, input/output): the other requests of the batch would meet it too,
 *    answer them with the same error.
 *  - anything else (CONSTRAINT by OR ROLLBACK or RAISE(ROLLBACK), TIMEOUT: SQLite undoes everything when it interrupts
 *    a statement that writes): this request's alone. Run the others again, without it, in a new batch. */
enum query_code query_write(struct query_conn *c, const struct query_request *request, uint64_t deadline_ms,
			    struct buf *out, struct query_error *error, bool *batch_lost);
/* Whether the last query_write() failed only because it was QUERY_BRISK. */
bool query_write_outgrew_pace(const struct query_conn *c);

/* The same for statements of the node's own, in a batch: no rule for clients holds, nothing is answered. */
enum query_code query_write_trusted(struct query_conn *c, const char *sql, struct query_error *error, bool *batch_lost);

/* Whether the snapshot that c sees has the write of request_id (NUL-terminated), and at which LSN. */
enum query_code query_find_write(struct query_conn *c, const char *request_id, bool *found, uint64_t *lsn,
				 struct query_error *error);
/* The idempotency records of writes up to *lsn may have been deleted. 0: none was. */
enum query_code query_find_forgotten(struct query_conn *c, uint64_t *lsn, struct query_error *error);

#endif
