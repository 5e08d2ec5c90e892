/*
 * select_form.h - the clauses and tables of one simple SELECT, as tokens.
 *
 * The text is one that SQLite has prepared, but any bytes are safe. Pure.
 */
#ifndef GRIZZLY_FEDERATION_SELECT_SELECT_FORM_H
#define GRIZZLY_FEDERATION_SELECT_SELECT_FORM_H

#include "common/sql/literal.h"
#include "common/sql/outline.h"

#define SELECT_TABLES_MAX 64     /* SQLite's limit for a join */
#define SELECT_TOKENS_MAX 200000 /* bounds the memory */
#define SELECT_CLAUSES    (CLAUSE_LIMIT + 1)

/* The tokens from `from` up to, but without, `to`. */
struct token_range {
	size_t from, to;
};

static inline bool range_is_empty(struct token_range r)
{
	return r.from >= r.to;
}

struct select_table {
	const char *start; /* of its name, including any "main." */
	const char *end;   /* before any ON */
	struct sql_token name;
	struct sql_token alias;           /* its name, if it has no alias; else SQL_TOKEN_END */
	struct sql_lexer subquery, using; /* without their parentheses; empty: there is none */
	bool has_arguments;
	bool is_natural;
	bool is_left_joined; /* it is the right side of a LEFT JOIN */
	bool is_outer;       /* it is such a table, or comes after one */
};

struct select_form {
	struct select_token {
		struct sql_token t;
		size_t next; /* the following token; after an opening parenthesis, the one after the closing one */
	} * tokens;          /* SQL_TOKEN_END follows the last */
	size_t count, capacity;
	struct token_range clauses[SELECT_CLAUSES]; /* without their keywords; empty: there is none */
	bool is_distinct;
	struct select_table tables[SELECT_TABLES_MAX];
	size_t table_count;
};

/* False: memory is short, or the text has another form: a compound, WITH, no FROM, a table-valued function, RIGHT or
 * FULL JOIN, or a subquery in LIMIT. f borrows the text; free f->tokens in any case. */
bool select_form_read(struct select_form *f, const char *sql, size_t len);
/* The same, but it accepts table-valued functions, and no join in parentheses. It also reads FROM and WHERE of an UPDATE
 * or a DELETE, whose target is the first table. */
bool select_form_read_any(struct select_form *f, struct sql_lexer text);
/* Reads only the tokens, of any statement whose parentheses match. */
bool select_form_read_tokens(struct select_form *f, struct sql_lexer l);

/* Takes the next operand of a compound, and the operator before it. False: ORDER BY, LIMIT or the end comes next. */
bool select_take_operand(struct sql_lexer *compound, struct sql_lexer *operand);
/* Moves to the next definition of a CTE, at any depth. */
bool select_find_definition(struct sql_lexer *l, struct sql_token *name);

/* The index of the first token that begins at or after a position in the text. */
size_t select_token_at(const struct select_form *f, const char *position);
/* SQL_TOKEN_END for any index after the last token. */
const struct sql_token *select_token(const struct select_form *f, size_t i);
bool select_is_word(const struct select_form *f, size_t i, const char *word);
bool select_is_mark(const struct select_form *f, size_t i, char mark);
/* Whether the word occurs in the range, at any depth. */
bool select_has_word(const struct select_form *f, struct token_range r, const char *word);
bool select_has_subquery(const struct select_form *f, struct token_range r);
bool select_subquery_at(const struct select_form *f, size_t i);   /* i is its parenthesis */
size_t select_name_length(const struct select_form *f, size_t i); /* in tokens, of a name such as main.t.x */
bool select_may_be_column(const struct sql_token *t);
/* Whether a plain expression certainly has no affinity and no collation, unlike a column or a CAST. */
bool select_is_computed(const struct select_form *f, struct token_range r);

/* The expression of a result column. If it is shorter than the term, the term's last token may be an alias. */
struct token_range select_without_alias(const struct select_form *f, struct token_range term);
/* Takes the first term of a list from it, and the comma after the term. False: the list is empty. */
bool select_take_term(const struct select_form *f, struct token_range *list, struct token_range *term);

/* These return or append the text of a range. */
struct sql_lexer select_span(const struct select_form *f, struct token_range r);
void select_put(struct buf *out, const struct select_form *f, struct token_range r);
struct sql_limit select_limit(const struct select_form *f);
/* Appends a LIMIT clause that also lets those rows pass which the SELECT's OFFSET skips. */
void select_put_total_limit(struct buf *out, const struct select_form *f);

#endif
