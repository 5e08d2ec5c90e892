/*
 * subquery.h - sends a SELECT that needs only the tables of one remote cluster, and parameters.
 *
 * Its result is described locally from the schemas of its tables, so a new text costs no further request. The remote
 * cluster describes it only if it has virtual tables, or functions that this node lacks.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_SUBQUERY_H
#define GRIZZLY_FEDERATION_PUSHDOWN_SUBQUERY_H

#include "federation/pushdown/part.h"

enum subquery_place {
	PLACE_STATEMENT, /* its rows go to the client, or into a table */
	PLACE_TABLE,     /* in FROM or WITH */
	PLACE_LIST,      /* after IN */
	PLACE_EXISTS,
	PLACE_SCALAR,
};

struct subquery {
	struct sql_lexer text; /* without parentheses; it ends with a token */
	struct part_sources sources;
	enum subquery_place place;
	bool is_outermost; /* no other parentheses enclose it, so it is no function's argument */
	bool is_operand;   /* of a compound */
};

/* Replaces the SELECT, unless it is a plain selection in FROM. SQLite merges that with the outer query. */
bool subquery_push(struct pushdown *p, const struct subquery *s);
/* Whether a local function could notice that the results have lost their JSON subtype. */
bool subquery_needs_subtype(const struct pushdown *p, const struct subquery *s);
/* Makes the SELECT the source of the scans of the schema that describes it. */
bool subquery_bind(const struct pushdown *p, struct remote_schema *schema, struct sql_lexer select);
/* Appends SELECT and all columns, of which those that are expressions have no affinity. */
void subquery_put_results(struct buf *out, const struct remote_table *table);

#endif
