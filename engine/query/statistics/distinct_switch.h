/*
 * distinct_switch.h - turns SQLite's optimization of DISTINCT on for the clients' statements in which it is safe.
 *
 * With statistics, SQLite jumps from one distinct value of an index to the next. That jump loses rows if the statement
 * sorts with NULLS FIRST or LAST, and invents rows after an outer join. So the optimization is off on a connection
 * (common/sql/optimizations.h). Other statements need it for their speed, and for the order of unsorted rows.
 *
 * The keywords may also be in views and triggers. The authorizer reports that a statement uses one before SQLite plans
 * it, but cannot read the schema. So the switch keeps a summary of the schema, and refreshes it before each run.
 *
 * Invariants: (1) when the summary changes, all statements of the connection expire. (2) If SQLite compiles a statement
 * again in its step, and the summary may be out of date, the switch assumes the worst schema.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STATISTICS_DISTINCT_SWITCH_H
#define GRIZZLY_ENGINE_QUERY_STATISTICS_DISTINCT_SWITCH_H

#include <sqlite3.h>
#include <stdbool.h>

struct query_conn;
struct statement;

/* Risks are sets of the conditions of the fault. Only distinct_switch.c knows their bits. */
struct distinct_switch {
	struct query_conn *conn; /* borrowed; NULL: the optimization is not faulty here */
	unsigned faulty;         /* the optimizations that are off between statements */
	struct schema_summary {
		sqlite3_stmt *stmt;
		int compilation; /* of stmt, from 1, for which risks is known */
		unsigned risks;
	} main, temp;

	enum { DISTINCT_IDLE, DISTINCT_PREPARING, DISTINCT_STEPPING } phase;
	unsigned risks;        /* of the present statement */
	bool is_refreshed;     /* for this step */
	unsigned data_version; /* at that time */
	bool has_assumed;      /* see (2) */
};

void distinct_switch_init(struct distinct_switch *d, struct query_conn *c);
void distinct_switch_fini(struct distinct_switch *d);

/* Call these two around the preparation of the first statement of sql. The second returns its distinct_risks. */
void distinct_switch_begin(struct distinct_switch *d, const char *sql, const char *end);
unsigned distinct_switch_end(struct distinct_switch *d);
/* The authorizer calls this for each column that a statement reads. is_indirect: in a view, trigger or CTE. */
void distinct_switch_on_read(struct distinct_switch *d, bool is_indirect);

/* As stale_indexes_step(). */
int distinct_switch_step(struct query_conn *c, const struct statement *s, bool may_write);

#endif
