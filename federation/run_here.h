/*
 * run_here.h - a request that reads tables of other nodes in statements that run on this one (plan FEDERATED_RUN_HERE).
 *
 * gateway/slow_pool.c calls run_here() on a thread of its own for such requests, which blocks for the other nodes'
 * answers. The statements are rewritten to name virtual tables (rewrite.h) and run in passes (run_passes.h); when
 * another node's schema turns out to have changed, all begins anew, unless rows have gone to the client.
 */
#ifndef GRIZZLY_FEDERATION_RUN_HERE_H
#define GRIZZLY_FEDERATION_RUN_HERE_H

#include "engine/query/exec.h"
#include "engine/query/run.h"
#include "federation/federation.h"
#include "federation/plan/federated_request.h"
#include "federation/remote/ask.h"
#include "federation/scan/query.h"

/* As query_read() (engine/query/exec.h), for a request with references that runs here, EXPLAIN FEDERATED too. An answer
 * has "remote". Errors of other nodes are REMOTE_ERROR (FORBIDDEN: a node that may not be asked) and name
 * host:port@table. */
enum query_outcome run_here(const struct federation *f, struct query_conn *c, const struct federated_request *fr,
			    const struct query_read_limits *limits, const struct query_sink *sink, uint64_t started_us,
			    struct buf *out, struct query_error *error);

/* ---- for reads/ and partition/read/ */

#define REMOTE_BEGINNINGS_MAX 8 /* when other nodes' schemas change */

/* The virtual tables of a query, its scans and its prepared statements, which another run on the same connection can
 * use again. Zero-initialise it. */
struct remote_prepared {
	struct remote_query query;
	struct statement_cache *statements;
};

void remote_prepared_clear(struct remote_prepared *p, struct query_conn *c);

struct remote_job {
	struct remote_asker own_asker; /* of remote_job_init(); for remote_asker_fini() */
	struct remote_asker *asker;
	const struct federation *federation; /* this and what follows: borrowed */
	const struct federated_request *request;
	const struct query_read_limits *limits;
	const struct query_sink *sink; /* NULL: the answer stays in the run's buffer */
	uint64_t started_us;
	uint64_t time_us; /* as for remote_run() */
	/* Not NULL: it takes the place of `request` and remote_rewrite(), and sets q->encoding. The response then
	 * reports `lsn`. */
	enum query_code (*rewrite)(void *arg, struct remote_query *q, struct query_request *out,
				   struct query_error *error);
	void *arg;
	uint64_t lsn;
	/* Not NULL: it stays prepared after a success, and is cleared after a failure. If it is prepared already, rewrite()
	 * only brings its tables up to date, or fails with q->stale. */
	struct remote_prepared *kept;
	uint64_t rows; /* that the response has; remote_job_run() sets it */
};

void remote_job_init(struct remote_job *job, const struct federation *f, const struct federated_request *fr,
		     const struct query_read_limits *limits);
/* fresh: how each beginning's run starts. */
enum query_outcome remote_job_run(struct remote_job *job, const struct run *fresh);

/* Its parts. */
enum query_code remote_job_list_clusters(struct remote_job *job, struct query_error *error); /* for "remote" */
struct row_budget remote_job_budget(const struct remote_job *job);
enum query_code remote_find_encoding(struct remote_query *q, struct query_conn *c, struct query_error *error);
void remote_consider_restart(struct remote_query *q, const struct query_error *error); /* may set q->stale */

#endif
