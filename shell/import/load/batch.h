/*
 * batch.h - the statements and rows of one request, and the request's JSON. Pure.
 *
 * Rows go as parameters of INSERTs with many rows each: values stay exact, and the server prepares the text once.
 */
#ifndef GRIZZLY_SHELL_IMPORT_LOAD_BATCH_H
#define GRIZZLY_SHELL_IMPORT_LOAD_BATCH_H

#include "common/base/buf.h"

#define BATCH_ITEM_BYTES_MAX ((size_t)((16 << 20) - (256 << 10))) /* by default a request may have 16 MiB */
#define BATCH_STATEMENTS_MAX 5000 /* half of what a request's "statements" may have by default */

enum on_conflict { CONFLICT_STOP, CONFLICT_SKIP, CONFLICT_REPLACE };

struct row_target {
	const char *table;
	const char *columns; /* as a list for INSERT */
	size_t column_count;
	enum on_conflict on_conflict;
	const char
	    *update; /* for CONFLICT_REPLACE: what an upsert sets, so that no row is deleted; NULL: plain REPLACE */
};

struct batch_item {
	size_t from, len; /* in the batch's text */
	uint64_t line;    /* in the file; 0: none */
	bool is_row;
};

/* All zero at first. */
struct batch {
	struct buf text, items;
	size_t count, row_count; /* of items; of the rows among them */
	struct buf insert;       /* the INSERT for its rows, up to VALUES */
	struct buf marks;        /* the parameters of one row: ?,? */
	struct buf update;       /* the target's */
	size_t column_count;
	enum on_conflict on_conflict;
};

void batch_clear(struct batch *b);
void batch_fini(struct batch *b);
void batch_add_statement(struct batch *b, const char *sql, size_t len, uint64_t line);
/* values: JSON, with commas between them. All rows of a batch have the same target. A row beyond
 * BATCH_ITEM_BYTES_MAX must be the only one. */
void batch_add_row(struct batch *b, const struct row_target *target, const struct buf *values, uint64_t line);
const struct batch_item *batch_item(const struct batch *b, size_t index);

/* The bytes that a statement takes in a request. */
size_t batch_statement_bytes(const char *sql, size_t len);
/* Whether a request can carry the row. */
bool batch_has_room_for_row(const struct buf *values);

/* Appends entries of "statements", each followed by a comma; with one_by_one one for each item. A lack of memory, also
 * an earlier one, shows as out->failed. */
void batch_put_statements(const struct batch *b, struct buf *out, bool one_by_one);
/* For a batch without rows: appends its statements as SQL text. */
void batch_put_script(const struct batch *b, struct buf *out);

#endif
