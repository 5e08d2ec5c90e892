/*
 * scan_order.h - asks SQLite in which order it scans the table of a SELECT.
 *
 * Tie breakers that follow this order need no sort, and choose the row that the SELECT would return without them.
 */
#ifndef GRIZZLY_ENGINE_LOCKS_SCAN_ORDER_H
#define GRIZZLY_ENGINE_LOCKS_SCAN_ORDER_H

#include "engine/locks/key_query.h"

/* Appends the columns of the scanned index that continue the SELECT's ORDER BY, each with a comma after it. Returns
 * whether the scan runs backward. It appends nothing and returns false for a SELECT that is not simple. */
bool scan_order_put(struct buf *out, const struct key_query *q, sqlite3 *db);

#endif
