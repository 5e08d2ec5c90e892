/* planner.h - the inside of a planner, for the files that implement plan.h. */
#ifndef GRIZZLY_FEDERATION_PARTITION_PLANNER_H
#define GRIZZLY_FEDERATION_PARTITION_PLANNER_H

#include "federation/partition/footprint.h"
#include "federation/partition/plan.h"

struct planner {
	struct query_conn *conn; /* a fork owns it; any other planner is owned by it */
	struct catalog *catalog;
	uint64_t version;           /* for claims: a fork keeps that of its origin */
	struct footprint footprint; /* its probe is NULL until it is needed */
	struct partition_claim all; /* of a fork, for its DDL */
	struct query_conn *spare;   /* an empty connection in memory that read.c keeps; may be NULL */
};

/* Sets p->footprint.probe if it is NULL. */
enum query_code planner_need_probe(struct planner *p, struct query_error *error);

/* plan_keys.c: sets the action, the claim and what else depends on keys, for a SELECT or a write of rows. p->footprint
 * has read the statement, and stmt is that statement prepared. */
enum query_code plan_keys(struct planner *p, struct statement_plan *plan, sqlite3_stmt *stmt, const char *request_id,
			  struct query_error *error);

#endif
