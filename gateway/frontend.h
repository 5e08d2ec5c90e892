/*
 * frontend.h - a client's request, from its first byte to its answer.
 *
 * A request comes to an HTTP worker (receive.c, write_state.c) and is dispatched (dispatch.c): route.h decides where it
 * goes, destinations.h lists the files that take it there. Most reads are answered at once, on the worker's own
 * connection. A request that cannot be answered yet waits on no thread of its own; a failover looks like a slow answer,
 * not like an error.
 *
 * One front_worker per HTTP worker, used on that worker's thread only; other threads post their results to it.
 */
#ifndef GRIZZLY_GATEWAY_FRONTEND_H
#define GRIZZLY_GATEWAY_FRONTEND_H

#include "common/base/timings.h"
#include "common/client/remote_access.h"
#include "common/client/remote_pool.h"
#include "common/config/config.h"
#include "common/http/server.h"
#include "common/store/store.h"
#include "engine/claims/claims.h"
#include "engine/query/diagnostics/slow_log.h"
#include "gateway/role.h"
#include "replica/salvage/lost_writes.h"

struct frontend;
struct query_load;
struct front_worker;
struct sinks;

/* All pointers are borrowed. */
struct frontend_options {
	struct store *store;
	struct role_functions role;
	struct txn_gate *gate;
	struct auth *auth;
	struct lost_writes *lost_writes;
	struct remote_access *access;
	struct remote_pool *pool;
	const struct cluster_config *config;
	const char *node_id;
	const struct extensions *extensions; /* borrowed */
	struct rowid_counters *rowids;       /* borrowed; may be NULL */
	unsigned node;           /* from 1 */
	struct timings *timings; /* of the gateway's threads but the HTTP workers, who have their own */
	struct slow_log *slow_log;
	struct feed_settings *feed;
	/* Whether GET /ready succeeds, and a replica has caught up since it started. Any thread. */
	bool (*is_ready)(void *arg, char *reason, size_t size);
	void (*share_tokens)(void *arg); /* waits until the other partitions have the tokens */
	void *arg;
	struct sinks *sinks; /* with describe_sinks(), which returns the rows of SHOW SINKS on any thread */
	struct json *(*describe_sinks)(struct sinks *s, sqlite3 *db, struct errmsg *em);
};

struct frontend_counters {
	uint64_t reads_inline, reads_slow, writes, forwarded, parked;
	uint64_t streams, conflicts, kept_conns, replays, evictions;
	struct claim_counters claims;
	uint64_t group_commits, group_retries, group_unknown, group_statements;
	uint64_t rights_undecided;
	uint64_t followers, watches;
	uint64_t kept_snapshots, refused_snapshots;
	uint64_t rows_sent, rows_deleted; /* by moves between partitions */
};

enum db_err frontend_create(struct frontend **out, const struct frontend_options *options, struct errmsg *em);
/* The end, in three steps; NULL is fine in each. From now on nothing waits for a master: parked requests are
 * answered. */
void frontend_stop(struct frontend *f);
/* Ends what is under way with other clusters and the supervisor for requests that go on afterwards. Before the role
 * ends. */
void frontend_finish(struct frontend *f);
void frontend_free(struct frontend *f); /* after the HTTP server's workers have ended; NULL is fine */

/* http_options.worker_start and worker_stop call these. */
enum db_err front_worker_create(struct front_worker **out, struct frontend *f, struct http_worker *worker,
				struct errmsg *em);
void front_worker_free(struct front_worker *w);

/* Handlers of POST /query and of GET /writes/REQUEST_ID; the worker's data is its front_worker. */
void frontend_on_query(struct http_request *http);
void frontend_on_writes(void *arg, struct http_request *http);
/* POST /cancel */
void frontend_on_cancel(void *arg, struct http_request *http);

/* POST /revoke */
void frontend_on_revoke(void *arg, struct http_request *http);
/* The same for pipelines and cursors of libSQL's protocol. */
void frontend_on_hrana(void *arg, struct http_request *http);
struct http_refusal_hook frontend_hrana_refusal_hook(void);
/* The same for an upload (common/http/upload.h) of a script or a SQLite file. */
void frontend_on_load(struct http_request *http, bool must_be_file);
/* Appends the answer to such an upload, and returns its HTTP status. */
int frontend_put_load_answer(struct buf *body, const struct query_load *load, const struct query_error *error);

/* Closes the streams and cuts that have expired, and those that hold a snapshot before keep_lsn. Any thread, several
 * times a second. */
void frontend_sweep_streams(struct frontend *f, uint64_t keep_lsn);
/* The same for the downloads that hold such a snapshot. */
void frontend_disconnect_slow_clients(struct frontend *f, uint64_t keep_lsn);

/* The role changed: every worker dispatches its waiting requests again. Any thread. */
void frontend_on_role_change(struct frontend *f);
void frontend_on_lease(struct frontend *f); /* the master's lease has grown; any thread */
/* The visible LSN has moved: workers with requests that wait for one look at them. Any thread. */
void frontend_on_visible(struct frontend *f);

/* Since the workers that run were started. */
void frontend_get_counters(struct frontend *f, struct frontend_counters *out);
/* The size of the change feed, read on the worker of the request. False: the database cannot be read. */
bool frontend_get_feed_bytes(struct http_request *http, uint64_t *bytes);
/* Likewise. NULL: this is a plain cluster, or its database cannot be read. Valid until the worker's next request. */
const struct catalog *frontend_get_catalog(struct http_request *http);
struct json *frontend_read_sinks(struct http_request *http, struct errmsg *em); /* likewise; see sink_table_read() */
/* Whether this cluster was removed from its group. One that is joining does not count, because ADD PARTITION may have
 * to reach it through a load balancer. */
bool frontend_is_removed(struct http_request *http, char *reason, size_t size);

/* Adds what the workers have counted. */
void frontend_collect_timings(struct frontend *f, struct timings *sum);

/* Before this node serves as the master of that term. early_ms: by how much the election has preceded the end of the
 * last master's lease. */
void frontend_begin_term(struct frontend *f, uint64_t term, uint64_t early_ms);

#endif
