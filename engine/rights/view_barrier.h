/*
 * view_barrier.h - keeps a client's expressions away from the rows that a view hides.
 *
 * SQLite merges a view's conditions with those of the statement, and tests them in any order. An expression that fails
 * would then quote a hidden row, or show that it exists. SQLite moves no condition into a subquery with a LIMIT, so the
 * view is put into one. That reads the whole view, so a statement is spared if all its conditions are known to be safe.
 * The barrier is in the text, and thereby reaches replays and other partitions. Pure; any text is safe.
 */
#ifndef GRIZZLY_ENGINE_RIGHTS_VIEW_BARRIER_H
#define GRIZZLY_ENGINE_RIGHTS_VIEW_BARRIER_H

#include "common/base/buf.h"
#include "common/sql/lexer.h"
#include "engine/rights/schema_names.h"

struct barrier_schema {
	const struct schema_names *(*get_names)(void *arg);                     /* NULL: they cannot be read */
	const struct view_columns *(*get_columns)(void *arg, const char *view); /* likewise */
	bool (*hides_rows)(void *arg, const char *view);
	void *arg;
};

enum barrier_outcome {
	BARRIER_UNNEEDED,
	BARRIER_ADDED,
	BARRIER_STOPS_WRITE,  /* the view is the target of an UPDATE or DELETE */
	BARRIER_STOPS_SEARCH, /* SQLite could not pass a search on to the view's virtual table */
};

/* With BARRIER_ADDED, out has the new text and a NUL. A second call changes nothing. Check out->failed in any case. */
enum barrier_outcome view_barrier_add(struct buf *out, struct sql_lexer text, const struct barrier_schema *schema);

#endif
