/*
 * order_use.h - finds out how a statement depends on the order of a table's rows.
 *
 * SQLite keeps a subquery's ORDER BY under sum(), and that of a grouped subquery everywhere. It then reads all rows.
 * Where the order can only change ties and rounding, the remote rows are looked up by keys instead.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_ORDER_USE_H
#define GRIZZLY_FEDERATION_PUSHDOWN_ORDER_USE_H

#include "federation/pushdown/part.h"

/* Each value allows less pushdown than those before it. */
enum order_use {
	ORDER_UNUSED,
	ORDER_IN_SCAN, /* among the rows that one search of the table finds */
	ORDER_IN_PLAN, /* also in the order of a join; or it is unknown */
};

/* `at` is where a table's name, a subquery, a CTE's SELECT or an operand of those begins in the statement. */
enum order_use order_use_find(struct pushdown *p, unsigned traits, struct sql_lexer statement, const char *at);

#endif
