/*
 * rowid_counters.h - a node's counters for query.reserve_rowids, one for each table. They are only in memory, and one
 * that is lost or too low costs at most a conflict (reserved_rowids.h). Any thread may call these functions.
 */
#ifndef GRIZZLY_COMMON_QUERY_FUNCTIONS_ROWID_COUNTERS_H
#define GRIZZLY_COMMON_QUERY_FUNCTIONS_ROWID_COUNTERS_H

#include <stdint.h>

/* A write that commits at once must only avoid `reserved`, because it sees all other rows. So it leaves no gap if it
 * fails or is repeated. An open transaction has an older snapshot, and must avoid `used` as well. */
struct rowid_counter {
	uint64_t table;   /* the hash of its name */
	int64_t reserved; /* the largest rowid that an open transaction was given */
	int64_t used;     /* the largest one that any connection has inserted */
};

struct rowid_counters;

struct rowid_counters *rowid_counters_create(void); /* NULL: out of memory */
void rowid_counters_free(struct rowid_counters *all);

/* Returns the table's counter, which is valid until rowid_counters_unlock(). */
struct rowid_counter *rowid_counters_lock(struct rowid_counters *all, const char *table);
void rowid_counters_unlock(struct rowid_counters *all);
void rowid_counters_reset(struct rowid_counters *all, const char *table); /* NULL: all tables */

#endif
