/*
 * dependents.h - the foreign keys and triggers that depend on a table's rows.
 *
 * REPLACE deletes a row and inserts another. It runs the ON DELETE actions of foreign keys, and skips the DELETE
 * triggers. An upsert does neither, but fires the UPDATE triggers in place of those AFTER INSERT.
 */
#ifndef GRIZZLY_SHELL_IMPORT_LOAD_DEPENDENTS_H
#define GRIZZLY_SHELL_IMPORT_LOAD_DEPENDENTS_H

#include "shell/transfer/remote.h"

/* The lists are for messages: "a", "b". */
struct dependents {
	bool is_view;        /* then the lists are about the tables into which its triggers insert */
	struct buf children; /* the tables that ON DELETE actions reach, also through others */
	bool has_child_rows; /* also if the server refuses to tell, or the table is its own child */
	bool has_delete_trigger;
	struct buf unupdated; /* the tables that triggers write AFTER INSERT, and none at an UPDATE */
	struct buf stamped;   /* no list: the table's columns that its triggers set to the current time */
	bool update_differs;  /* triggers may make its other columns differ between upsert and REPLACE */
};

/* dependents_fini() must follow in any case. */
enum db_err dependents_read(struct dependents *d, struct client *c, const char *table, struct errmsg *em);
void dependents_fini(struct dependents *d);
bool dependents_is_stamped(const struct dependents *d, const char *column);

#endif
