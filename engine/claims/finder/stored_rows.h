/*
 * stored_rows.h - a hash of the old and new values of the rows that a statement writes, also through triggers.
 *
 * At READ COMMITTED no replay repeats the plain reads, so this hash proves that a write stores what the client may have
 * read back. It omits the provisional values, which SQLite generates anew in each replay: the rowids that triggers
 * generate, and any row that a trigger may have copied one into.
 * It also omits virtual tables, whose shadow tables depend on the rows of others.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_FINDER_STORED_ROWS_H
#define GRIZZLY_ENGINE_CLAIMS_FINDER_STORED_ROWS_H

#include "engine/claims/rules/row_claim.h"
#include "engine/query/conn.h"

/* The columns in which a transaction has values that no hash covers. All zero or NULL: none. The owner frees `tables`. */
struct provisional_columns {
	struct buf tables;
};

uint64_t provisional_columns_of(const struct provisional_columns *p, uint64_t table);
void provisional_columns_add(struct provisional_columns *p, uint64_t table, uint64_t columns);

static inline bool provisional_columns_are_empty(const struct provisional_columns *p)
{
	return p == NULL || (p->tables.len == 0 && !p->tables.failed);
}

struct stored_rows {
	uint64_t hash; /* it does not depend on the order of the rows */
	uint64_t count;

	/* Private. */
	struct query_conn *conn;
	const struct claim_schema *schema;
	struct provisional_columns *provisional;
	bool may_copy_rowid; /* triggers can see a provisional one */
	int rc;
	conn_row_hook *outer_watch;
	void *outer_watch_arg;
};

/* These enclose an INSERT, UPDATE or DELETE on c, and return SQLite's result codes. Call the second only if the first
 * succeeds. home is as in struct executor. provisional gets the statement's columns, and may be NULL. */
int stored_rows_begin(struct stored_rows *s, struct query_conn *c, struct query_conn *home,
		      struct provisional_columns *provisional);
int stored_rows_end(const struct stored_rows *s);

/* Extends the hash of a row by one of its columns. False: out of memory. */
bool stored_rows_hash_value(uint64_t *hash, int cid, sqlite3_value *value);

#endif
