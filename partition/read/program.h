/*
 * program.h - keeps the router's part of a frequent SELECT prepared, with its virtual tables.
 *
 * SQLite discards prepared statements when a virtual table goes, so each program has its own connection in memory. That
 * is large and slow to open. So only a SELECT that has run before gets one, and a thread makes few in a second. Programs
 * are values of the planner's read_cache.h.
 */
#ifndef GRIZZLY_PARTITION_READ_PROGRAM_H
#define GRIZZLY_PARTITION_READ_PROGRAM_H

#include "federation/run_here.h"
#include "partition/read/general.h"
#include "partition/read/read_priv.h"

struct program {
	struct query_conn *here; /* NULL while a read has it */
	struct remote_prepared prepared;
	struct buf key;
	struct buf sql; /* that runs here */
	size_t param_count;
	bool has_join, has_limit, has_views; /* as in struct general */
};

/* Sets r->program if the planned read has one or should get one, and then r->here if the program has a connection. */
void program_take(struct reading *r);
/* Notes what the program's statement has been rewritten to. */
void program_note(struct program *p, const struct general *g, const struct query_statement *rewritten);
/* In place of rewriting: gives the tables of a prepared program the statement's values, and appends its text. It fails
 * with g->q->stale if a table's size has changed so that SQLite might choose other scans. */
enum query_code program_refresh(struct program *p, struct general *g, const struct read_statement *s, struct buf *sql);
/* Puts r->program into the cache together with r->here, or frees it and leaves r->here to the caller. */
void program_return(struct reading *r);

#endif
