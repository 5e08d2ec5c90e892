/*
 * row_order.h - makes the local SELECT that stands for a remote view or subquery keep its traits (row_traits.h).
 *
 * Without a join, it is enough that each scan has the remote order. Otherwise a sorted one gets ORDER BY rowid, which
 * its scans take for that order, and SQLite decides by its own rules whether it matters. The others must be read by one
 * scan. DISTINCT rowid sees to that, and unlike an OFFSET it lets SQLite pass constant conditions to the scan.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_ROW_ORDER_H
#define GRIZZLY_FEDERATION_PUSHDOWN_ROW_ORDER_H

#include "federation/pushdown/part.h"

struct row_traits_reader row_order_reader(struct pushdown *p);                /* which knows the views */
bool row_order_is_aggregated(struct pushdown *p, struct sql_lexer statement); /* see struct remote_traits */
/* Sets up the table for one use, and returns whether that needs row_order_put_from(). See order_use_find() for `at`. */
bool row_order_keep(struct pushdown *p, struct remote_table *table, struct sql_lexer statement, const char *at);
/* Appends FROM and what follows it. limit is that of the original, by which SQLite plans its joins; 0: unknown. */
void row_order_put_from(struct buf *out, const struct remote_table *table, uint64_t limit);

#endif
