/*
 * general.h - the way `general`: any SELECT runs on a connection in memory, where each table of the group is one of
 * federation's virtual tables, under its own name. The views are created there too.
 * If the request is plain, subqueries.h first replaces the parts of a text that the partitions can run.
 *
 * Only the tables and views whose names occur in the text are added. Used by read.c, on its thread.
 */
#ifndef GRIZZLY_PARTITION_READ_GENERAL_H
#define GRIZZLY_PARTITION_READ_GENERAL_H

#include "engine/query/conn.h"
#include "federation/scan/table.h"

/* Set the fields up to `planner`, and zero the rest. */
struct general {
	struct remote_query *q;
	struct query_conn *schema;       /* has the group's schema */
	struct query_conn *here;         /* where the statements run */
	struct partition_set partitions; /* that may be asked */
	bool merges_sequence;            /* as in the plan of the current statement */
	bool reads_listing;              /* such as sqlite_schema (listings.h); else dbstat may be a column */
	uint64_t own_lsn, lowest_lsn;    /* of `schema`, and of the lowest of the partitions; 0: unknown */
	struct query_error *error;
	struct planner *planner;
	bool has_spoiled;      /* `here` cannot serve another read */
	bool has_created_view; /* `here` needs general_drop_views() before another read */
	bool has_views, has_join, has_limit;
	struct general_view *views; /* all of the schema, sorted by name */
	size_t view_count, view_capacity;
	struct buf view_texts;
};

/* Adds what a SELECT needs to g->q and g->here, and appends the text that runs there, for parameters_finish(). The
 * SELECT has numbered parameters. */
enum query_code general_add(struct general *g, const struct query_statement *select, struct buf *out);
void general_fini(struct general *g);
bool general_drop_views(struct query_conn *here); /* false: a view may be left */

/* Adds a table to q that takes over schema, and whose rows these partitions have. NULL: memory is short, and schema was
 * released. */
struct remote_table *general_add_table(struct remote_query *q, const char *name, struct remote_schema *schema,
				       struct partition_set partitions);

/* The set of one partition: `preferred` if it is among g->partitions, else the first of them. */
struct partition_set general_choose(const struct general *g, unsigned preferred);

#endif
