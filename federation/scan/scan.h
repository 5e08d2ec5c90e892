/*
 * scan.h - one of the ways in which SQLite may scan a table of another node.
 *
 * SQLite asks for ways to scan while it prepares a statement, and begins one of them by its id. Equal
 * ones are one scan, whatever statement and pass they come from, so that what was fetched for a scan serves again. The
 * rows belong to the files named at the members. What may fail: memory.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_SCAN_H
#define GRIZZLY_FEDERATION_SCAN_SCAN_H

#include <sqlite3.h>

#include "federation/scan/scan_shape.h"
#include "federation/scan/table.h"

/* If local rows keep changing, a scan might miss for ever. After so many misses it gets all rows of its table. */
#define REMOTE_MISSES_MAX 8

struct remote_scan {
	struct remote_query *query;
	struct remote_table *table;
	size_t id;      /* SQLite's idxNum */
	char label[16]; /* SQLite's idxStr: "#id" */
	struct remote_shape shape;
	bool keyed;        /* it has keys, if it stands in a loop: conditions with a value, but for lists */
	bool is_whole;     /* their rows are found in a copy of the table, and never requested by keys */
	double cost;       /* without a penalty; 0: not estimated yet */
	uint64_t rows;     /* that one set of values is expected to find */
	bool may_be_large; /* if its filters are not selective; and a lookup by keys could avoid that */
	bool has_penalty;  /* when SQLite last asked for its cost */

	/* join_order.c: */
	bool is_in_first_plan;
	bool is_spared;  /* it gets no penalty, because SQLite would then fetch more of its table */
	bool is_favored; /* it counts as a lookup of one row, to replace a scan that the penalty has not ended */

	unsigned misses; /* in REMOTE_STRICT */

	/* virtual_table.c, in a read: */
	uint64_t list_hash; /* of the last values of its INs */
	uint64_t list_changes;

	/* scan_study.c: */
	unsigned uses;      /* the places in the statements that begin it */
	bool chosen;        /* a prepared statement has it */
	bool in_loop;       /* and may scan more than once in a pass */
	uint64_t page_rows; /* a LIMIT ends its loops after so many result rows; 0: none does */
	bool seeks_extreme; /* min() or max() ends them after one */

	TAILQ_HEAD(remote_results, remote_result) results; /* scan_result.c */
	struct remote_whole {                              /* scan_whole.c */
		struct remote_result *rows;                /* one of the results; NULL: not asked for */
		struct row_index *index;                   /* NULL: no condition can be found by hash */
		struct sorted_rows *sorted;                /* scan_range.c; NULL: nor by a binary search */
		struct remote_argument *fixed;             /* what rows were fetched with */
		bool has_inexact_numbers;                  /* a text may equal an integer that has another hash */
	} whole;
	struct remote_keys *keys; /* key_store.c; NULL: none so far */

	int position[]; /* of each column of the table in the scan's rows, the rowid's last; -1: not asked for */
};

static inline void remote_scan_stop_at_miss(struct remote_scan *scan)
{
	scan->misses += scan->query->mode == REMOTE_STRICT;
	scan->query->missed = scan->query->abort = true;
}

/* Whether it has needed a request for each of many lists, so that new plans look up each value of an IN as a key. */
bool remote_scan_splits_lists(const struct remote_scan *scan);

/* Whether an IN may compare by a collation that SQLite does not show. It makes such a list of
 * a = x OR b = x, which compares by the collations of a and b. */
bool remote_list_may_hide_collation(const struct remote_query *q);
/* xBestIndex: makes SQLite's offer a remote_scan, whose id is idxNum. An SQLite result code. */
int remote_choose(struct remote_table *table, sqlite3_index_info *info);

void remote_scans_free(struct remote_query *q);      /* all, with their rows; no cursor is left */
void remote_scans_drop_rows(struct remote_query *q); /* likewise, but the scans stay for another run */

#endif
