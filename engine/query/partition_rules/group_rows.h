/* group_rows.h - what the check of changed rows offers beyond group.h. */
#ifndef GRIZZLY_ENGINE_QUERY_PARTITION_RULES_GROUP_ROWS_H
#define GRIZZLY_ENGINE_QUERY_PARTITION_RULES_GROUP_ROWS_H

#include "engine/query/conn.h"

/* The hash of common/partition/exact_hash.h, for the same rows as that of group_end(). 0: there are none. */
uint64_t group_exact_hash(const struct query_conn *c);

#endif
