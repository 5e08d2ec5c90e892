/*
 * index_changes.h - notes the rows that the writer changes while an index on their table is built.
 *
 * The old key and the rowid of every row that a statement, trigger or foreign key changes go to a temporary table of
 * the builder's connection. Changes that are rolled back later are noted, too. They do no harm: the builder makes the
 * entry of each noted row anew from the row as it is then. On the writer's thread; SQLite's "preupdate hook" reports
 * the changes.
 */
#ifndef GRIZZLY_MASTER_INDEX_INDEX_CHANGES_H
#define GRIZZLY_MASTER_INDEX_INDEX_CHANGES_H

#include <sqlite3.h>
#include <stdbool.h>

#include "engine/query/feed/capture.h"
#include "master/index/index_texts.h"

/* All zero at first. */
struct index_changes {
	const struct index_texts *texts; /* borrowed */
	struct query_conn *writer;        /* whose changes are noted; NULL: nobody's */
	sqlite3_stmt *note;
	unsigned backlog;         /* rows that have changed since the builder has reset it */
	bool failed; /* a change could not be noted: the index would be wrong */
};

/* builder: has the temporary table. An SQLite result code. */
int index_changes_follow(struct index_changes *c, const struct index_texts *texts, struct query_conn *writer,
			 sqlite3 *builder);
void index_changes_stop(struct index_changes *c); /* stopped already is fine */

#endif
