/*
 * child_tables.h - queries and changes the tables whose foreign keys refer to a parent table.
 *
 * The parent belongs to the main schema, unless a function takes another.
 * As in schema_edit.h, each function does nothing while *error is set, and returns texts for sqlite3_free().
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_CHILD_TABLES_H
#define GRIZZLY_ENGINE_QUERY_DDL_CHILD_TABLES_H

#include "engine/query/ddl/schema_edit.h"

#define CHILD_IS_OTHER "child <> parent COLLATE NOCASE"
#define IS_ACTION      " NOT IN ('NO ACTION', 'RESTRICT')" /* follows on_delete or on_update */

/* `which` is an SQL condition on the columns `child` and `parent`, and on those of pragma_foreign_key_list. It must hold
 * for all columns of a foreign key. */
bool children_exist(struct query_conn *c, const char *parent, const char *which, struct query_error *error);
/* The name of such a child that has a row whose foreign key is not NULL, or NULL. schema is "main" or "temp". */
char *children_find_filled(struct query_conn *c, const char *schema, const char *parent, const char *which,
			   struct query_error *error);

/* The children that SQLite cannot check because of a "foreign key mismatch", as a list of literals. */
char *children_list_mismatched(struct query_conn *c, const char *parent, struct query_error *error);
/* Counts the rows that lack their row in parent, except in the children of such a list. If there are some and `child`
 * is not NULL, it gets one's table. */
int64_t children_count_orphans(struct query_conn *c, const char *parent, const char *skipped, char **child,
			       struct query_error *error);
/* Counts the violations in all tables that SQLite can check, except those of the parents in such a list. */
int64_t database_count_orphans(struct query_conn *c, const char *skipped, struct query_error *error);

/* Makes the children of the missing table `from` refer to the table `to`. */
void children_redirect(struct query_conn *c, const char *from, const char *to, struct query_error *error);

#endif
