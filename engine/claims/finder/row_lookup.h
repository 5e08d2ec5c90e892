/* row_lookup.h - reads a row by its key, on the connection of a statement that uses a finder. */
#ifndef GRIZZLY_ENGINE_CLAIMS_FINDER_ROW_LOOKUP_H
#define GRIZZLY_ENGINE_CLAIMS_FINDER_ROW_LOOKUP_H

#include "engine/claims/finder/row_values.h"
#include "engine/query/conn.h"

struct row_lookup {
	struct sql_cursor cursor;

	/* Private. */
	struct query_conn *conn;
	enum authorizer_phase phase;
	uint64_t hash;
};

/* Appends a WHERE that compares each column with its parameter, whose number is the column's plus 1. */
void row_lookup_put_where(struct buf *out, const struct claim_table *t, uint64_t columns);
/* Binds these columns of the row to such parameters. Frees sql. Closing returns an SQLite result code. */
struct row_lookup row_lookup_open(struct query_conn *c, struct buf *sql, const struct row_values *row,
				  uint64_t columns);
int row_lookup_close(struct row_lookup *lookup);

/* The stored values of the rows that a statement has locked. It does not depend on their order. */
struct locked_values {
	uint64_t hash;
	bool is_incomplete; /* some lock names no row that can be looked up */
};

/* Adds the row with this primary key. An SQLite result code. */
int row_lookup_hash(struct query_conn *c, const struct claim_table *t, const struct row_values *key,
		    struct locked_values *values);

#endif
