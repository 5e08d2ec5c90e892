/*
 * rooted_select.h - resolves the tables of a simple SELECT in a group, and finds its root, for split.c.
 *
 * The root is the first partitioned table, even if that is inside a subquery in FROM. Such a subquery counts as a table
 * if it is partition-wise: its result is the union of its results in the partitions, provided that all its scans follow
 * the root. So it may filter, join and group by the key, but has no other aggregate, DISTINCT or LIMIT.
 */
#ifndef GRIZZLY_PARTITION_READ_ROOTED_SELECT_H
#define GRIZZLY_PARTITION_READ_ROOTED_SELECT_H

#include "federation/select/select_scope.h"
#include "partition/read/table_schema.h"

#define SCOPE_ROOTS_MAX 8
#define SCOPE_DEPTH_MAX 8

struct extensions;

struct select_context {
	sqlite3 *db; /* has the schema; its authorizer allows PRAGMAs */
	const struct catalog *catalog;
	const struct query_param *params; /* by index; NULL: unknown */
	unsigned depth;                   /* above 0, the SELECT is part of another, and its columns keep their names */
	struct read_cache *cache;         /* may be NULL */
	const struct extensions *extensions;
};

/* Its spans are in the original text. */
struct select_root {
	struct select_table at;
	const struct catalog_table *table;
	struct sql_lexer where; /* of the SELECT that names it; without one, an empty span at the end of FROM */
};

struct rooted_select {
	struct select_context context;
	struct buf text;           /* the SELECT with columns in the place of each * */
	struct select_scope scope; /* of that text */
	struct sql_lexer source;   /* FROM, without its keyword, and WHERE, in the original text */
	/* The root, and then those that a join or IN compares with its key. None: all tables are copied. */
	struct select_root roots[SCOPE_ROOTS_MAX];
	size_t root_count;
	const struct remote_column *key; /* has the root's key; may be NULL */
	bool has_order;                  /* a subquery in FROM has ORDER BY */
	bool has_group_order;            /* the first table is a subquery that its GROUP BY sorts */
	bool has_json;                   /* a computed column may have the JSON subtype, which a sent value loses */
};

/* The SELECT has numbered parameters. False: it has another form, is a subquery that is correlated or returns the
 * time, or memory is short. Call rooted_fini() in any case. */
bool rooted_read(struct rooted_select *s, const struct select_context *context, struct sql_lexer select);
void rooted_fini(struct rooted_select *s);

/* LIMIT -1 OFFSET 0, which ORMs send, is no limit. */
bool rooted_has_limit(const struct rooted_select *s);
/* Appends a byte for each LIMIT and OFFSET, with all that rooted_has_limit() may learn from its value. Nothing else in
 * a split depends on the values of parameters. */
void rooted_put_limit_values(struct buf *out, const struct select_context *context, struct sql_lexer select);
/* Whether token i ends a condition of WHERE, instead of continuing its expression. */
bool rooted_ends_condition(const struct rooted_select *s, size_t i);

/* Whether each group lies in one partition. */
bool rooted_groups_by_key(const struct rooted_select *s);

#endif
