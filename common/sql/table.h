/*
 * table.h - describes a local table: its columns, its primary key and the name of its rowid.
 *
 * The functions run PRAGMAs, so the connection's authorizer must allow that. They return SQLite's result codes.
 */
#ifndef GRIZZLY_COMMON_SQL_TABLE_H
#define GRIZZLY_COMMON_SQL_TABLE_H

#include "common/sql/cursor.h"

/* Selects the names of all shadow tables. sqlite-vec fails to declare some of its own as such. */
#define SQL_UNDECLARED_SHADOW "*_vector_chunks[0-9][0-9]"
#define SQL_SHADOW_TABLES                                                                                              \
	"SELECT name FROM pragma_table_list WHERE type = 'shadow' OR name GLOB '" SQL_UNDECLARED_SHADOW "' AND "       \
	"substr(name, 1, length(name) - 16) IN (SELECT name FROM pragma_table_list WHERE type = 'virtual')"

/* Any column can take a name of the rowid, so never spell one out for a user's table: use sql_table.rowid_name.
 * The same name, or NULL, as an SQL expression. `table` is the text of the arguments for pragma_table_xinfo(). */
#define SQL_ROWID_NAME(table)                                                                                          \
	"(SELECT column1 FROM (VALUES ('_rowid_'), ('rowid'), ('oid')) "                                               \
	"WHERE column1 NOT IN (SELECT lower(x.name) FROM pragma_table_xinfo(" table ") x))"

struct sql_column {
	char *name, *type;
	int cid;          /* its index among all columns, including generated ones */
	int position;     /* its index in a record, which lacks the virtual columns */
	int key_position; /* in the primary key, from 1; 0 for other columns */
	bool is_real;     /* it has REAL affinity */
	bool is_hidden;   /* a virtual table's column that * leaves out */
	bool is_virtual;  /* it is generated, and not stored */
	bool is_not_null, has_default;
};

struct sql_index_column {
	int cid;         /* negative for an expression */
	char *collation; /* it may differ from the column's */
	bool is_descending;
};

struct sql_index {
	char *name;
	struct sql_index_column *columns;
	size_t count, capacity;
	bool has_rowid; /* its entries end with one */
};

struct sql_table {
	char *name;         /* NULL if the table does not exist */
	bool is_user_table; /* false for views, and for virtual, shadow and internal tables */
	bool is_strict;
	bool has_rowid;
	const char *rowid_name; /* NULL if there is no rowid, or columns hide all its names */
	int rowid_cid;          /* of the INTEGER PRIMARY KEY, or -1 */
	struct sql_index key;   /* of any other primary key, or empty */
	struct sql_column *all; /* by cid */
	size_t all_count;
	struct sql_column *columns; /* those that take values: neither generated nor hidden */
	size_t count;
	int virtual_columns;
};

/* Whether the name is reserved for SQLite's or Grizzly's own tables. */
bool sql_name_is_internal(const char *name);
/* These two look at the schema that db has loaded. A view is no table. schema NULL: main or temp. */
bool sql_table_exists(sqlite3 *db, const char *schema, const char *name);
const char *sql_column_collation(sqlite3 *db, const char *schema, const char *table, const char *column);

/* Describes a user table of the main database. Of any other table it sets only the name, as the schema spells it. */
int sql_table_read(struct sql_table *t, sqlite3 *db, const char *name);
/* Describes any table or table-valued function. It is faster, because it leaves out is_user_table and is_strict. */
int sql_table_read_columns(struct sql_table *t, sqlite3 *db, const char *schema, const char *name);
int sql_index_read(struct sql_index *x, sqlite3 *db, const char *schema, const char *name);
/* Call these after an error too. */
void sql_table_fini(struct sql_table *t);
void sql_index_fini(struct sql_index *x);

/* Returns the unquoted name of the rowid: the INTEGER PRIMARY KEY, or else rowid_name. */
const char *sql_table_rowid(const struct sql_table *t);

#endif
