/*
 * scalar_values.h - turns the scalar subqueries in the WHERE clause of a page into parameters.
 *
 * An ORM finds the row of a cursor by a subquery, which only one partition can compute. If the router reads its value
 * first, each partition can apply the condition and the LIMIT:
 *
 *	SELECT title FROM post WHERE likes >= (SELECT likes FROM post WHERE id = ?1) ORDER BY likes LIMIT 20
 *	SELECT (SELECT likes FROM post WHERE id = ?1)
 *	SELECT title FROM post WHERE likes >= ?2 ORDER BY likes LIMIT 20
 *
 * A parameter lacks the affinity of the subquery's column. So a subquery is replaced only where that does not matter:
 * in a comparison with a column of the same affinity, and before IS NULL.
 */
#ifndef GRIZZLY_PARTITION_READ_SCALAR_VALUES_H
#define GRIZZLY_PARTITION_READ_SCALAR_VALUES_H

#include "partition/read/rooted_select.h"

#define SCALAR_VALUES_MAX 64

/* Both texts have numbered parameters. Zero-initialise it. */
struct scalar_values {
	struct buf values; /* a SELECT of one row, with a column for each subquery */
	struct buf select; /* takes these columns as parameters, after its own */
};

/* The SELECT is valid, and has param_count numbered parameters. Its columns may get other names. False: it has no such
 * subquery, or memory is short. Call scalar_values_fini() in any case. */
bool scalar_values_find(struct scalar_values *out, const struct select_context *context, struct sql_lexer select,
			size_t param_count);
void scalar_values_fini(struct scalar_values *v);

#endif
