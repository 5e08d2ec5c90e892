/*
 * select_scope.h - resolves the tables and columns of a simple SELECT, and finds its root, for split.c.
 *
 * The root is the first partitioned table, even if that is inside a subquery in FROM. Such a subquery counts as a table
 * if it is partition-wise: its result is the union of its results in the partitions, provided that all its scans follow
 * the root. So it may filter, join and group by the key, but has no other aggregate, DISTINCT, window or LIMIT.
 */
#ifndef GRIZZLY_PARTITION_READ_SELECT_SCOPE_H
#define GRIZZLY_PARTITION_READ_SELECT_SCOPE_H

#include "partition/read/select_form.h"
#include "partition/read/table_schema.h"

#define SCOPE_ROOTS_MAX 8
#define SCOPE_DEPTH_MAX 8

struct select_context {
	sqlite3 *db; /* has the schema; its authorizer allows PRAGMAs */
	const struct catalog *catalog;
	const struct query_param *params; /* by index; NULL: unknown */
	unsigned depth;                   /* above 0, the SELECT is part of another, and its columns keep their names */
	struct read_cache *cache;         /* may be NULL */
};

/* Its spans are in the original text. */
struct select_root {
	struct select_table at;
	const struct catalog_table *table;
	struct sql_lexer where; /* of the SELECT that names it; without one, an empty span at the end of FROM */
};

struct select_scope {
	struct select_context context;
	struct buf text;         /* the SELECT with columns in the place of each * */
	struct select_form f;    /* of that text */
	struct sql_lexer source; /* FROM, without its keyword, and WHERE, in the original text */
	struct remote_schema *tables[SELECT_TABLES_MAX];
	/* The root, and then those that a join or IN compares with its key. None: all tables are copied. */
	struct select_root roots[SCOPE_ROOTS_MAX];
	size_t root_count;
	const struct remote_column *key; /* has the root's key; may be NULL */
	bool has_order;                  /* a subquery in FROM has ORDER BY */
	bool has_group_order;            /* the first table is a subquery that its GROUP BY sorts */
	bool has_json;                   /* a computed column may have the JSON subtype, which a sent value loses */
};

struct column_ref {
	size_t table, to; /* to: the token after it */
	const struct remote_column *column;
};

/* The SELECT has numbered parameters. False: it has another form, is a subquery that is correlated or returns the
 * time, or memory is short. Call scope_fini() in any case. */
bool scope_read(struct select_scope *s, const struct select_context *context, struct sql_lexer select);
void scope_fini(struct select_scope *s);

/* Finds the first table that has the column. alias may be NULL. */
bool scope_find_column(const struct select_scope *s, const struct sql_token *alias, const struct sql_token *name,
		       struct column_ref *ref);
/* Whether a column begins at token i. A keyword or an alias that has a column's name may be taken for that column. */
bool scope_column_at(const struct select_scope *s, size_t i, struct column_ref *ref);
bool scope_is_column(const struct select_scope *s, struct token_range r, struct column_ref *ref);
void scope_put_column(struct buf *out, const struct select_scope *s, const struct column_ref *ref);

/* LIMIT -1 OFFSET 0, which ORMs send, is no limit. */
bool scope_has_limit(const struct select_scope *s);
/* Appends a byte for each LIMIT and OFFSET, with all that scope_has_limit() may learn from its value. Nothing else in
 * a split depends on the values of parameters. */
void scope_put_limit_values(struct buf *out, const struct select_context *context, struct sql_lexer select);
/* Whether each group lies in one partition. */
bool scope_groups_by_key(const struct select_scope *s);
/* Whether SQLite can prepare a SELECT by itself. */
bool select_is_uncorrelated(const struct select_context *context, struct sql_lexer select);
/* Whether a list of `count` expressions needs only the columns of one row: no aggregate and no alias. */
bool select_is_per_row(const struct select_context *context, const struct select_form *f, struct sql_lexer list,
		       size_t count);

#endif
