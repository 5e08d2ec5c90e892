/*
 * check.h - the state of plain_check(): its verdict so far, and the columns that names may refer to.
 *
 * The parser goes on after a form that is not on the list, because it still has to find random lookups. It gives up
 * only at a syntax error or a limit.
 */
#ifndef GRIZZLY_COMMON_SQL_PLAIN_CHECK_H
#define GRIZZLY_COMMON_SQL_PLAIN_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/sql/name_hash.h"
#include "common/sql/plain/plain.h"

/* An expression has the traits of plain.h if it is just a column, and these. */
enum {
	TRAIT_RANDOM = 256,        /* it may have another value each time that it is computed */
	TRAIT_RANDOM_LOOKUP = 512, /* it compares a distant column with such a value */
	TRAIT_COLLATE = 1024,      /* it ends with COLLATE, which takes precedence over the other operand's collation */
	TRAIT_CAST_KEY = 2048,     /* it is a row value, of which an element has a rowid that is no mere column */
};

/* Names are kept as their hashes. */
struct plain_column {
	uint64_t table, name; /* 0: it has none */
	unsigned traits;
};

/* What a SELECT or a write adds to the visible columns: those of its tables, and then its results. */
struct plain_scope {
	const struct plain_scope *outer;
	size_t first, end; /* in plain_check.columns */
};

/* The table that the parser has just read. */
struct plain_source {
	bool is_sorted, is_limited;
	bool is_stored; /* SQLite computes each of its rows once */
};

struct plain_check {
	const struct plain_schema *schema;
	struct plain_verdict verdict;
	bool has_given_up;
	size_t work_left;
	unsigned depth;

	struct buf columns; /* struct plain_column; a stack */
	struct buf ctes;    /* select.c */
	size_t last_cte;    /* the innermost visible one, counted from 1; 0: none */
	struct plain_source view;

	/* Without AS, an aggregate in a source is named after its text, which a split changes. */
	struct sql_token unnamed; /* where the last one begins; SQL_TOKEN_END: there is none */
	bool may_use_unnamed;     /* a column's name has a parenthesis, or a join is NATURAL */

	bool allows_random;
	size_t outermost_column;                                           /* the lowest that a name has referred to */
	size_t subqueries, random_calls, aggregates, collated_comparisons; /* read so far */
	size_t json_columns;                                               /* likewise, unless they are parsed */
	struct sql_token aggregate;                                        /* the last one that was read */
};

static inline struct plain_column *plain_columns(const struct plain_check *c)
{
	return (struct plain_column *)(void *)c->columns.data;
}

static inline size_t plain_column_count(const struct plain_check *c)
{
	return c->columns.len / sizeof(struct plain_column);
}

static inline struct sql_token plain_peek(struct sql_lexer l)
{
	return sql_token_take(&l);
}

void plain_refuse(struct plain_check *c, struct sql_token obstacle);
/* The traits are those of values that are compared by the first collation among them. */
void plain_check_collation(struct plain_check *c, unsigned traits);
void plain_give_up(struct plain_check *c, struct sql_lexer *l); /* at its next token; skips the rest of it */
void plain_expect_end(struct plain_check *c, struct sql_lexer l);
/* Before a recursion that reads about so many bytes. If it returns true, decrement `depth` afterwards. */
bool plain_descend(struct plain_check *c, struct sql_lexer *l, size_t bytes);

void plain_push(struct plain_check *c, struct plain_column column);
void plain_pop(struct plain_check *c, size_t first);                          /* all columns from that one on */
unsigned plain_traits(const struct plain_check *c, size_t first, size_t end); /* all that those columns have */
unsigned plain_resolve(struct plain_check *c, const struct plain_scope *scope, uint64_t table,
		       const struct sql_token *name);

/* ---- expression.c: each function takes an expression, and returns its traits */

unsigned plain_take_expression(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope);
void plain_take_condition(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope);
/* For a write whose only table is its target. Terms without a subquery may have any form. */
unsigned plain_take_own_terms(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope);
unsigned plain_compare(struct plain_check *c, struct sql_token op, unsigned left, unsigned right);

/* ---- select.c */

enum plain_role {
	ROLE_OUTERMOST,
	ROLE_SOURCE,     /* the statement knows its columns by their names */
	ROLE_POSITIONAL, /* it is an expression, or a source with a list of columns */
};

/* Pushes the result columns. */
struct plain_source plain_read_select(struct plain_check *c, struct sql_lexer text, const struct plain_scope *outer,
				      enum plain_role role);
void plain_take_with(struct plain_check *c, struct sql_lexer *l);
/* Pushes the columns of the table, view or common table expression that comes next. */
struct plain_source plain_take_table(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope);
void plain_read_update_from(struct plain_check *c, struct sql_lexer from, struct plain_scope *scope);
void plain_take_order_and_limit(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope,
				unsigned result_traits, enum plain_role role);

#endif
