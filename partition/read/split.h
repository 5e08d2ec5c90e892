/*
 * split.h - the way `split`: divides a SELECT into a partial one for each partition, and a final one for the router.
 *
 * The partitions send base columns, of one row for each group, and partial aggregates. These arrive in one table whose
 * columns have the original affinities and collations. The final SELECT is the client's text over that table, so SQLite
 * applies its own rules for names and comparisons.
 *
 * This code works on tokens and reads only the schema. Its result is right if all scans follow the root, the first
 * partitioned table; the caller proves that with the probe. A SELECT with any unknown form is not split.
 */
#ifndef GRIZZLY_PARTITION_READ_SPLIT_H
#define GRIZZLY_PARTITION_READ_SPLIT_H

#include "partition/read/rooted_select.h"

/* Subqueries outside FROM and WHERE run either in the partitions or in the router's final SELECT. */
enum split_subqueries { SPLIT_SEND_SUBQUERIES, SPLIT_KEEP_SUBQUERIES };

struct split {
	struct buf partial;             /* with a NUL after it */
	size_t partial_params;          /* it takes so many of the SELECT's first parameters */
	struct buf probed;              /* the same for footprint_follows_root() */
	struct buf final;               /* for parameters_finish() */
	struct remote_schema *gathered; /* the columns of the partial SELECT */
	bool has_root;                  /* else all tables are copied, and only one partition must run it */
	bool reduces;                   /* the partitions aggregate, or apply DISTINCT or LIMIT */
};

/* The SELECT is part of a plain statement, and has numbered parameters. The final SELECT reads the table
 * `gathered_name`. False: it is not split, perhaps because memory is short. Call split_fini() in any case. */
bool split_select(struct split *out, const struct select_context *context, struct sql_lexer select,
		  const char *gathered_name, enum split_subqueries subqueries);
/* Copies all of a split but `probed`. False: memory is short. Call split_fini() in any case. */
bool split_copy(struct split *out, const struct split *from);
void split_fini(struct split *split);

#endif
