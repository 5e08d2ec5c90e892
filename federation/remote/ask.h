/*
 * ask.h - one request of several reads to another node or to some partitions, and the rows that they answer with.
 *
 * The lowest step of a federated query: schema_cache.c asks for schemas with it, table.c for rows. A remote_asker is
 * what all requests of one query share: where they go through, how long, on whose behalf, and the tally of what each
 * node was asked. On the query's thread, which blocks for the answers; several requests may be under way meanwhile. A
 * read whose connection breaks before a first row came is asked again a few times.
 *
 * The rows of another cluster come from one snapshot (snapshot_use.h). If that is lost, or a response breaks off, the
 * request fails and sets must_restart. An asker may move between threads while no request is under way.
 *
 * Every failure is a query error whose message begins with "host:port@table: ": REMOTE_ERROR for all that is wrong with
 * the other node, FORBIDDEN for an address that may not be asked, TIMEOUT when the client has gone, INTERNAL for
 * memory. For a partition it begins with "partition N: ". But a partition's SQL_ERROR, TOO_LARGE and CONFLICT are
 * passed on unchanged.
 */
#ifndef GRIZZLY_FEDERATION_REMOTE_ASK_H
#define GRIZZLY_FEDERATION_REMOTE_ASK_H

#include <pthread.h>
#include <sys/queue.h>

#include "common/api/request.h"
#include "common/client/remote_access.h"
#include "common/client/remote_pool.h"
#include "common/partition/catalog.h"
#include "engine/rows/row_store.h"
#include "engine/rows/rows_reader.h"
#include "federation/plan/federated_text.h"
#include "federation/remote/snapshot_use.h"
#include "federation/remote/waiter.h"

/* What one node was asked in the course of a query. */
struct remote_tally {
	STAILQ_ENTRY(remote_tally) link;
	uint64_t requests, rows, bytes,
	    us; /* us: from the first request's start to the last one's end, pauses left out */
	uint64_t under_way, since_us;
	unsigned partition; /* 0: the node is not asked as a partition */
	bool is_own;        /* this node's partition, which "remote" omits */
	char address[FEDERATED_ADDRESS_MAX];
	/* The rest is for another cluster. */
	struct snapshot_use snapshot;
	bool is_stale;   /* the consistency of its requests */
	unsigned breaks; /* responses that broke off */
};

/* Appends one element of "remote". */
void remote_tally_put(const struct remote_tally *t, const char *address, struct buf *out);

/* The words of a failure, which a request that is sent whole shares. */
const char *remote_failure_text(enum db_err err); /* for the error of a fetch */
const char *remote_token_text(bool has_token);    /* for UNAUTHORIZED */
const char *remote_without_address(const char *why, const char *address);

struct remote_ask;

struct remote_asker {
	struct remote_pool *pool;
	struct remote_access *access;        /* both borrowed */
	const struct query_request *request; /* the client's: its consistency; borrowed */
	uint64_t deadline_ms;                /* clock_mono_ms() */
	const atomic_bool *cancelled;        /* NULL: never */
	unsigned hops;                       /* nodes that have passed the client's request on, before this one */
	STAILQ_HEAD(, remote_tally) tallies; /* in the order of first mention */
	TAILQ_HEAD(, remote_ask) under_way;
	pthread_mutex_t mutex; /* guards woken */
	pthread_cond_t changed;
	bool woken; /* something came for one of the requests */
	/* The caller sets these two only if it asks other clusters. */
	struct remote_releases *releases;
	struct remote_waiter waiter;
	uint64_t waited_us;
	size_t row_memory;    /* that the statement's budget had left before the first request for rows */
	uint64_t snapshot_id; /* for all addresses, so that two names of a cluster share a snapshot; 0: none yet */
	bool must_restart;    /* a request has failed, but the statement may succeed after remote_asker_restart() */
};

/* The rest of *a is set by the caller. */
void remote_asker_init(struct remote_asker *a);
/* Frees the tallies and releases the snapshots, without blocking. No request is under way any more. Any thread. */
void remote_asker_fini(struct remote_asker *a);
/* Releases the snapshots likewise, when the statement has dropped all its remote rows to begin again. Returns and
 * clears must_restart. The asker limits such restarts itself, so the caller does not count them. */
bool remote_asker_restart(struct remote_asker *a);
/* Whether another request for rows would need a restart, because no snapshot was kept for the first. */
bool remote_asker_expects_no_more(const struct remote_asker *a);
/* Appends ,"remote":[…]. */
void remote_asker_put(const struct remote_asker *a, struct buf *out);
/* Makes room for the address, so that it is listed in this place. False: no memory. */
bool remote_asker_mention(struct remote_asker *a, const char *address);

/* Counts a step that another partition has answered. "remote" omits it if memory is short. */
void remote_asker_count_step(struct remote_asker *a, const struct catalog *catalog, unsigned partition, uint64_t us);

/* While the thread waits for one request's answer, take() reads the rows that have come for its other requests.
 * Otherwise the other node's threads may all be busy sending those, and none is left for the answer that is waited for.
 * take() returns 1 when it read rows, 0 when none had come, -1 when it failed; its owner then has the reason. */
struct remote_taker {
	int (*take)(void *arg); /* NULL: nobody; no other request is waited for meanwhile */
	void *arg;
};

/* Appends a statement's JSON, {"sql":…}, with a comma before it when out has content. */
void remote_put_statement(struct buf *out, const struct query_statement *s);
void remote_put_sql(struct buf *out, const char *format, ...); /* the format is that of sqlite3_mprintf() */
struct remote_rows_use {
	struct remote_taker taker;
	bool is_single; /* the statement will probably need no other request for rows */
	const struct row_budget *budget;
};

/* Sends statements, the content of a JSON array [{"sql":…},…] without its brackets. Errors begin with name.
 * QUERY_OK: *out is the caller's; nothing has come yet. `use` is all zero, except from remote_ask_rows(). */
enum query_code remote_ask_start(struct remote_ask **out, struct remote_asker *a, const char *address, const char *name,
				 const struct buf *statements, struct remote_rows_use use, struct query_error *error);
/* The same for rows that the statement uses, which must come from its snapshot of that cluster. */
enum query_code remote_ask_rows(struct remote_ask **out, struct remote_asker *a, const char *address, const char *name,
				const struct buf *statements, struct remote_rows_use use, struct query_error *error);

/* How the partitions of a group are asked. */
struct remote_group {
	const struct catalog *catalog; /* borrowed */
	/* Appends the encoded step (step.h) that precedes the /query body in a POST /partition to that partition. */
	void (*put_step)(void *arg, unsigned partition, struct buf *out);
	void *arg;
	/* Runs a /query body in this node's own partition, and appends the response in typed rows. False: a message must do
	 * that. It may be NULL. */
	bool (*read_here)(void *arg, const struct buf *body, struct buf *out);
};

/* The same for one or more partitions, which all get the statements at once. group is copied. Their events come in
 * the order of the partitions (large results interleave after 20 s), and REMOTE_DONE follows the last.
 * If one fails, all do. */
enum query_code remote_ask_partitions(struct remote_ask **out, struct remote_asker *a, const struct remote_group *group,
				      struct partition_set partitions, const struct buf *statements,
				      struct remote_taker taker, struct query_error *error);
/* Gives up what has not come. NULL is fine. */
void remote_ask_free(struct remote_ask *ask);

enum remote_event {
	REMOTE_RESULT, /* of the next statement: remote_ask_reader() knows its columns */
	REMOTE_ROW,    /* of that result */
	REMOTE_DONE,   /* all has come, and is good */
	REMOTE_BUSY,   /* nothing yet, and it was not to be waited for */
	REMOTE_FAILED, /* *error says why; *refused, if given, what the other node itself said (unchanged: nothing) */
};

/* The next; wait: blocks for it. */
enum remote_event remote_ask_next(struct remote_ask *ask, bool wait, struct query_error *error,
				  enum query_code *refused);
/* The row that came last is one of the data: the tally has it. */
void remote_ask_count_row(struct remote_ask *ask);
/* For columns and values. NULL before the first event. */
const struct rows_reader *remote_ask_reader(const struct remote_ask *ask);
/* The partition that the last event came from. */
unsigned remote_ask_partition(const struct remote_ask *ask);
uint32_t remote_ask_entry_id(const struct remote_ask *ask); /* see struct remote_route */

#endif
