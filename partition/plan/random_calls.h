/*
 * random_calls.h - finds where a write calls random() and similar functions. Partitions must share such a value if one
 * cluster would compute it once, and must not share it otherwise.
 */
#ifndef GRIZZLY_PARTITION_PLAN_RANDOM_CALLS_H
#define GRIZZLY_PARTITION_PLAN_RANDOM_CALLS_H

#include "common/partition/catalog.h"
#include "engine/query/conn.h"

struct random_calls {
	bool in_statement;   /* outside its triggers and cascades */
	bool for_all_rows;   /* there, in a subquery that SQLite evaluates only once */
	bool in_partitioned; /* in a trigger or a cascade of a partitioned table */
};

/* It compiles the statement, so call it only if that may have such calls. */
enum query_code random_calls_find(struct query_conn *c, const struct catalog *catalog, const struct query_statement *s,
				  struct random_calls *out, struct query_error *error);

#endif
