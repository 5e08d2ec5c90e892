/*
 * index_texts.h - which indexes can be built beside writes, and the SQL that does it.
 *
 * These are indexes of plain columns on tables with rowids; UNIQUE and partial ones as well. Their b-trees hold
 * (columns..., rowid), and so does a table WITHOUT ROWID whose primary key is all of that. A connection can therefore
 * open the b-tree as such a table, and insert and delete single entries. SQLite's own tools do the same and call it an
 * imposter table.
 *
 * Called on the writer's thread, on a connection of store_open_helper().
 */
#ifndef GRIZZLY_MASTER_INDEX_INDEX_TEXTS_H
#define GRIZZLY_MASTER_INDEX_INDEX_TEXTS_H

#include <sqlite3.h>
#include <stdbool.h>

#include "engine/query/ddl/built_index.h"

#define INDEX_ENTRIES     RECEIPTS_PREFIX "entries" /* the imposter's name; no schema on disk has it */
#define INDEX_COLUMNS_MAX 16

/* Strings are sqlite3_malloc()ed, and NULL when there was no memory. */
struct index_texts {
	struct built_index result;
	char *table;      /* as the schema has it */
	char *condition;  /* of a partial index, in parentheses; "1" of others */
	char *unfinished; /* the text of the index while it is built */
	char *filled;     /* the same with the client's UNIQUE and condition */
	bool partial, unique;
	unsigned column_count;          /* of its key */
	int columns[INDEX_COLUMNS_MAX]; /* their places in the table */
	char *entries;                  /* CREATE TABLE of the imposter */
	char *sorted;                   /* SELECT of all entries, in their order */
	char *insert;                   /* of one entry into the imposter */
	char *remove;                   /* likewise, whether it is there or not */
	char *refresh;                  /* puts the entry of row ?1 there as the row is now */
	char *entry_of_row;             /* SELECT of the entry that row ?1 should have */
	char *equal;                    /* finds another row's entry with the key of an entry */
	char *changes;   /* CREATE TEMP TABLE of what changed meanwhile, and of rows that are to be looked at again */
	char *note;      /* INSERT into the first */
	char *violation; /* what SQLite says when two rows have the same key */
};

/* Takes the client's statement apart. False: it makes no index, SQLite may refuse it, or no memory. */
bool index_texts_parse(struct index_texts *t, sqlite3 *db, const char *sql, size_t len);
/* The same for DROP INDEX; result makes an unfinished index of it. False also if its entries could not be removed one
 * by one. */
bool index_texts_parse_drop(struct index_texts *t, sqlite3 *db, const char *sql, size_t len);
/* Only finds t->table, for either statement. */
bool index_texts_find_table(struct index_texts *t, sqlite3 *db, const char *sql, size_t len);
/* Writes the SQL for the index that db's schema has as t->result.from. False: it cannot be built so, or no memory. */
bool index_texts_describe(struct index_texts *t, sqlite3 *db);
void index_texts_fini(struct index_texts *t);

#endif
