/*
 * private_rowids.h - the rowids that a private connection has inserted, until the writer adopts its pages.
 *
 * The private run of a long write also announces its rowids in the node's counters, a little ahead of its rows, and
 * open transactions reserve theirs above them. An open transaction needs no announcements, because it reserves.
 *
 * One thread at a time. reserved_rowids.c fills it.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_PRIVATE_ROWIDS_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_PRIVATE_ROWIDS_H

#include "engine/query/functions/rowid_counters.h"

struct private_table {
	uint64_t hash; /* names its counter */
	struct rowid_set inserted;
	int64_t largest;      /* of those, since the counter was last reset */
	int64_t old_reserved; /* the reservations up to it are older than the last INSERT */
	int64_t announced;
	bool has_announced; /* it counts in private_runs */
};

/* All zero: empty. */
struct private_rowids {
	struct rowid_counters *all;
	struct private_table *tables;
	size_t count, capacity;
	bool has_collided;  /* a row may have taken a reserved rowid */
	bool is_incomplete; /* memory has run out */
};

struct private_table *private_rowids_find(const struct private_rowids *p, uint64_t hash); /* NULL: there is none */
/* Adds the table if it is new. The result is valid until the next call. NULL: out of memory. */
struct private_table *private_rowids_add(struct private_rowids *p, struct rowid_counters *all, uint64_t hash);
void private_rowids_note(struct private_rowids *p, struct rowid_counters *all, uint64_t hash, struct rowid_range rows);
/* Follows rowid_counters_reset(). */
void private_rowids_reset(struct private_rowids *p, const char *table);

/* Keeps new reservations above `last`. n is the table's counter, and is locked. */
void private_table_announce(struct private_table *t, struct rowid_counter *n, int64_t last);
/* Withdraws the announced rowids that a statement has not used. */
void private_rowids_settle(struct private_rowids *p);

/* Raises the counters as if the writer had inserted the rows in this log record. */
void private_rowids_publish(const struct private_rowids *p, uint64_t lsn);
/* Withdraws all announcements, and leaves p empty. */
void private_rowids_clear(struct private_rowids *p);

#endif
