/*
 * copy_walk.h - goes through the steps of a copy (copy_steps.h) on a node's connection: for dump.c and load.c.
 *
 * The whole walk reads one snapshot. The caller arms the source's guard.
 */
#ifndef GRIZZLY_COMMON_QUERY_DUMP_COPY_WALK_H
#define GRIZZLY_COMMON_QUERY_DUMP_COPY_WALK_H

#include "common/query/conn.h"

struct copy_walk {
	struct query_conn *source;
	bool is_upload; /* what cannot be read of the source is the client's fault */
	struct query_error *error;
	/* Each sets *error when it fails. into: `"table" VALUES(`, perhaps with columns before VALUES. */
	enum query_code (*on_statement)(struct copy_walk *w, const char *sql);
	enum query_code (*on_row)(struct copy_walk *w, const char *into, sqlite3_stmt *row, bool is_first);
	/* If set, it reads a table's rows with that SELECT, instead of the walk and on_row(). */
	enum query_code (*on_table)(struct copy_walk *w, const char *into, const char *select);
};

/* The arguments are those of copy_steps_query(). */
enum query_code copy_walk(struct copy_walk *w, char *const *tables, size_t count, unsigned options);
/* Sets the error for rc, which the last call on the source has returned. */
enum query_code copy_walk_fail(struct copy_walk *w, int rc);

#endif
