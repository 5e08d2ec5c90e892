/*
 * filter.h - sends the terms of WHERE and ON that need only one remote table, and that SQLite does not offer to a scan.
 *
 * That use of the table gets its own virtual table, whose scans all have the terms as their filter. Unlike a subquery,
 * it keeps its rowid and indexes, so a join can still fetch it by keys.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_FILTER_H
#define GRIZZLY_FEDERATION_PUSHDOWN_FILTER_H

#include "federation/pushdown/part.h"

void filter_push(struct pushdown *p, struct outer_scope *outer, size_t table);

#endif
