/* page.h - sends the WHERE, ORDER BY and LIMIT of a SELECT with its first table, if that is remote. See select_page.h. */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_PAGE_H
#define GRIZZLY_FEDERATION_PUSHDOWN_PAGE_H

#include "federation/pushdown/part.h"

/* Replaces the first table and the WHERE clause. A guess is allowed only if the SELECT's rows are the response. */
bool page_push(struct pushdown *p, struct outer_scope *outer, bool may_guess);

#endif
