/*
 * text_bounds.h - proves that no upper bound of a TEXT column has numeric affinity.
 *
 * Such a bound turns '5' into a number, which is less than any text. The remote cluster would miss that row, and SQLite
 * does not tell a scan where its bound comes from. So every range in a request must be free of that doubt.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_TEXT_BOUNDS_H
#define GRIZZLY_FEDERATION_PUSHDOWN_TEXT_BOUNDS_H

#include "federation/pushdown/part.h"

/* Notes the ranges of a local SELECT, UPDATE or DELETE in p->q->traits, without those of its subqueries. */
void text_bounds_check(struct pushdown *p, struct outer_scope *scope);
/* The same for a text whose tables are unknown. */
void text_bounds_doubt(struct pushdown *p, struct sql_lexer text);

#endif
