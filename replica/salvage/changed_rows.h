/*
 * changed_rows.h - finds the rows of a table that lie on given pages of an SQLite database.
 *
 * Used by salvage_diff.c, which compares two states of a database: reading whole tables would take minutes where a few
 * rows have changed. SQLite's file format (https://www.sqlite.org/fileformat2.html) tells which rows a page holds, so
 * it suffices to read the inner pages of a table's b-tree, about one in a hundred, and those leaves that are wanted.
 *
 * Pages are read through the connection's own file, at its snapshot, so a read transaction must be open on it. Any
 * thread, the connection's at the time. May fail: a page that is no b-tree page gives DB_CORRUPT, a passed deadline
 * DB_TIMEOUT.
 */
#ifndef GRIZZLY_REPLICA_SALVAGE_CHANGED_ROWS_H
#define GRIZZLY_REPLICA_SALVAGE_CHANGED_ROWS_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

/* A bit for each page number up to max, page 1 being bit 1. */
struct page_set {
	uint8_t *bits;
	uint32_t max;
};
enum db_err page_set_init(struct page_set *s, uint32_t max, struct errmsg *em);
void page_set_fini(struct page_set *s);
void page_set_add(struct page_set *s, uint32_t pgno); /* pgno <= max */
bool page_set_is_empty(const struct page_set *s);

struct changed_rows;

/* Both sets are borrowed, and may be filled later. changed: the pages whose rows are wanted. long_values: NULL, or
 * changed pages that hold parts of long values; those of a row that was found are taken out of it. Free *out
 * also after an error. */
enum db_err changed_rows_create(struct changed_rows **out, sqlite3 *db, struct page_set *changed,
				struct page_set *long_values, uint64_t deadline_ms, struct errmsg *em);
void changed_rows_free(struct changed_rows *c);              /* NULL is fine */
uint32_t changed_rows_db_size(const struct changed_rows *c); /* in pages */

/* Fills long_values with the changed pages that look as if they held a part of a long value; some do not. Then adds the
 * pages that this state does not use to the changed ones: SQLite frees a page without writing it, and an older state
 * may have rows there. */
enum db_err changed_rows_sort_pages(struct changed_rows *c, struct errmsg *em);

/* Which rows of a table are wanted. The last two read the whole table. */
enum rows_wanted {
	ROWS_ON_CHANGED_PAGES,
	ROWS_WITH_LONG_VALUES, /* those that have a part of a long value on a page of long_values */
	ROWS_ALL,
};

/* Begins with a table or index, whose rootpage this is. */
enum db_err changed_rows_begin(struct changed_rows *c, uint32_t root, enum rows_wanted wanted, struct errmsg *em);
/* Goes on to the next row; *found false: there is none. */
enum db_err changed_rows_next(struct changed_rows *c, bool *found, struct errmsg *em);
/* Binds the key of the row found last to ?1, ?2, … of stmt: the rowid, or the first key_count columns of a table
 * without rowids, in the order of its primary key. The values are valid until the next row is looked for. */
enum db_err changed_rows_bind_key(struct changed_rows *c, sqlite3_stmt *stmt, int key_count, struct errmsg *em);

#endif
