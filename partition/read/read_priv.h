/* read_priv.h - the state of one read over several partitions, for read.c, read_plan.c and program.c. */
#ifndef GRIZZLY_PARTITION_READ_READ_PRIV_H
#define GRIZZLY_PARTITION_READ_READ_PRIV_H

#include "federation/scan/table.h"
#include "partition/read/read.h"
#include "partition/read/split.h"

enum way {
	WAY_CONTROL, /* a statement without a result, such as BEGIN */
	WAY_ONE,
	WAY_SPLIT,
	WAY_GENERAL,
};

struct read_statement {
	struct statement_plan *plan;
	sqlite3_stmt *stmt;  /* on the planner's connection; it never runs */
	bool has_run_before; /* on this planner, and recently */
	enum way way;
	struct query_statement numbered; /* with ?N for each parameter; owns its text */
	struct split split;              /* of WAY_SPLIT */
	char gathered[40];               /* the name of the table that has the partitions' rows */

	/* If scalar_values.h has replaced subqueries: */
	struct buf values_sql;
	struct rows_reader *values; /* is at their row */
	struct query_param *params; /* those of `numbered`, which end with the values */
};

struct reading {
	const struct group_reader *reader; /* NULL: it is only explained */
	const struct query_read_limits *limits;
	struct planner *planner;
	struct remote_group group;
	struct partition_set partitions;
	struct query_request request; /* the client's */
	struct read_statement *statements;
	size_t count, capacity;
	struct query_conn *here;
	struct program *program;              /* program.h; may be NULL */
	bool here_is_spoiled, here_has_views; /* see struct general */
	bool reads_listing;
	bool is_general;      /* a statement that reads tables is not plain */
	bool may_guess;       /* see limited_join.h */
	uint64_t rows_needed; /* not 0: the only statement is a guess, which is right if it returns so many rows */
	uint64_t lsn;         /* of the planner's connection */
};

/* read_plan.c: fills in r->statements from r->request. Call read_plan_fini() in any case. */
enum query_code read_plan(struct reading *r, struct query_error *error);
void read_plan_fini(struct reading *r);

#endif
