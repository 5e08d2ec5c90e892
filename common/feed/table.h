/*
 * table.h - reads from the schema what the change feed must know about a table of the main database.
 *
 * The functions run PRAGMAs and read tables, so the connection's authorizer must allow that. They return SQLite's
 * result codes.
 */
#ifndef GRIZZLY_COMMON_FEED_TABLE_H
#define GRIZZLY_COMMON_FEED_TABLE_H

#include "common/feed/event.h"

/* Selects the names of all shadow tables. sqlite-vec fails to declare some of its own as such. */
#define FEED_UNDECLARED_SHADOW "*_vector_chunks[0-9][0-9]"
#define FEED_SHADOW_TABLES                                                                                             \
	"SELECT name FROM pragma_table_list WHERE type = 'shadow' OR name GLOB '" FEED_UNDECLARED_SHADOW "' AND "      \
	"substr(name, 1, length(name) - 16) IN (SELECT name FROM pragma_table_list WHERE type = 'virtual')"

struct feed_column {
	char *name;
	int cid;          /* its index among all columns, including generated ones */
	int position;     /* its index in a record, which lacks the virtual columns */
	int key_position; /* in the primary key, from 1; 0 for other columns */
	bool is_real;     /* it has REAL affinity */
	bool has_default;
};

struct feed_table {
	char *name;        /* as the schema spells it; NULL if the table does not exist */
	bool makes_events; /* false for views, and for virtual, shadow and internal tables; the rest is then unset */
	bool has_rowid;
	int virtual_columns;
	const char *rowid_name; /* in SQL; NULL if there is no rowid, or columns hide all its names */
	size_t count;
	struct feed_column *columns; /* all but the generated ones */
	struct buf description;      /* the table's 'T' entry */
};

/* Whether the name is reserved for SQLite's or Grizzly's own tables. */
bool feed_name_is_internal(const char *name);

/* Call feed_table_fini() afterwards, also after an error. */
int feed_table_read(struct feed_table *t, sqlite3 *db, const char *name);
void feed_table_fini(struct feed_table *t);

/* Prepares a SELECT for feed_table_put_row(). With by_key it selects one row, whose parameters are the rowid or,
 * WITHOUT ROWID, the key's columns in the order of t->columns. It fails if the rowid has no name. */
int feed_table_select(const struct feed_table *t, sqlite3 *db, bool by_key, sqlite3_stmt **stmt);
/* Appends the clauses that select one row, with those parameters, to a statement that ends with the table's name. */
int feed_table_append_key(const struct feed_table *t, sqlite3 *db, sqlite3_str *sql);
/* Appends the current row of that SELECT as a `row` of event.h. */
int feed_table_put_row(const struct feed_table *t, sqlite3_stmt *stmt, struct buf *out);

#endif
