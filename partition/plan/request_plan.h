/* request_plan.h - decides whether one partition can run a whole request, and which one. */
#ifndef GRIZZLY_PARTITION_PLAN_REQUEST_PLAN_H
#define GRIZZLY_PARTITION_PLAN_REQUEST_PLAN_H

#include "partition/plan/plan.h"

struct request_plan {
	struct catalog *catalog;
	/* 0: the request needs a group_txn or a cut. The rest is complete only if this is the catalog's own partition. */
	unsigned partition;
	struct partition_claim claim;
	/* Stands in for a request that needs generated ids. Otherwise it has no statements. */
	struct query_request with_ids;
};

/*
 * These three set *out, which borrows from the request. It is NULL on a plain cluster, and after an error.
 *
 * The first two are like query_classify_briefly() and query_classify_within(). A plan for this partition may use a
 * catalog that c saw earlier, because its execution verifies the claim. Any other result uses the current catalog.
 */
enum query_outcome request_plan_briefly(struct query_conn *c, const struct query_request *request,
					struct request_plan **out, struct query_error *error);
enum query_code request_plan_within(struct query_conn *c, const struct query_request *request,
				    const struct query_read_limits *limits, struct request_plan **out,
				    struct query_error *error);
/* For a request with "as_of" or host:port@table, which cannot be prepared. The tables that it names decide. */
enum query_code request_plan_by_names(struct query_conn *c, const struct query_request *request,
				      struct request_plan **out, struct query_error *error);
void request_plan_free(struct request_plan *plan); /* NULL is fine */

#endif
