/*
 * sequence_changes.h - carries a private run's changes of sqlite_sequence to the writer, row by row.
 *
 * All AUTOINCREMENT tables share the pages of sqlite_sequence, so an adoption leaves those pages out. This is correct
 * only if the run's SQL does not name that table, and if the schema has not changed since the run's snapshot.
 *
 * Users may store anything in the table, so rows are identified by their rowids and keep the types of their values.
 * The functions return SQLite's result codes, and need an authorizer that allows their statements.
 */
#ifndef GRIZZLY_ENGINE_QUERY_ADOPTION_SEQUENCE_CHANGES_H
#define GRIZZLY_ENGINE_QUERY_ADOPTION_SEQUENCE_CHANGES_H

#include <sqlite3.h>

#include "engine/query/functions/private_rowids.h"

struct sequence_rows {
	struct sequence_row *items; /* by rowid */
	size_t count, capacity;
};

/* All zero: the pages of sqlite_sequence are adopted like any others. */
struct sequence_changes {
	uint32_t root; /* the table's root page; 0: the snapshot has no such table */
	struct sequence_rows before, after;
	bool has_ddl;       /* the run has changed the schema */
	bool tip_has_grown; /* others have added rows; set by the check */
};

/* trial has the run's open transaction, and reader sees its snapshot. Call sequence_changes_fini() in any case. */
int sequence_changes_find(struct sequence_changes *s, sqlite3 *trial, sqlite3 *reader);
/* Finds whether the run would do the same on the writer's rows. inserts has the tables that it has inserted into. */
int sequence_changes_check(struct sequence_changes *s, const struct private_rowids *inserts, sqlite3 *writer,
			   bool *is_valid);
/* Needs a transaction, and no write since a check that has passed. */
int sequence_changes_apply(const struct sequence_changes *s, sqlite3 *writer);
void sequence_changes_fini(struct sequence_changes *s);

#endif
