/*
 * table_refs.h - tells the remote tables of SQL from the local ones.
 *
 * host:port@table is always remote. The quoted name "host:port@table" is remote unless a local table, view or common
 * table expression (CTE) has that name. In doubt it is local, so that SQLite reports "no such table". Pure.
 */
#ifndef GRIZZLY_COMMON_SQL_TABLE_REFS_H
#define GRIZZLY_COMMON_SQL_TABLE_REFS_H

#include "common/sql/table_walk.h"

#define LOCAL_NAMES_DECLARED_MAX 64 /* beyond it, all quoted names are local */

/* The local objects whose names look like remote tables. Set the first two fields, and zero the rest. */
struct local_names {
	bool (*exists)(void *arg, const struct sql_token *name); /* in the database */
	void *arg;

	struct sql_token last_name; /* that exists() was called for */
	bool last_exists;
	size_t declared_count;
	struct declared_name {
		struct sql_token name;
		struct sql_lexer scope; /* of a CTE; empty for a table or view */
	} declared[LOCAL_NAMES_DECLARED_MAX];
};

/* Adds the names that the text itself gives to tables, views and CTEs. It borrows the text. */
void local_names_declare(struct local_names *names, const char *sql, const char *end);
/* Whether the walk is at the quoted name of a remote table. */
bool local_names_lack(struct local_names *names, const struct table_walk *w);

/* Whether the walk is at a table-valued function that reads only its arguments, and so works on any cluster. */
bool table_walk_is_at_pure_function(const struct table_walk *w);

struct table_refs {
	bool has_remote, writes_remote;
	bool has_local, writes_local;
	bool optimizes; /* it calls optimize(), by which a SELECT changes an FTS3 or FTS4 table */
};

/* Looks at one statement. Quoted names are local in DDL, except in CREATE TABLE … AS. */
struct table_refs sql_find_refs(struct local_names *names, const char *sql, const char *end);

/* Whether a table of the text has a quoted name that may be remote. */
bool sql_has_quoted_ref(const char *sql, const char *end);

#endif
