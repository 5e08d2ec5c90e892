/*
 * key_query.h - turns a SELECT that locks its rows into one that also returns their primary keys.
 *
 * The keys follow the SELECT's own columns, so aliases and positions keep their meaning. They need nothing but the
 * rowids, so SQLite chooses the same plan for a main SELECT over tables. For any other, see tie_breakers.h.
 */
#ifndef GRIZZLY_ENGINE_LOCKS_KEY_QUERY_H
#define GRIZZLY_ENGINE_LOCKS_KEY_QUERY_H

#include "common/api/answer.h"
#include "common/sql/lock_clause.h"
#include "common/sql/outline.h"
#include "engine/claims/finder/schema.h"

#define LOCKED_TABLES_MAX SQL_JOIN_TABLES_MAX

/* SKIP LOCKED first looks at so many rows, because SQLite sorts far less with a LIMIT than without. */
#define FIRST_CANDIDATES  64
#define CANDIDATES_GROWTH 16

#define NO_PICKS "(0 = 1)" /* SQLite's parser would drop the parameters of `0 AND …`. */

/* These hide a condition on keys from the planner. A unary plus would too, but SQLite would then need to know whether IN
 * is NULL or false, and would compare each other row with all keys of several columns. */
#define FILTER_BEGIN "CASE WHEN ("
#define FILTER_END   ") THEN 1 END"

/* The causes in `inexact` that the text alone does not show. */
#define INEXACT_AGGREGATE  "an aggregate"
#define INEXACT_CORRELATED "a correlated subquery"
#define INEXACT_VOLATILE   "an extension's function that is not deterministic"
#define INEXACT_SECOND     "another SKIP LOCKED in its statement"
#define INEXACT_OFFSET     "an OFFSET above 0, or a LIMIT of NULL"
#define INEXACT_NULL       "a NULL in a primary key"
#define INEXACT_SOURCE     "a view, a subquery, a join in parentheses, or a virtual or temporary table in FROM"
#define INEXACT_TOO_MANY   "more than 10000 rows; add a LIMIT"

enum key_query_form {
	KEYS_OF_RESULT,  /* each row of the result has one row of each table */
	KEYS_OF_MATCHES, /* rows are grouped or chosen at random, so all that match FROM and WHERE are locked */
	KEYS_UNKNOWN,    /* the tables that the statement names are locked */
};

struct key_query {
	enum key_query_form form;
	const char *inexact;                   /* names what SKIP LOCKED cannot do exactly; NULL: nothing */
	struct sql_token unknown_table;        /* follows OF but not FROM; its start is NULL if there is none */
	struct sql_lexer with;                 /* of the whole statement */
	struct sql_lexer columns, from, where; /* without their keywords */
	struct sql_lexer order;                /* all between WHERE and LIMIT */
	struct sql_lexer limit;                /* without its keyword */
	struct locked_table {
		const struct claim_table *table;
		struct sql_token name, alias;
		bool is_in_main; /* the statement says so */
	} tables[LOCKED_TABLES_MAX];
	size_t table_count;
	bool has_outer_join;
	bool is_main;       /* it is no subquery, CTE or part of a write */
	bool follows_write; /* it is in RETURNING, and so sees changes that no key query can */
	int key_count;      /* columns of all tables */
};

/* The statement has no lock clauses any more, and clause->select points into it. db describes the tables. */
void key_query_read(struct key_query *q, struct sql_lexer statement, const struct lock_clause *clause,
		    const struct claim_schema *schema, sqlite3 *db);
void key_query_widen(struct key_query *q, enum key_query_form form, const char *cause);
/* The key query of this form has random values, so the statement would find other rows. Chooses the next form. */
void key_query_widen_for_random(struct key_query *q);

/* SQLite has taken a name in double quotes for a string in the key query. Returns whether that may be a column of an
 * outer query or an omitted alias, given whether the whole statement has such strings too. */
bool key_query_may_lack_name(const struct key_query *q, enum lock_policy policy, bool statement_has_strings);

/* Whether the clause is refused. If so, it sets *error. */
bool key_query_is_refused(const struct key_query *q, enum lock_policy policy, bool is_advisory,
			  struct query_error *error);

/* Appends a SELECT that returns a row if the columns have an aggregate. False: they cannot have one. */
bool key_query_put_aggregate_test(struct buf *out, const struct key_query *q);
/* The keys are the last columns, by table and then by column number. If limit_parameter is not 0, it replaces the
 * LIMIT, whose value or -1 is returned just before the keys. That is NULL if there is an OFFSET above 0. */
void key_query_put(struct buf *out, const struct key_query *q, int limit_parameter);

void key_query_put_limit(struct buf *out, const struct key_query *q); /* appends that value alone */

/* Appends the name of a key's column, or of several with commas. */
void key_query_put_columns(struct buf *out, const struct locked_table *t, uint64_t columns);
/* Appends the condition that the table's key is in a list of literals, such as (1, 'a'), (2, 'b'). */
void key_query_put_in(struct buf *out, const struct locked_table *t, const struct buf *keys);
/* Appends the statement, with a further condition for the SELECT that begins at `select`. */
void key_query_put_restricted(struct buf *out, struct sql_lexer statement, const char *select,
			      const struct buf *condition);

/* Whether a statement's leading WITH defines the name; whether a part of the statement reads one of those CTEs. */
bool with_defines(struct sql_lexer with, const struct sql_token *name);
bool with_is_read_by(struct sql_lexer with, struct sql_lexer part);
bool key_query_reads_cte(const struct key_query *q); /* the same for its SELECT */

#endif
