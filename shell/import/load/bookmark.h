/*
 * bookmark.h - how far a file has been imported: a row of the table grizzly_import, written with each batch.
 *
 * Moving the bookmark fails, and its batch with it, unless it still stands where this import last saw it. So no row is
 * doubled by two imports at once, nor by the last batch of a killed import that commits late.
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

struct bookmark {
	const char *source, *target;  /* borrowed: the input's identity; the table, or "" */
	char stored_source[PATH_MAX]; /* differs when a pipe continues the unfinished import of an earlier pipe */
	struct place place;
	bool finished;
	bool has_table;
};

enum db_err bookmark_read(struct bookmark *b, struct client *c, const char *source, const char *target,
			  struct errmsg *em);
/* Moves *b, and adds the statements that do so in the database. False: memory is short. */
bool bookmark_move(struct bookmark *b, struct place to, bool finished, struct batch *out);

#endif
