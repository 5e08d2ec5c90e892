/*
 * plain.h - the list of plain statements: those that Grizzly may split, send in parts, or run with lookups by keys.
 *
 * For all others SQLite must run the unchanged text on whole tables. What the parser does not know is not plain, so a
 * gap in it costs only time. A form joins the list only with a generated test that compares it with SQLite.
 *
 * A plain statement has only:
 * - SELECT, DISTINCT, VALUES, inner and left joins, GROUP BY, HAVING, ORDER BY, LIMIT, subqueries, views, common table
 *   expressions that are not recursive, and an outermost UNION ALL without ORDER BY or LIMIT;
 * - operators, CASE, CAST and listed functions, but no COLLATE or window, and a row value only in (a, b) > (?, ?);
 * - in a group, a COLLATE with one of SQLite's own collations at the end of a term of the outermost ORDER BY;
 * - in a source (a view, or a subquery in FROM or WITH), result columns that are a column or have an alias, and
 *   aggregates whose names nothing can use;
 * - in a view or subquery, an alias only after AS or a parenthesis;
 * - a sorted source only where no lookup by keys can change its order, or where that order has no effect;
 * - a generated JSON column in one of SUBTYPE_READERS only inside json() or json_extract();
 * - random values that are merely returned, stored, or sort the outermost SELECT.
 * A part of a write that uses only the changed row may have any form, except a random value in WHERE.
 *
 * The results are meaningful only for a statement that SQLite accepts, but any text is safe. Pure.
 */
#ifndef GRIZZLY_COMMON_SQL_PLAIN_PLAIN_H
#define GRIZZLY_COMMON_SQL_PLAIN_PLAIN_H

#include <stdbool.h>

#include "common/sql/lexer.h"

/* The traits of a column. */
enum {
	PLAIN_COLLATED = 1, /* NOCASE or RTRIM: it may be sorted, grouped, and compared by = outside an OR */
	PLAIN_OPAQUE = 2,   /* it may be returned or computed with, but never be compared, sorted or grouped */
	PLAIN_DISTANT = 4,  /* its table is remote or partitioned */
	PLAIN_HIDDEN = 8,   /* a star leaves it out */
	PLAIN_ROWID = 16,   /* it is a distant table's INTEGER PRIMARY KEY, which has no collation */
	PLAIN_NUMERIC = 32, /* it may have numeric affinity, and so converts a text that it is compared with */
	PLAIN_TEXTUAL = 64, /* it is distant and not numeric, so no numeric column may be a bound of it */
	PLAIN_JSON = 128,   /* its table computes it on each read, perhaps with the JSON subtype */
};

/* The functions that treat an argument differently if it has the JSON subtype. A sent value loses that. */
#define SUBTYPE_READERS                                                                                                \
	"json_array json_array_insert json_group_array json_group_object json_insert json_object json_quote "          \
	"json_replace json_set jsonb_array jsonb_array_insert jsonb_group_array jsonb_group_object jsonb_insert "      \
	"jsonb_object jsonb_replace jsonb_set subtype"

enum plain_function { PLAIN_UNLISTED, PLAIN_DETERMINISTIC, PLAIN_RANDOM };

struct plain_table {
	struct sql_token schema, name; /* a missing schema is SQL_TOKEN_END */
	bool has_arguments;
};

struct plain_check;

struct plain_schema {
	/* Calls plain_add_column() for each column of the table, or plain_add_view(). False: the table is not plain. */
	bool (*describe)(void *arg, struct plain_check *check, const struct plain_table *table);
	void *arg;
	enum plain_function (*classify)(const void *extensions, const char *function); /* sql_function_classify() */
	const void *extensions;
	/* plain_collation_traits(). NULL: a collation may have another meaning where the distant rows are. */
	unsigned (*collation_traits)(const void *extensions, const char *collation);
};

struct plain_verdict {
	bool is_plain;
	struct sql_token obstacle; /* the token that is not on the list, or the name of the view that has it */
	/* A condition compares a distant column with a random value. SQLite draws that value once if the column has an
	 * index, and otherwise for each row, so no copy of the table gives the right result. */
	bool has_random_lookup;
	/* Another operand's collation decides, because a distant rowid has none. Its copy would have BINARY. */
	bool loses_collation;
	bool searches_sorted_source; /* in a way that is not on the list */
};

/* Checks one SELECT, INSERT, UPDATE, DELETE or CREATE TABLE … AS. Without memory, it is not plain. */
struct plain_verdict plain_check(struct sql_lexer statement, const struct plain_schema *schema);

/* For describe(). The view's tables are described in turn. Further columns add their traits to the view's. */
void plain_add_column(struct plain_check *check, const char *name, unsigned traits);
void plain_add_view(struct plain_check *check, const char *create_view);

#endif
