/*
 * tree_size.h - estimates the size of a table's b-trees, in a time that does not depend on that size.
 *
 * The functions return SQLite result codes.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STATISTICS_TREE_SIZE_H
#define GRIZZLY_ENGINE_QUERY_STATISTICS_TREE_SIZE_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TREE_VALUES_MAX 100

struct tree_size {
	int64_t entries;
	int64_t values; /* distinct ones in the first column, up to TREE_VALUES_MAX; 0: they were not counted */
};

/* A tree is the index or table that one row of sqlite_stat1 describes. */
struct tree {
	char *index;     /* NULL: the table itself, because no index has all of its rows */
	const char *idx; /* as in sqlite_stat1, where the key of a WITHOUT ROWID table has the table's name */
	struct tree_size size;
};

struct trees {
	const char *table; /* borrowed */
	struct tree *items;
	size_t count, capacity;
};

int tree_estimate_entries(sqlite3 *db, const char *name, int64_t *entries); /* of a table or an index */

/* Lists the trees of a table in the main database. Call trees_fini() after an error too. */
int trees_read(struct trees *t, sqlite3 *db, const char *table);
void trees_fini(struct trees *t);

/* Pure: whether statistics that were gathered at one size may mislead the query planner at the other. */
bool tree_size_is_far_off(struct tree_size then, struct tree_size now);

#endif
