/*
 * correlated.h - sends a scalar or EXISTS subquery that also uses columns of outer tables.
 *
 * It becomes a table-valued function of those columns. Their values are collected and sent like the keys of a join, and
 * the remote cluster returns one value for each key:
 *
 *	(SELECT count(*) FROM "host:port@line" WHERE supplier = s.id)
 *	(SELECT +"the value" FROM "host:port (part 1)"(s.id))
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_CORRELATED_H
#define GRIZZLY_FEDERATION_PUSHDOWN_CORRELATED_H

#include "federation/pushdown/subquery.h"

bool correlated_push(struct pushdown *p, const struct subquery *s, struct outer_scope *outer);

#endif
