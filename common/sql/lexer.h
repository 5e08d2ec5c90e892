/*
 * lexer.h - reads SQL text as tokens, for code that must understand a statement without preparing it.
 *
 * Tokens begin and end exactly where they do for the SQLite that the process has loaded. Kinds of numbers and operators
 * are not distinguished. One token is Grizzly's own: host:port@table, a reference to a table of another cluster. A
 * malformed reference is the only error.
 *
 * A lexer is a cursor over borrowed text; copy it to look ahead. All functions are pure and never read at or after end.
 */
#ifndef GRIZZLY_COMMON_SQL_LEXER_H
#define GRIZZLY_COMMON_SQL_LEXER_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>

#include "common/base/err.h"

#define SQL_HOST_MAX   253 /* bytes of a DNS name; the code that reads the token reports a longer host */
#define SQL_COLLATIONS "BINARY NOCASE RTRIM" /* SQLite's own */

enum sql_token_kind {
	SQL_TOKEN_END,
	SQL_TOKEN_WORD,   /* a name or keyword without quotes */
	SQL_TOKEN_QUOTED, /* "…", `…`, […] or '…' */
	SQL_TOKEN_NUMBER,
	SQL_TOKEN_BLOB,     /* x'…' */
	SQL_TOKEN_VARIABLE, /* a bind parameter */
	SQL_TOKEN_REF,      /* host:port@table */
	SQL_TOKEN_MARK,     /* anything else: ( ) , ; . and operators */
};

struct sql_token {
	enum sql_token_kind kind;
	const char *start, *end;
	const char *host_end;    /* SQL_TOKEN_REF: the colon after the host */
	const char *table_start; /* SQL_TOKEN_REF: the byte after the @ */
};

struct sql_lexer {
	const char *p, *end;
};

#define SPAN(l) (int)((l).end - (l).p), (l).p /* the arguments for "%.*s" */

/* ---- characters; the splitter shares these rules */

/* If a quote or a comment begins at p, returns the text that closes it; else NULL. */
static inline const char *sql_closer(const char *p, const char *end)
{
	switch (*p) {
	case '\'':
		return "'";
	case '"':
		return "\"";
	case '`':
		return "`";
	case '[':
		return "]";
	case '-':
		return p + 1 < end && p[1] == '-' ? "\n" : NULL;
	case '/':
		return p + 1 < end && p[1] == '*' ? "*/" : NULL;
	default:
		return NULL;
	}
}

static inline bool sql_is_quote(char c)
{
	return c == '\'' || c == '"' || c == '`' || c == '[';
}

/* The position after the first occurrence of closer; NULL if there is none. */
const char *sql_find_closer(const char *p, const char *end, const char *closer);

/* Each of these returns the first position at or after p that it does not skip. */
const char *sql_skip_word(const char *p, const char *end);  /* the bytes of a name without quotes */
const char *sql_skip_white(const char *p, const char *end); /* white space and byte order marks */
const char *sql_skip_space(const char *p, const char *end); /* those, and comments */
const char *sql_skip_blank(const char *p, const char *end); /* those, and semicolons: all that is no statement */

/* ---- tokens */

/* Reads the next token; at the end of the text that is always SQL_TOKEN_END. A malformed reference gives DB_INVALID and
 * an SQL_TOKEN_REF that extends to the end of the text. em may be NULL. */
enum db_err sql_token_read(struct sql_lexer *l, struct sql_token *t, struct errmsg *em);
/* The same for loops. Returns false at the end of the text and at a malformed reference. */
bool sql_token_next(struct sql_lexer *l, struct sql_token *t);
/* The same, but after an opening parenthesis the lexer moves on past the matching one. */
bool sql_token_next_outer(struct sql_lexer *l, struct sql_token *t);
bool sql_next_parameter(struct sql_lexer *l, struct sql_token *t); /* skips all other tokens */
/* The next token, for callers that treat a malformed reference like a valid one. */
struct sql_token sql_token_take(struct sql_lexer *l);

/* Ignores case. Most calls fail at the first letter. */
static inline bool sql_token_is_word(const struct sql_token *t, const char *keyword)
{
	size_t len = (size_t)(t->end - t->start);

	return t->kind == SQL_TOKEN_WORD && (*t->start | 0x20) == (*keyword | 0x20) && strlen(keyword) == len &&
	       strncasecmp(t->start, keyword, len) == 0;
}

/* For the marks of one byte. As in SQLite, == is another spelling of =. */
static inline bool sql_token_is_mark(const struct sql_token *t, char mark)
{
	return t->kind == SQL_TOKEN_MARK && *t->start == mark && (t->end - t->start == 1 || mark == '=');
}

/* Whether it is one of the keywords, which are separated by single spaces. */
bool sql_token_is_any(const struct sql_token *t, const char *keywords);
bool sql_name_is_any(const char *name, const char *names); /* the same for a name without quotes */
/* The same for marks of any length, as in "-> ->>". */
bool sql_token_is_operator(const struct sql_token *t, const char *operators);
/* Whether it is an invalid number that SQLite 3.40 reads as two tokens, such as 0x1IN. */
bool sql_token_may_hide_keyword(const struct sql_token *t);
bool sql_token_is_literal(const struct sql_token *t); /* a number, a string or a blob */
bool sql_token_is_name(const struct sql_token *t);    /* SQL_TOKEN_WORD or SQL_TOKEN_QUOTED */
/* Whether it is "host:port@table", in any quotes. The second sets *ref to the text between the quotes. */
bool sql_token_is_quoted_ref(const struct sql_token *t);
bool sql_token_open_quoted_ref(const struct sql_token *t, struct sql_token *ref);
/* These three ignore quotes and case, as SQL does when it compares names. */
bool sql_token_is_named(const struct sql_token *t, const char *name);
bool sql_token_is_named_any(const struct sql_token *t, const char *names); /* separated by single spaces */
bool sql_token_same_name(const struct sql_token *a, const struct sql_token *b);
bool sql_token_names_rowid(const struct sql_token *t); /* by one of its three names */

/* Copies a name or string without its quotes, and returns its length. out needs end - start + 1 bytes. */
size_t sql_unquote(char *out, const char *start, const char *end);
/* The same in new memory, for sqlite3_free(). NULL: out of memory. */
char *sql_token_name(const struct sql_token *t);

/* ---- matching: each function advances the lexer only if it returns true */

/* words are separated by single spaces, as in "IF NOT EXISTS". Each is compared as by sql_token_is_named(). */
bool sql_take(struct sql_lexer *l, const char *words);
/* The same where a name may stand too: a word in quotes does not match. */
bool sql_take_keyword(struct sql_lexer *l, const char *words);
bool sql_comes_next(struct sql_lexer l, const char *words); /* whether sql_take_keyword() would match */
bool sql_take_name(struct sql_lexer *l, const char *name);  /* one name, which may contain spaces */
bool sql_take_mark(struct sql_lexer *l, char mark);
/* Takes an opening parenthesis and all up to the matching one, or up to the end of the text if that is missing. */
bool sql_take_parentheses(struct sql_lexer *l);
/* Takes [schema.]name, whatever the tokens are, and returns the name. A missing schema is SQL_TOKEN_END. */
struct sql_token sql_take_qualified(struct sql_lexer *l, struct sql_token *schema);

/* ---- whole texts */

/* Whether a word that begins with prefix (ASCII, in any case) occurs anywhere, even in quotes or comments. SQL has no
 * escapes in names, so a text cannot hide such a name from this search. */
bool sql_has_word(const char *sql, const char *end, const char *prefix);
/* Whether sql_token_is_any() holds for one of the text's tokens. */
bool sql_has_token(const char *sql, const char *end, const char *keywords);
bool sql_has_name(const char *sql, const char *name); /* the same for sql_token_is_named() */
/* Whether sql_comes_next() holds anywhere in the text. */
bool sql_has_phrase(const char *sql, const char *end, const char *words);
/* Whether the text has a host:port@table, valid or malformed. */
bool sql_has_ref(const char *sql, const char *end);
/* How many bytes of a piece of SQL an error message quotes, for "%.*s". */
int sql_shown_len(const char *start, const char *end);

#endif
