/*
 * copy_walk.h - goes through the steps of a copy (copy_steps.h) on a node's connection: for dump.c and load.c.
 *
 * The whole walk reads one snapshot. The caller arms the source's guard.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DUMP_COPY_WALK_H
#define GRIZZLY_ENGINE_QUERY_DUMP_COPY_WALK_H

#include "engine/query/conn.h"
#include "engine/query/dump/dump.h"

struct copy_walk {
	struct query_conn *source;
	bool is_upload; /* what cannot be read of the source is the client's fault */
	struct query_error *error;
	const struct query_dump *group; /* not NULL: the rows come from its read_group() */
	char *into; /* for the current table: `"table" VALUES(`, perhaps with columns before VALUES */
	/* Each sets *error when it fails. The argument of on_row() is the walk. */
	enum query_code (*on_statement)(struct copy_walk *w, const char *sql);
	dump_row_fn *on_row;
	bool has_rows; /* on_row() may set it, and each table clears it */
};

/* The arguments are those of copy_steps_query(). */
enum query_code copy_walk(struct copy_walk *w, char *const *tables, size_t count, unsigned options);
/* Sets the error for rc, which the last call on the source has returned. */
enum query_code copy_walk_fail(struct copy_walk *w, int rc);

#endif
