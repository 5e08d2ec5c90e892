/*
 * stand_ins.h - the parts of a probe: a connection in memory that has a virtual table in place of each table of a source
 * connection, and so learns from SQLite how a statement reads them. A group's planner and the claims each have one.
 *
 * Each stand-in is an eponymous virtual table: a module of the table's own name. So it needs no CREATE statement, and is
 * declared only when a statement first names it. The source must allow PRAGMAs. All return an SQLite result code.
 */
#ifndef GRIZZLY_ENGINE_PROBE_STAND_INS_H
#define GRIZZLY_ENGINE_PROBE_STAND_INS_H

#include "common/sql/affinity.h"
#include "common/sql/table.h"

struct stand_in_options {
	const char *schema; /* NULL for a table-valued function */
	int key_cid;        /* this column gets key_affinity; -1: none does */
	enum sql_affinity key_affinity;
	bool keeps_not_null; /* which lets SQLite find a min() by ORDER BY */
};

/* For xConnect. A table without a rowid gets a hidden key as its last column. */
int stand_in_declare(sqlite3 *db, sqlite3 *source, const struct sql_table *t, struct stand_in_options options);
int stand_in_disconnect(sqlite3_vtab *table); /* for xDisconnect: the module owns the table */

int stand_ins_add_view(sqlite3 *db, const char *sql, bool is_temporary);
/* Adds the names of the source's functions and collations that db lacks. Calling such a function is an error.
 * A collation cannot fail, so it counts its calls in *guesses. That may be NULL if db executes nothing. */
int stand_ins_add_functions(sqlite3 *db, sqlite3 *source, uint64_t *guesses);
/* Likewise for the extensions' functions of which db has Grizzly's version, such as like() and regexp(). */
int stand_ins_replace_functions(sqlite3 *db, sqlite3 *source, bool (*is_replaced)(const void *arg, const char *name),
				const void *arg);
int stand_ins_add_collation(sqlite3 *db, const char *name, uint64_t *guesses);

#endif
