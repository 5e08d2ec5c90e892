/*
 * bookmark.h - how far a file has been imported: a row of the table grizzly_import, written with each batch.
 *
 * Moving the bookmark fails, and its batch with it, unless it still stands where this import last saw it. So no row is
 * doubled by two imports at once, nor by the last batch of a killed import that commits late.
 *
 * A table that has rows again does not show that a file's rows have gone. So an import that finds a table empty or
 * absent leaves a tombstone for each other file that may have filled it. A tombstone is a further row. It holds the
 * bookmark's place, and counts only while the bookmark stays there. No row is ever deleted, because an import needs no
 * right to do so.
 */
#ifndef GRIZZLY_SHELL_IMPORT_LOAD_BOOKMARK_H
#define GRIZZLY_SHELL_IMPORT_LOAD_BOOKMARK_H

#include <limits.h>

#include "common/sql/copy_steps.h"
#include "shell/import/load/batch.h"
#include "shell/transfer/remote.h"

#define BOOKMARK_CREATE                                                                                                \
	"CREATE TABLE IF NOT EXISTS " BOOKMARK_TABLE "(source TEXT, target TEXT COLLATE NOCASE, "                      \
	"place INTEGER NOT NULL, checksum INTEGER, finished INTEGER, PRIMARY KEY (source, target)) WITHOUT ROWID"

struct place {
	uint64_t count;    /* of rows and statements from the file's beginning */
	uint64_t checksum; /* of them, as they are sent */
};

/* What has happened to a table since a bookmark last moved. The numbers are stored. */
enum table_fate { TABLE_KEPT = 0, TABLE_EMPTIED = 1, TABLE_DROPPED = 2 };

/* The numbers are stored in the column finished. */
enum import_state {
	IMPORT_UNFINISHED = 0,
	IMPORT_FINISHED = 1,
	IMPORT_UNCONFIRMED = 2, /* A pipe's last batch is committed, but its import may not have learned that. */
};

struct bookmark {
	const char *source, *target;  /* borrowed: the input's identity; the table, or "" */
	char stored_source[PATH_MAX]; /* differs when a pipe continues the unfinished import of an earlier pipe */
	struct place place;
	enum import_state state;
	bool has_table;
	bool has_tombstones;
};

enum db_err bookmark_read(struct bookmark *b, struct client *c, const char *source, const char *target,
			  struct errmsg *em);
/* Moves *b, and adds the statements that do so in the database. False: memory is short. */
bool bookmark_move(struct bookmark *b, struct place to, enum import_state state, struct batch *out);

/* What the tombstone for this bookmark and table says. */
enum table_fate bookmark_read_fate(const struct bookmark *b, struct client *c, const char *table, struct errmsg *em);
/* If the table is empty or absent, leaves tombstones for the other files. A role that may not read it leaves none. */
enum db_err bookmark_bury_others(const struct bookmark *b, struct client *c, const char *table, struct errmsg *em);

#endif
