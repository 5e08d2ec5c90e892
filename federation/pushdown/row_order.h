/*
 * row_order.h - makes the local SELECT that stands for a remote view or subquery keep its traits (row_traits.h).
 *
 * A sorted one gets ORDER BY rowid, which its scans take for the remote order. SQLite then decides by its own rules
 * whether that order matters. The others get a LIMIT with an OFFSET, so that SQLite reads them by one plain scan.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_ROW_ORDER_H
#define GRIZZLY_FEDERATION_PUSHDOWN_ROW_ORDER_H

#include "federation/pushdown/part.h"

struct row_traits_reader row_order_reader(struct pushdown *p);                /* which knows the remote views */
bool row_order_is_aggregated(struct pushdown *p, struct sql_lexer statement); /* see struct remote_traits */
/* Whether this use needs such a clause. See order_is_unused() for the last arguments. */
bool row_order_is_needed(struct pushdown *p, const struct remote_schema *schema, struct sql_lexer statement,
			 const char *at);
/* limit is that of the original, by which SQLite plans its joins; 0: unknown. */
void row_order_put_clause(struct buf *out, const struct remote_schema *schema, uint64_t limit);

#endif
