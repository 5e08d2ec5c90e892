/*
 * rebuild.h - recognises table rebuilds, in which a tool copies a table's rows into a new table, drops the old table,
 * and gives its name to a new one. rebuild_drop.h keeps such a DROP from changing other tables.
 *
 * The statements of a transaction leave notes. For tools that commit each statement, stored_notes.h keeps the copies and
 * renames. Their tables may have changed since, so they are compared with the database.
 *
 * As in schema_edit.h, the functions do nothing while *error is set. On the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_REBUILD_H
#define GRIZZLY_ENGINE_QUERY_DDL_REBUILD_H

#include "common/sql/outline.h"
#include "engine/query/ddl/schema_edit.h"

enum note_kind {
	NOTE_CREATED,
	NOTE_READ,      /* for the new table `other`, which is no copy of it */
	NOTE_COPIED,    /* into the new table `other` */
	NOTE_RENAMED,   /* from `other` */
	NOTE_SET_ASIDE, /* likewise, and its children have followed it */
	NOTE_DROPPED,   /* with foreign key actions; they have changed the child `other`, unless that is "" */
	NOTE_POSTPONED, /* dropped without them in a rebuild; `other` is "" or a child in other partitions */
	NOTE_REFILLED,  /* after that, while children lacked their rows; its own foreign keys are unchecked */
	NOTE_SETTLED,   /* later writes need no notes; see `orphans` */
};

/* The result of rebuild_recognise(). */
struct rebuild {
	char *copy;        /* the table that has the rows; NULL: this is no rebuild */
	char *former_name; /* if the table was set aside; else NULL */
	bool is_split;     /* an earlier transaction has made the copy */
};

struct table_note {
	enum note_kind kind;
	char *table, *other;
	bool is_lasting;  /* a later transaction may need the note */
	int64_t position; /* of NOTE_SET_ASIDE: see table_position() */

	/* Of NOTE_POSTPONED. */
	struct rebuild rebuild;
	char *keys;       /* of children_save_keys() */
	char *mismatched; /* of children_list_mismatched() */

	/* Of NOTE_POSTPONED, those of the other children before the DROP. Of NOTE_SETTLED, how many rows of the database
	 * may lack other parents at the end; -1: they need not be counted. */
	int64_t orphans;
};

struct table_notes {
	struct table_note *items;
	size_t count, capacity;
};

/* A part of each connection. */
struct rebuilds {
	struct table_notes notes; /* of the open transaction */
	bool ignores_stored;      /* only `notes` count */
	const char *stand_in;     /* the change feed ignores the rows of this table: children_run_actions() */
};

void table_notes_fini(struct table_notes *notes);
void table_notes_truncate(struct table_notes *notes, size_t count); /* keeps the first ones */

/* The result is valid until the next note. NULL: an error. */
struct table_note *table_notes_add(struct table_notes *notes, enum note_kind kind, const char *table, const char *other,
				   struct query_error *error);
/* The same for the open transaction. */
struct table_note *rebuild_note(struct query_conn *c, enum note_kind kind, const char *table, const char *other,
				struct query_error *error);
/* The last such note from index `from` on, or NULL. */
const struct table_note *table_notes_find(const struct table_notes *notes, size_t from, enum note_kind kind,
					  const char *table);

/* Notes a CREATE TABLE, INSERT … SELECT or RENAME of `table` that is about to run. */
void rebuild_watch(struct query_conn *c, const struct sql_outline *head, const char *table, const char *sql,
		   struct query_error *error);

/* Decides whether a DROP of this table of the main schema would be part of a rebuild. */
struct rebuild rebuild_recognise(struct query_conn *c, const char *table, struct query_error *error);
void rebuild_fini(struct rebuild *r);

#endif
