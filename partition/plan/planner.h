/* planner.h - the private state of a planner, for the files that implement plan.h. */
#ifndef GRIZZLY_PARTITION_PLAN_PLANNER_H
#define GRIZZLY_PARTITION_PLAN_PLANNER_H

#include "partition/plan/footprint.h"
#include "partition/plan/plan.h"
#include "partition/plan/read_cache.h"

#define KNOWN_PLANS 256

struct key_param {
	int number; /* from 1; 0: there is none */
	enum sql_affinity affinity;
};

/* A statement that one partition runs unchanged. Lexing it again would cost a good part of running it. */
struct known_plan {
	struct buf text; /* the statement, and then its target with a NUL, if it has one */
	size_t sql_len, param_count;
	struct key_param key;
	bool is_ordinary;
};

/* What the objects of a schema call. */
struct schema_callers {
	bool are_known;
	bool has_any, has_table; /* that calls a counter */
	bool has_random, has_clock, has_trigger, has_replace;
	bool has_condition; /* a view or trigger for which wide_scans_may_call() holds */
};

struct planner {
	struct query_conn *conn; /* a fork owns it, and a guest borrows it; any other planner is owned by it */
	struct catalog *catalog;
	uint64_t version;                     /* for claims: a fork keeps that of its origin */
	struct footprint footprint;           /* its probe is NULL until it is needed */
	struct partition_claim all;           /* of a fork, for its DDL */
	struct query_conn *spare;             /* an empty connection in memory that read.c keeps; may be NULL */
	struct read_cache *reads;             /* for this catalog; may be NULL */
	sqlite3_stmt *schema_version;         /* read_plan.c prepares it; may be NULL */
	uint64_t program_ms;                  /* when partition/read/program.c last made a program */
	struct known_plan known[KNOWN_PLANS]; /* by the hash of the text */
	uint64_t checked_ms;                  /* when request_plan.c last brought the planner up to date */
	struct schema_callers callers;        /* for this catalog */
	struct schema_graph *graph;           /* likewise; NULL until it is needed */
};

/* All of them are true if the lookup fails. */
const struct schema_callers *planner_get_callers(struct planner *p);

/* Returns `calls` for the plan of a statement of the planner's connection. */
unsigned planner_find_calls(struct planner *p, struct statement *s);

/* Sets p->footprint.probe if it is NULL. */
enum query_code planner_need_probe(struct planner *p, struct query_error *error);

/* plan_keys.c: sets the action, the claim and what else depends on keys, for a SELECT or a write of rows. p->footprint
 * has read the statement, and stmt is that statement prepared. */
enum query_code plan_keys(struct planner *p, struct statement_plan *plan, sqlite3_stmt *stmt,
			  const struct plan_walk *walk, struct query_error *error);

/* plan_rebuild.c: revises the plan of an INSERT … SELECT, which is next in the walk, if it is part of a rebuild. */
enum query_code plan_rebuild(struct planner *p, const struct plan_walk *walk, struct statement_plan *plan,
			     struct query_error *error);

/* Likewise for an ALTER TABLE that needs the rows, or the AUTOINCREMENT counter, that only some partitions have. */
enum query_code plan_alter(struct planner *p, const struct plan_walk *walk, struct statement_plan *plan,
			   struct query_error *error);

/* plan_locks.c. The first removes the lock clauses before the statement is prepared; false: memory is short. The second
 * completes the plan of a statement that wants locks. */
bool plan_locks_read(struct statement_plan *plan, bool wants_advisory);
enum query_code plan_locks_place(struct planner *p, struct statement_plan *plan, sqlite3_stmt *stmt,
				 struct query_error *error);

/* planner.c. Planning must have looked at no value but `key`. */
void known_plans_add(struct planner *p, const struct statement_plan *plan, struct key_param key);
/* NULL: the statement must be planned. Sets *key_hash if the plan has a key. */
const struct known_plan *known_plans_find(struct planner *p, const struct query_statement *s, uint64_t *key_hash);

#endif
