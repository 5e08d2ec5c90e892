/*
 * table_notes.h - what the statements of the open transaction have done to tables, as far as foreign keys need it.
 *
 * rebuild_drop.h writes the notes, and a rollback to a savepoint truncates them. On the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_TABLE_NOTES_H
#define GRIZZLY_ENGINE_QUERY_DDL_TABLE_NOTES_H

#include "common/api/answer.h"

enum note_kind {
	NOTE_CREATED,  /* with a foreign key; only the first such table is noted */
	NOTE_RENAMED,  /* from `former_name` */
	NOTE_DROPPED,  /* while children referred to it */
	NOTE_REFILLED, /* after that, while children lacked their rows; its own foreign keys are unchecked */
	NOTE_SETTLED,  /* later writes need no notes; see `orphans` */
};

struct table_note {
	enum note_kind kind;
	char *table;
	char *former_name; /* of NOTE_DROPPED only if children have followed that RENAME; else NULL */
	int64_t position;  /* of NOTE_RENAMED if children have followed it: the table's rowid in sqlite_schema */
	char *mismatched;  /* of NOTE_DROPPED: see children_list_mismatched() */

	/* Of NOTE_DROPPED, those of the other children before the DROP. Of NOTE_SETTLED, how many rows of the database
	 * may lack other parents at the end; -1: they need not be counted. */
	int64_t orphans;
};

struct table_notes {
	struct table_note *items;
	size_t count, capacity;
};

void table_notes_fini(struct table_notes *notes);
void table_notes_truncate(struct table_notes *notes, size_t count); /* keeps the first ones */

/* The result is valid until the next note. NULL: *error is set, or was already. former_name may be NULL. */
struct table_note *table_notes_add(struct table_notes *notes, enum note_kind kind, const char *table,
				   const char *former_name, struct query_error *error);
/* The last such note from index `from` on, or NULL. If table is NULL, any table matches. */
const struct table_note *table_notes_find(const struct table_notes *notes, size_t from, enum note_kind kind,
					  const char *table);

#endif
