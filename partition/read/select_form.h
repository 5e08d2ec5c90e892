/*
 * select_form.h - the clauses and tables of one simple SELECT, as tokens, for split.c.
 *
 * The text is one that SQLite has prepared, but any bytes are safe. Pure.
 */
#ifndef GRIZZLY_PARTITION_READ_SELECT_FORM_H
#define GRIZZLY_PARTITION_READ_SELECT_FORM_H

#include "common/base/buf.h"
#include "common/sql/outline.h"

#define SELECT_TABLES_MAX 64     /* SQLite's limit for a join */
#define SELECT_TOKENS_MAX 200000 /* bounds the memory */
#define SELECT_CLAUSES    (CLAUSE_LIMIT + 1)

/* The tokens from `from` up to, but without, `to`. */
struct token_range {
	size_t from, to;
};

struct select_table {
	const char *start; /* of its name, including any "main." */
	struct sql_token name;
	struct sql_token alias; /* its name, if it has no alias */
	bool is_outer;          /* it is the right side of a LEFT JOIN, or comes after one */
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

/* False: memory is short, or the text has another form: a compound, WITH, no FROM, anything but names in FROM, NATURAL,
 * USING, RIGHT or FULL JOIN, or a subquery outside FROM and WHERE. f borrows the text; free f->tokens in any case. */
bool select_form_read(struct select_form *f, const char *sql, size_t len);

/* SQL_TOKEN_END for any index after the last token. */
const struct sql_token *select_token(const struct select_form *f, size_t i);
bool select_is_word(const struct select_form *f, size_t i, const char *word);
bool select_is_mark(const struct select_form *f, size_t i, char mark);
/* Whether the word occurs in the range, at any depth. */
bool select_has_word(const struct select_form *f, struct token_range r, const char *word);
bool select_has_subquery(const struct select_form *f, struct token_range r);

/* Takes the first term of a list from it, and the comma after the term. False: the list is empty. */
bool select_take_term(const struct select_form *f, struct token_range *list, struct token_range *term);

/* Appends the text of a range. */
void select_put(struct buf *out, const struct select_form *f, struct token_range r);

#endif
