/*
 * reads_priv.h - the state that reads.c, fetch.c and attached.c share.
 */
#ifndef GRIZZLY_FEDERATION_READS_READS_PRIV_H
#define GRIZZLY_FEDERATION_READS_READS_PRIV_H

#include "common/base/container.h"
#include "federation/reads/reads.h"
#include "federation/run_here.h"

struct fetched_rows {
	struct remote_reads reads;
	atomic_uint holders; /* including the owner */
	struct remote_reads_options options;
	struct federated_request *own_request; /* with its query_request; NULL: job.request is borrowed */
	struct remote_job job;                 /* its asker lives until the owner closes the rows */
	struct remote_query query;
	struct row_budget budget;  /* of the query, before it had rows */
	int64_t schema_version;    /* of the local schema that the rewrite has relied on */
	struct random_tape random; /* gives each pass the same values, so that its keys stay the same */
	enum remote_mode mode;     /* of the attached connection */
	unsigned fetch_count;
};

static inline struct fetched_rows *fetched_rows_of(struct remote_reads *reads)
{
	return CONTAINER_OF(reads, struct fetched_rows, reads);
}

/* ---- reads.c */

void fetched_rows_clear(struct fetched_rows *f); /* The next fetch begins anew. */

/* ---- attached.c; see struct remote_reads_ops */

enum query_code attached_begin(struct remote_reads *reads, struct query_conn *c, enum remote_use use,
			       struct query_error *error);
void attached_end(struct remote_reads *reads, struct query_conn *c);
enum execution_end attached_run(struct remote_reads *reads, struct statement_run *r, size_t first_param,
				enum execution_end (*run)(struct statement_run *r));
int attached_lend(struct remote_reads *reads, sqlite3 *db);
void attached_take_back(struct remote_reads *reads, sqlite3 *db);

#endif
