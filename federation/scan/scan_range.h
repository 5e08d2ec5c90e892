/*
 * scan_range.h - a binary search in a table that was fetched whole (scan_whole.h), for a scan that has only ranges.
 *
 * It takes the place of the remote index on a column with the collation BINARY. It may find too many rows, because
 * SQLite checks the conditions again. Pure.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_SCAN_RANGE_H
#define GRIZZLY_FEDERATION_SCAN_SCAN_RANGE_H

#include "federation/scan/scan.h"

/* Sets scan->whole.sorted, for free(), unless the scan has no such range. room is for one row. False: no memory. */
bool remote_range_sort(struct remote_scan *scan, const struct row_store *store, struct query_value *room);

/* The rows are a list from *first, which is NULL if there are none, to just before *end. */
void remote_range_find(const struct remote_scan *scan, const struct remote_argument *arguments,
		       const struct stored_row **first, const struct stored_row **end);

#endif
