/*
 * read_set.h - the pages that a read transaction has read, and whether a later snapshot has changed any of them.
 *
 * A set has the page numbers and the sum of the pages' checksums. The store knows the checksum of every page, in the
 * log or in main.db, so a comparison reads no page, and a checkpoint does not affect it. Every commit changes page 1,
 * so only its schema version and its other settings are compared.
 *
 * One thread at a time uses a set.
 */
#ifndef GRIZZLY_COMMON_STORE_READ_SET_H
#define GRIZZLY_COMMON_STORE_READ_SET_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define READ_SET_PAGES_MAX           1024
#define READ_SET_STATEMENT_PAGES_MAX (1 << 20)

/* All zero at first. */
struct read_set {
	uint32_t *pages; /* ascending */
	size_t count, capacity, count_max;
	uint64_t sum;
	bool is_incomplete; /* the transaction has read more pages than the set holds, or one that it has written */
	bool has_counters;  /* a PRAGMA has read the counters in page 1 during the recording */
};

void read_set_fini(struct read_set *set);

/* From now on, each transaction of the reader db replaces the content of set with the pages that it reads. NULL ends
 * the recording. Call it between transactions. */
void read_set_record(struct read_set *set, sqlite3 *db);
/* Whether the same statements might now read something else. An incomplete set always counts as changed. So does an
 * empty one, and one with counters. db is any reader, between transactions. */
bool read_set_has_changed(const struct read_set *set, sqlite3 *db);

/* The same for one statement in an open transaction that has read, on connections that may have written. Page 1 never
 * leaves SQLite's cache, so the caller must ask SQLite for the schema's version. These functions move SQLite's changed
 * pages to the overlay. They return an SQLite result code; after an error, roll back. */
int read_set_begin_statement(struct read_set *empty, sqlite3 *db, int64_t schema_version);
void read_set_end_statement(sqlite3 *db);
int read_set_check_statement(const struct read_set *set, sqlite3 *db, int64_t schema_version, bool *is_same);

/* The VFS calls these when a recording connection pins a snapshot, and for each page that it reads. */
struct db_file;
void read_set_restart(struct db_file *f);
void read_set_add(struct db_file *f, uint32_t pgno);
/* It calls this when SQLite prepares a PRAGMA, which a table like pragma_page_count does each time that it is read. */
void read_set_note_pragma(struct db_file *f, const char *name);

#endif
