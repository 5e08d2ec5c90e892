/*
 * activity.h - what a request is doing and has cost, for SHOW QUERIES, CANCEL QUERY and SHOW STATEMENTS.
 *
 * An activity is part of an HTTP request, and ends just before the response. It is listed only from its first
 * activity_enter(), so a read that is answered at once never is. A request that another node sends on a client's behalf
 * has the id of the client's request. Ids are never reused.
 *
 * A cancel only sets the flags that also stop the request of a client that has left. The cancel's result is derived
 * from the request's response, so it cannot claim to have undone a write that commits.
 *
 * The thread that has the request calls the activity_ functions. They do nothing for NULL, or outside an activity.
 */
#ifndef GRIZZLY_COMMON_API_ACTIVITY_H
#define GRIZZLY_COMMON_API_ACTIVITY_H

#include <netinet/in.h>
#include <sys/queue.h>

#include "common/api/activity_rows.h"
#include "common/api/request.h"
#include "common/api/statement_audit.h"
#include "common/api/work.h"
#include "common/auth/token_file.h"
#include "common/base/backlog.h"
#include "common/file/audit.h"

#define ACTIVITY_HEADER_SIZE (96 + TOKEN_NAME_MAX)
#define ACTIVITY_SQL_MAX     2048 /* bytes that SHOW QUERIES shows */
#define ACTIVITY_CANCELLED   "the query was cancelled by an administrator"

/* SHOW STATEMENTS omits a request with this header, if it has an admin's token. */
#define UNCOUNTED_HEADER "Grizzly-Uncounted"

enum activity_state {
	ACTIVITY_RUNNING,
	ACTIVITY_WRITING,       /* on the writer thread */
	ACTIVITY_LOCKING,       /* likewise, with the write lock */
	ACTIVITY_OTHER_CLUSTER, /* another cluster executes its write */
	ACTIVITY_COMMITTING,
	ACTIVITY_IDLE, /* an open transaction between two requests */
	ACTIVITY_WAITING,
	ACTIVITY_AWAITS_WRITER,
	ACTIVITY_AWAITS_LOCK,
	ACTIVITY_AWAITS_KEYS,
	ACTIVITY_FORWARDED, /* to the master or to another partition, which counts its statements */
};

/* Nodes exchange these numbers, and the highest one holds. */
enum cancel_result {
	CANCEL_NOT_FOUND,
	CANCEL_ENDED, /* only another node knows how */
	CANCEL_PENDING,
	CANCEL_UNDONE,
	CANCEL_IN_DOUBT,
	CANCEL_OTHER_CLUSTER,
	CANCEL_COMMITTING,
	CANCEL_FINISHED,
};

struct statement_cost {
	uint64_t position; /* in the request; without `sql`, the statement's index */
	const char *sql;   /* of a stream's statement; borrowed until the activity ends */
	size_t sql_len;
	uint64_t rows, us;
	struct sql_work work;
	enum query_code code;
	uint64_t changed_form; /* of a conflict: the earlier statement whose result has changed; 0: unknown */
};

struct activity {
	struct activity_shard *shard; /* NULL: it has not begun, or has ended */
	uint64_t id, started_us;
	uint64_t leaves_ms; /* clock_mono_ms() when its client will probably stop waiting; 0: it will not */
	unsigned depth;     /* how often it was passed on */
	bool is_step;       /* of a statement over several partitions */
	uint64_t form;      /* the hash of that statement's form, which gets the work of the steps; 0: unknown */
	char token[TOKEN_NAME_MAX + 1];
	char client_addr[INET6_ADDRSTRLEN]; /* "": unknown */
	const char *request_id;
	struct statement_audit *audit;            /* NULL: logging.audit was empty when it began */
	char client[AUDIT_BY_MAX];                /* for that; unlike `token`, no client can choose it */
	const struct query_statement *statements; /* see activity_set_sql() */
	size_t statement_count;
	bool is_stream;          /* only the statements with a cost are counted */
	bool is_uncounted;       /* it repeats the request_id of a committed write, or has UNCOUNTED_HEADER */
	bool is_tentative;       /* if a statement fails, the sender runs the statements again in smaller requests */
	bool may_have_committed; /* an earlier try or statement */
	bool is_continuation;    /* it has locks, or an earlier part has run, so overload does not refuse it */
	struct sql_work step_work;
	uint64_t quoted_strings; /* the most that a group's planner has found in one of its statements */
	uint64_t ended_us;       /* saves reading the clock at the end; may be 0 */

	/* Any thread. */
	atomic_bool cancelled, *gone;
	atomic_bool awaits_client; /* which has not read the earlier rows */
	_Atomic enum activity_state state;
	_Atomic uint64_t transaction; /* the id of the request that has opened it; 0: none has */
	_Atomic uint64_t attempt;     /* the txn_id.random under which it locks keys in a group */
	_Atomic uint64_t awaited;     /* of ACTIVITY_AWAITS_KEYS: the holder's attempt or activity_id() */

	/* Private. */
	LIST_ENTRY(activity) listed;
	bool is_listed;
	uint64_t timer_us;
	struct statement_cost first, *more;
	size_t cost_count, more_capacity;
};

/* ---- a node's activities, in a shard for each HTTP worker. Any thread. */

struct activities *activities_create(unsigned shard_count); /* NULL: memory is short */
void activities_free(struct activities *all);               /* NULL is fine */
struct activity_shard *activities_next_shard(struct activities *all);
/* These append the rows of activity_rows.h. place is that of this node. */
void activities_put_queries(struct activities *all, struct node_place place, struct buf *out);
void activity_put_query(const struct activity *a, struct node_place place, struct buf *out);
void activities_put_statements(struct activities *all, struct buf *out);
void activities_reset_statements(struct activities *all);
/* Stops the request or transaction with this id. Call it again while it returns CANCEL_PENDING. Steps should be
 * stopped a little later than their router, which would otherwise report their failure instead of the cancel. */
enum cancel_result activities_cancel(struct activities *all, uint64_t id, bool is_first_call, bool stops_steps);

/* ---- one activity */

/* On the shard's worker. header: from activity_put_header(), or NULL; is_trusted: a node or an admin has sent it. */
void activity_begin(struct activity *a, struct activity_shard *shard, const char *header, bool is_trusted);
/* Returns out, or NULL if there is no activity. */
const char *activity_put_header(struct activity *a, bool for_step, char out[ACTIVITY_HEADER_SIZE]);
void activity_enter(struct activity *a, enum activity_state state);
void activity_set_awaits_client(struct activity *a, bool awaits);
/* Replaces the borrowed statements, and forgets their costs. */
void activity_set_sql(struct activity *a, const struct query_statement *statements, size_t count);
/* Several statements begin to run. Without this call they are not timed separately. */
void activity_start_timer(struct activity *a);
/* A statement has ended. This replaces the costs from its position on, so a retry is counted once. */
void activity_note(struct activity *a, struct statement_cost cost);
/* Returns the error for the client: CANCELLED, if the request was cancelled and has certainly not been committed. */
const struct query_error *activity_error(const struct activity *a, const struct query_error *error);
void activity_end(struct activity *a, const struct query_error *error); /* NULL: it has succeeded */

/* For backlog_admits(). The node's own work is never refused, and nor is the rest of a request that may have committed. */
static inline struct response_due activity_due(const struct activity *a, uint64_t deadline_ms)
{
	if (a == NULL || a->may_have_committed || a->is_continuation)
		return (struct response_due){0};
	return (struct response_due){deadline_ms, a->leaves_ms};
}

/* The value of PATIENCE_HEADER; 0: none. */
static inline uint64_t activity_patience_ms(const struct activity *a, uint64_t now_ms)
{
	const uint64_t leaves_ms = activity_due(a, 0).leaves_ms;

	return leaves_ms > now_ms ? leaves_ms - now_ms : 0;
}

/* The id under which SHOW QUERIES lists the request, or its transaction. */
static inline uint64_t activity_id(const struct activity *a)
{
	if (a == NULL)
		return 0;
	return a->transaction != 0 ? a->transaction : a->id;
}

static inline bool activity_is_cancelled(const struct activity *a)
{
	return a != NULL && a->cancelled;
}

#endif
