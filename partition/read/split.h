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

#include "partition/read/select_form.h"
#include "partition/read/table_schema.h"

struct split {
	struct buf partial, final;           /* each with a NUL after it */
	size_t partial_params, final_params; /* each takes so many of the SELECT's first parameters */
	struct remote_schema *gathered;      /* the columns of the partial SELECT */
	struct select_table root;            /* in the text of the SELECT */
	const struct catalog_table *root_table;
	struct remote_schema *tables[SELECT_TABLES_MAX];
};

/* stmt is the SELECT at sql, prepared on a connection whose authorizer allows PRAGMAs. The final SELECT reads the table
 * `gathered_name`. False: it is not split, perhaps because memory is short. Call split_fini() in any case. */
bool split_select(struct split *out, const char *sql, size_t len, sqlite3_stmt *stmt, const struct catalog *catalog,
		  const char *gathered_name);
void split_fini(struct split *split);

#endif
