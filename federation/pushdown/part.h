/*
 * part.h - the steps that all kinds of pushdown share.
 *
 * A part is a piece of a statement that one remote cluster evaluates. It becomes a virtual table, and an edit makes the
 * local statement read that. A function that returns false or NULL leaves the piece as it is; if the whole statement
 * must fail, p->error says so.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_PART_H
#define GRIZZLY_FEDERATION_PUSHDOWN_PART_H

#include "federation/pushdown/named_tables.h"
#include "federation/pushdown/numbered_text.h"
#include "federation/schema/schema_shadow.h"
#include "federation/select/select_scope.h"

/* The work on one statement. */
struct pushdown {
	struct remote_query *q;
	const struct named_tables *named;
	const struct numbered_text *statement;
	bool is_explained; /* so its parameters need no values */
	bool may_guess;    /* see select_page.h */
	/* named_table_describe_query(), except in tests */
	struct remote_schema *(*describe_query)(const struct named_table *t, struct remote_query *q, const char *source,
						struct query_error *failure);

	/* These begin as zero. */
	struct query_error error;
	bool is_general;
	struct remote_shadow *shadow;
	struct sql_token *ctes; /* the names that any WITH defines */
	size_t cte_count, cte_room;
	size_t subtype_readers; /* see effects.h */
	uint64_t hash;          /* of the statement and its values */
	unsigned depth;
	struct edit {
		struct sql_lexer replaced;
		struct buf text;
	} * edits;
	size_t edit_count, edit_room;
};

/* A SELECT, UPDATE or DELETE whose columns a subquery may use. */
struct outer_scope {
	struct select_scope scope;
	struct outer_scope *parent; /* NULL: there is none, or it is unknown */
	bool has_local_tables;      /* part_read_local_tables() was called */
};

/* The tables that a text reads. */
struct part_sources {
	struct named_table *first; /* NULL: none is remote */
	size_t count;              /* of the uses of remote tables */
	bool has_cte;              /* an outer one, which may read remote tables */
	bool is_mixed;             /* it also reads a local table, an outer CTE, or another cluster */
};

/* False after several restarts. A statement then sends only subqueries that the remote cluster has described. */
bool part_may_try(const struct pushdown *p);

/* ---- tables */

struct part_sources part_find_sources(const struct pushdown *p, struct sql_lexer text);
/* The remote table of that name, if its schema can be fetched. */
struct named_table *part_find_table(struct pushdown *p, const struct sql_token *name);
bool part_has_local_encoding(const struct pushdown *p, const struct remote_schema *schema);
void part_read_remote_tables(struct pushdown *p, struct select_scope *scope);
/* This runs PRAGMAs, so it is called only when needed. Views and virtual tables stay unknown. */
void part_read_local_tables(struct pushdown *p, struct outer_scope *outer);
/* A database that has the tables of the text, without rows. NULL: one of them is virtual or unknown. */
sqlite3 *part_shadow(struct pushdown *p, struct sql_lexer text);
/* Describes the result of a SELECT over the tables in p->shadow, for the cluster of `at`. */
struct remote_schema *part_describe(struct pushdown *p, const struct named_table *at, struct sql_lexer select);

/* ---- sending */

/* Appends the text with the remote cluster's names for its tables. */
void part_put_remote(struct buf *out, const struct pushdown *p, struct sql_lexer text);
/* Whether a request can carry the values of the text's parameters. */
bool part_can_bind(const struct pushdown *p, struct sql_lexer text);
/* Sets *sql, which is the `from` or `filter` of the schema, to the text as it is sent. The schema gets its values. */
bool part_bind(const struct pushdown *p, struct remote_schema *schema, char **sql, const struct buf *text);
/* Adds the virtual table, unless the part was given up recently. */
struct remote_table *part_add_table(struct pushdown *p, const struct named_table *at, struct remote_schema *schema,
				    enum remote_part kind);
/* Takes over the text, which must have the parameters of the replaced span in their order. Spans must not overlap. */
void part_replace(struct pushdown *p, struct sql_lexer replaced, struct buf *text);

#endif
