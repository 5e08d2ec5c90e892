/*
 * table_size.h - estimates the number of a table's rows, by which SQLite orders the joins of the way `general`.
 *
 * The rows in one partition stand for those in each of the others. Sizes decide the order of a join's rows, so for a
 * page all routers use those of the same partition. An estimate is kept until that partition changes. That of a large
 * table is kept for at least a second, because it is expensive, and changes little in that time.
 */
#ifndef GRIZZLY_PARTITION_READ_TABLE_SIZE_H
#define GRIZZLY_PARTITION_READ_TABLE_SIZE_H

#include "partition/read/general.h"

/* Sets the size in the table's schema, unless the partition has none of its rows. */
enum query_code table_size_estimate(struct general *g, struct remote_table *table);

#endif
