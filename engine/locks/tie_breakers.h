/*
 * tie_breakers.h - makes each LIMIT that decides a clause's rows end at the same row, whatever the plan is.
 *
 * A key query and its statement may get different plans. SQLite flattens a subquery, drops its unused columns, and then
 * takes another index; a router splits the two differently. So such a SELECT gets its tables' keys at the end of its
 * ORDER BY. A SELECT with SKIP LOCKED is restricted to its picks instead, but the CTEs and subqueries in which it must
 * find those again do need keys.
 */
#ifndef GRIZZLY_ENGINE_LOCKS_TIE_BREAKERS_H
#define GRIZZLY_ENGINE_LOCKS_TIE_BREAKERS_H

#include "common/partition/catalog.h"
#include "engine/locks/key_query.h"

struct tie_context {
	const struct claim_schema *schema;
	sqlite3 *db;                   /* describes the tables */
	const struct catalog *catalog; /* if a router runs the statement; else NULL */
	bool is_advisory;              /* so SKIP LOCKED waits like any other clause */
};

/* Appends a valid statement, with its lock clauses and the tie breakers. False: a LIMIT may still have ties, for
 * example in a view, so a key query may miss rows. */
bool tie_breakers_add(struct buf *out, struct sql_lexer statement, const struct tie_context *context);

#endif
