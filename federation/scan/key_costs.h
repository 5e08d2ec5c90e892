/*
 * key_costs.h - decides when a lookup by keys costs more than fetching the table, or than another join order.
 *
 * All functions need scan->keys, and all but the first are pure. No decision changes a result.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_KEY_COSTS_H
#define GRIZZLY_FEDERATION_SCAN_KEY_COSTS_H

#include "federation/scan/scan.h"

/* Whether the scan looks for overlapping ranges, so that it fetches more rows than its table has. */
bool keys_repeat_rows(const struct remote_scan *scan);
/* Whether the table had better be fetched once. */
bool keys_are_too_many(const struct remote_scan *scan);
/* Whether the keys cost about as much as the scan that they were to avoid. */
bool keys_fail_trial(const struct remote_scan *scan);
/* The same, judged by the rows that have arrived. Without an index, there is no estimate of the rows per key. */
bool keys_overflow_trial(const struct remote_scan *scan);
/* A missed key gives an inner join no row, so its LIMIT never ends a collecting pass. Returns whether the keys may
 * already fill the page. */
bool keys_may_fill_page(const struct remote_scan *scan);
/* Whether the rows of its last round may fill the page, once another table has caught up. */
bool keys_are_ahead_in_page(const struct remote_scan *scan);
/* Whether fetching the table in the middle of this pass may cost less than collecting its keys and running again. */
bool keys_cost_more_than_table(const struct remote_scan *scan);
/* The size at which that fetch is abandoned. */
size_t keys_table_bytes_max(const struct remote_scan *scan);

#endif
