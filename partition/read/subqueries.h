/*
 * subqueries.h - offers the SELECTs of a plain statement to split.c, from the outside in: the statement itself,
 * subqueries, bodies of common table expressions (CTEs), and operands of UNION ALL.
 *
 * The views and CTEs that a SELECT reads are first inlined as subqueries. If the SELECT is then split, its final SELECT
 * takes its place, and its partial SELECT becomes the source of a virtual table. Anything else is left to general.c.
 */
#ifndef GRIZZLY_PARTITION_READ_SUBQUERIES_H
#define GRIZZLY_PARTITION_READ_SUBQUERIES_H

#include "partition/read/general.h"
#include "partition/read/split.h"

/* For a statement of its own on the planner's connection. */
struct select_context subqueries_context(const struct planner *planner, const struct query_statement *select);

/* Whether a whole SELECT, with numbered parameters, is split so that the router needs only the table `gathered_name`.
 * Call split_fini() in any case. */
bool subqueries_split_whole(struct split *out, struct planner *planner, const struct query_statement *select,
			    const char *gathered_name);

/* Appends a SELECT with numbered parameters, or a view's definition from its name on, with the parts replaced that the
 * partitions can run. Adds their tables to g->q. out->failed reports a lack of memory. */
void subqueries_push_down(struct buf *out, struct general *g, const struct query_statement *text, bool is_view);
/* Gives a table of subqueries_push_down() the values of the SELECT's parameters. False: memory is short. */
bool subqueries_bind(struct remote_schema *partial, const struct query_param *params);

#endif
