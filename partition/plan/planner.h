/* planner.h - the private state of a planner, for the files that implement plan.h. */
#ifndef GRIZZLY_PARTITION_PLAN_PLANNER_H
#define GRIZZLY_PARTITION_PLAN_PLANNER_H

#include "common/partition/locks.h"
#include "partition/plan/footprint.h"
#include "partition/plan/plan.h"

#define KEYED_TEXTS 64

/* A text of one statement that runs unchanged at the owner of one of its parameters. request_plan.c remembers these,
 * because lexing a read by key again would cost a good part of running it. */
struct keyed_text {
	struct buf sql;
	size_t param_count;
	struct key_param key;
};

struct planner {
	struct query_conn *conn; /* a fork owns it; any other planner is owned by it */
	struct catalog *catalog;
	uint64_t version;                     /* for claims: a fork keeps that of its origin */
	struct footprint footprint;           /* its probe is NULL until it is needed */
	struct partition_claim all;           /* of a fork, for its DDL */
	struct query_conn *spare;             /* an empty connection in memory that read.c keeps; may be NULL */
	struct locks locks;                   /* on conn, for cut.c */
	struct keyed_text keyed[KEYED_TEXTS]; /* by the hash of the text */
	uint64_t checked_ms;                  /* when request_plan.c last brought the planner up to date */
};

/* Sets p->footprint.probe if it is NULL. */
enum query_code planner_need_probe(struct planner *p, struct query_error *error);

/* plan_keys.c: sets the action, the claim and what else depends on keys, for a SELECT or a write of rows. p->footprint
 * has read the statement, and stmt is that statement prepared. */
enum query_code plan_keys(struct planner *p, struct statement_plan *plan, sqlite3_stmt *stmt, const char *request_id,
			  struct query_error *error);

#endif
