/*
 * rowid_counters.h - a node's counters for generated rowids, one for each table. They are only in memory, and a counter
 * that is lost or too low costs at most a conflict (reserved_rowids.h). Any thread may call these functions.
 *
 * A table's reservations end with the last transaction that holds its counter.
 *
 * After a failover, drivers replay their open transactions, which need the keys that the former master gave them. So for
 * ROWID_GAP_MS, parallel writes leave a gap of at least ROWID_GAP above the largest key that a table had. Its size
 * depends on the term, because the former master may have given out the keys behind its own gap, and committed none.
 *
 * AUTOINCREMENT promises that no two committed rows ever have one key, so a replay must not get a key that a deleted row
 * has had. A master knows which keys it has inserted. It can also vouch for the master before it, because a
 * master does not generate a key again whose transaction may still be replayed.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_ROWID_COUNTERS_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_ROWID_COUNTERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "engine/query/functions/rowid_set.h"

#define ROWID_GAP       1000
#define ROWID_GAP_STEP  100 /* more in each term */
#define ROWID_GAP_SIZES 10  /* then they repeat */
#define ROWID_GAP_MS    10000

/* A write that commits at once must only avoid `reserved`, because it sees all other rows. So it leaves no gap if it
 * fails or is repeated. An open transaction has an older snapshot, and must avoid the other rowids as well. */
struct rowid_counter {
	uint64_t table;        /* rowid_counters_hash() of its name */
	int64_t reserved;      /* the largest rowid that an open transaction was given */
	int64_t used;          /* the largest one that the writer has inserted */
	uint64_t used_lsn;     /* a snapshot with this record has all rows that count in `used` */
	int64_t gap_end;       /* the last rowid of the gap */
	uint64_t gap_until_ms; /* of the failover for which gap_end was set */

	struct rowid_set inserted; /* by the writer */

	/* Of long writes that are not adopted yet (private_rowids.h). */
	int64_t private_end; /* the largest rowid that they have announced */
	unsigned private_runs;

	int64_t announced; /* the largest one that the writer's running statement may generate */
	int64_t promised;  /* the largest AUTOINCREMENT key in a replay value of the holders */
	int64_t abandoned; /* the same, of transactions that their client has not ended */
	unsigned holders;
	bool was_reserved; /* at any time */
};

/* The counters that one transaction holds. All zero: none. */
struct rowid_holds {
	struct rowid_counters *all;
	uint64_t *tables;
	size_t count, capacity;
};

struct rowid_counters *rowid_counters_create(void); /* NULL: out of memory */
void rowid_counters_free(struct rowid_counters *all);

uint64_t rowid_counters_hash(const char *table);
/* Returns the table's counter, which is valid until rowid_counters_unlock(). */
struct rowid_counter *rowid_counters_lock(struct rowid_counters *all, uint64_t table);
void rowid_counters_unlock(struct rowid_counters *all);
void rowid_counters_reset(struct rowid_counters *all, const char *table); /* NULL: all tables */

/* A master calls this when it starts. The first term has no gap. former_term is that of the log's last record, or 0: on
 * several hosts, an election skips terms. */
void rowid_counters_begin_gap(struct rowid_counters *all, uint64_t term, uint64_t former_term, uint64_t now_ms);
bool rowid_counters_have_gap(const struct rowid_counters *all, uint64_t now_ms);
/* Returns the last rowid of the table's gap. n is locked, and largest is the table's largest key. */
int64_t rowid_counters_gap_end(const struct rowid_counters *all, struct rowid_counter *n, int64_t largest);

uint64_t rowid_counters_term(const struct rowid_counters *all); /* of rowid_counters_begin_gap() */
/* Whether an earlier master may have given away an AUTOINCREMENT key that was reserved in this term. n is locked. */
bool rowid_counters_miss_history(const struct rowid_counters *all, const struct rowid_counter *n, int64_t rowid,
				 uint64_t term);

/* Does nothing if the transaction holds that counter already. False: out of memory. */
bool rowid_holds_add(struct rowid_holds *holds, struct rowid_counters *all, uint64_t table);
/* Precedes the release if the client may replay the transaction. */
void rowid_holds_abandon(const struct rowid_holds *holds);
void rowid_holds_release(struct rowid_holds *holds);

#endif
