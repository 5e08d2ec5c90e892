/*
 * stored_notes.h - keeps the notes of an unfinished rebuild (rebuild.h) in the table _grizzly_rebuilds.
 *
 * They commit with the copy or the RENAME, so every later master has them. The table appears with the first note.
 * As in schema_edit.h, the functions do nothing while *error is set.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_STORED_NOTES_H
#define GRIZZLY_ENGINE_QUERY_DDL_STORED_NOTES_H

#include "engine/query/ddl/rebuild.h"

#define STORED_NOTES_TABLE "_grizzly_rebuilds"

/* Stores a NOTE_COPIED or a NOTE_SET_ASIDE, and removes the notes that have expired. */
void stored_notes_add(struct query_conn *c, const struct table_note *n, struct query_error *error);
/* Appends the notes of the last 10 minutes, the oldest first. */
void stored_notes_read(struct query_conn *c, struct table_notes *out, struct query_error *error);

#endif
