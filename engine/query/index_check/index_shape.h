/*
 * index_shape.h - describes any index in pieces of SQL, so that a SELECT can compare its entries with its table's rows.
 *
 * The entries are read through an imposter table (common/sql/imposter.h). Strings are for sqlite3_free().
 */
#ifndef GRIZZLY_ENGINE_QUERY_INDEX_CHECK_INDEX_SHAPE_H
#define GRIZZLY_ENGINE_QUERY_INDEX_CHECK_INDEX_SHAPE_H

#include "common/sql/table.h"

/* One of the columns by which a b-tree is sorted. */
struct tree_column {
	char *value;   /* its name with its COLLATE clause */
	int cid;       /* in the table; -1: the rowid; -2: an expression */
	char *source;  /* of an entry: how a row yields it; NULL: it is a rowid that has no name */
	bool is_typed; /* of an entry: it has the row's type. SQLite stores other whole numbers in either type. */
	bool is_descending;
};

struct tree {
	char *from; /* a FROM clause that reads only this b-tree */
	struct tree_column *columns;
	size_t count, capacity;
};

struct index_shape {
	struct sql_table table;
	struct tree rows, entries;
	size_t key_count; /* the other columns of an entry identify its row */
	char *condition;  /* 1 if the row has an entry, and else 0 */
	int64_t root_page;
	bool is_partial, is_unique;
	bool has_expression;   /* as a key or as its condition */
	bool is_automatic;     /* it belongs to a constraint */
	bool has_equal_values; /* different values of a key may compare as equal, such as 'a' and 'A', or 1 and 1.0 */
};

/* In a transaction. Returns SQLite's result code, and SQLITE_NOTFOUND if there is no such index. Call
 * index_shape_fini() after an error too. */
int index_shape_read(struct index_shape *s, sqlite3 *db, const char *name);
/* Makes s->entries.from readable, until db reads the schema again. */
int index_shape_open_entries(const struct index_shape *s, sqlite3 *db);
void index_shape_fini(struct index_shape *s);

#endif
