/*
 * child_tables.h - queries and changes the tables whose foreign keys refer to a parent table of the main schema.
 *
 * As in schema_edit.h, each function does nothing while *error is set, and returns texts for sqlite3_free().
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_CHILD_TABLES_H
#define GRIZZLY_ENGINE_QUERY_DDL_CHILD_TABLES_H

#include "common/sql/outline.h"
#include "engine/query/ddl/schema_edit.h"

#define CHILD_IS_OTHER "child <> parent COLLATE NOCASE"
#define IS_ACTION      " NOT IN ('NO ACTION', 'RESTRICT')" /* follows on_delete or on_update */

/* The name of a child, or NULL. `which` is an SQL condition on the columns `child` and `parent`, and on those of
 * pragma_foreign_key_list. It must hold for all columns of a foreign key. */
char *children_find(struct query_conn *c, const char *parent, const char *which, struct query_error *error);
/* The same for a child that has a row whose foreign key is not NULL. */
char *children_find_filled(struct query_conn *c, const char *parent, const char *which, struct query_error *error);
bool children_exist(struct query_conn *c, const char *parent, const char *which, struct query_error *error);

/* Whether a SET in the statement may change a key of parent that children refer to. */
bool children_key_may_change(struct query_conn *c, const char *parent, struct sql_lexer statement,
			     struct query_error *error);

/* A statement that reads a parent table gives its target a summary, the rows, or the rows with their keys. */
enum copied {
	COPIED_SUMMARY,
	COPIED_ROWS, /* The target lacks the keys, but a copy back may generate them again. */
	COPIED_KEYS, /* The children could refer to the target instead. */
};

enum copied children_classify_copy(struct query_conn *c, const char *parent, const char *target,
				   struct sql_lexer statement, struct query_error *error);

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

/* Saves the keys of parent in a temporary table with this number, and returns their definition. */
char *children_save_keys(struct query_conn *c, const char *parent, size_t number, struct query_error *error);
/* Runs the foreign key actions of a parent that was dropped without them, by dropping a stand-in with its keys. */
void children_run_actions(struct query_conn *c, const char *parent, size_t number, const char *definition,
			  struct query_error *error);
void children_drop_keys(struct query_conn *c, size_t number, struct query_error *error);

#endif
