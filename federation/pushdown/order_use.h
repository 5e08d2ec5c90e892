/*
 * order_use.h - finds the SELECTs whose result does not depend on the order of a table's rows.
 *
 * SQLite keeps a subquery's ORDER BY under sum(), and that of a grouped subquery everywhere. It then reads all rows.
 * Where the order can only change ties and rounding, the remote rows are looked up by keys instead.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_ORDER_USE_H
#define GRIZZLY_FEDERATION_PUSHDOWN_ORDER_USE_H

#include "federation/pushdown/part.h"

/* `at` is where a table's name, or the SELECT of a subquery or a CTE, begins in the statement. In doubt false. */
bool order_is_unused(struct pushdown *p, unsigned traits, struct sql_lexer statement, const char *at);

#endif
