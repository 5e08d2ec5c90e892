/*
 * copy_name.h - the names that migration tools give to the new table of a rebuild. Pure.
 *
 * The rules are closed: a further name would partition somebody's scratch table. Other migrations use PARTITION BY.
 */
#ifndef GRIZZLY_ENGINE_QUERY_PARTITION_RULES_COPY_NAME_H
#define GRIZZLY_ENGINE_QUERY_PARTITION_RULES_COPY_NAME_H

#include <stdbool.h>

/* Whether `copy` is a name such as new_t or _tmp_t for the table t; with is_migration also tmp, t2 or t_backup. The two
 * names differ. Case is ignored, as in SQL. */
bool copy_name_is_typical(const char *copy, const char *table, bool is_migration);

#endif
