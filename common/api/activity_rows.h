/*
 * activity_rows.h - the rows that nodes exchange for SHOW QUERIES and SHOW STATEMENTS, and the SELECTs that merge them.
 * Pure.
 *
 * A row is a JSON value and a comma, so the rows of several nodes can simply be joined. Nodes of other releases read
 * them: a query's row may get new keys, and a form's row new elements at its end.
 */
#ifndef GRIZZLY_COMMON_API_ACTIVITY_ROWS_H
#define GRIZZLY_COMMON_API_ACTIVITY_ROWS_H

#include "common/base/buf.h"

struct form_totals; /* statement_stats.h */

struct node_place {
	const char *node;   /* "": a whole partition */
	unsigned partition; /* 0: there is no group */
};

/* The part of a request that is on one node. An id of 0 and a text that is NULL are left out. */
struct query_row {
	struct node_place place;
	const char *state;
	unsigned depth; /* how often it was passed on */
	uint64_t elapsed_ms;
	uint64_t id, transaction, attempt; /* as in struct activity */
	uint64_t holder, writer;           /* the ids of those that it waits for */
	bool awaits_client;
	const char *token, *request_id, *client_addr;
	const char *sql; /* NULL for a step */
};

void activity_rows_put_query(struct buf *out, const struct query_row *row);
void activity_rows_put_form(struct buf *out, const struct form_totals *f);
/* The rows for a node that has not responded: among queries, and among forms. */
void activity_rows_put_silent_node(struct buf *out, struct node_place place);
void activity_rows_put_silent_form(struct buf *out, const char *name);

/* Each takes a JSON array of rows as ?1: the first those of queries, the others those of forms. */
extern const char activity_rows_select_queries[];
extern const char activity_rows_select_statements[];
extern const char activity_rows_select_not_reset[]; /* the names of the silent nodes */

#endif
