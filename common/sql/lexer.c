/* lexer.c - see lexer.h. Time is linear in the text, because the search for a host looks at a limited number of
 * bytes. */
#include "common/sql/lexer.h"

#include <assert.h>
#include <ctype.h>
#include <sqlite3.h>

/* ---- characters */

static bool is_alpha(char c)
{
	return ((unsigned char)c | 0x20u) - 'a' < 26 || c == '_' || (unsigned char)c >= 0x80;
}

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static bool is_name_byte(char c)
{
	return is_alpha(c) || is_digit(c) || c == '$';
}

static bool begins_byte_order_mark(const char *p, const char *end)
{
	return *p == '\xEF' && end - p >= 3 && memcmp(p, "\xEF\xBB\xBF", 3) == 0;
}

const char *sql_skip_word(const char *p, const char *end)
{
	while (p < end && is_name_byte(*p))
		p++;
	return p;
}

const char *sql_find_closer(const char *p, const char *end, const char *closer)
{
	size_t len = closer[1] == '\0' ? 1 : 2;

	assert(p <= end && closer[len] == '\0');
	p = len == 1 ? memchr(p, closer[0], (size_t)(end - p)) : memmem(p, (size_t)(end - p), closer, len);
	return p != NULL ? p + len : NULL;
}

/* SQLite accepts a vertical tab only after other white space, and reports a syntax error elsewhere. */
inline const char *sql_skip_white(const char *p, const char *end)
{
	while (p < end) {
		if (*p == ' ' || (*p >= '\t' && *p <= '\r'))
			p++;
		else if (begins_byte_order_mark(p, end))
			p += 3;
		else
			break;
	}
	return p;
}

/* As in SQLite, an unclosed comment extends to the end of the text, and a block comment has at least three bytes. */
const char *sql_skip_space(const char *p, const char *end)
{
	const char *closer;

	while ((p = sql_skip_white(p, end)) < end && (*p == '-' || (*p == '/' && end - p >= 3)) &&
	       (closer = sql_closer(p, end)) != NULL) {
		if ((p = sql_find_closer(p + 2, end, closer)) == NULL)
			return end;
	}
	return p;
}

const char *sql_skip_blank(const char *p, const char *end)
{
	while ((p = sql_skip_space(p, end)) < end && *p == ';')
		p++;
	return p;
}

/* ---- literals, quotes and parameters */

static bool begins_number(const char *p, const char *end)
{
	return is_digit(*p) || (*p == '.' && p + 1 < end && is_digit(p[1]));
}

static const char *skip_digits(const char *p, const char *end, bool allows_underscores)
{
	while (p < end && (is_digit(*p) || (*p == '_' && allows_underscores)))
		p++;
	return p;
}

static const char *skip_exponent(const char *p, const char *end)
{
	const char *digits;

	if (end - p < 2 || (*p | 0x20) != 'e')
		return p;
	digits = p + 1 + (p[1] == '+' || p[1] == '-');
	return digits < end && is_digit(*digits) ? skip_digits(digits, end, true) : p;
}

/* Returns p if no hexadecimal number begins there. */
static const char *skip_hexadecimal(const char *p, const char *end)
{
	if (end - p < 3 || *p != '0' || (p[1] | 0x20) != 'x' || !isxdigit((unsigned char)p[2]))
		return p;
	for (p += 2; p < end && isxdigit((unsigned char)*p);)
		p++;
	return p;
}

/* Letters after a number belong to it, and make it invalid. */
static const char *skip_number(const char *p, const char *end)
{
	const char *hex_end = skip_hexadecimal(p, end);

	if (hex_end > p)
		return sql_skip_word(hex_end, end);
	p = skip_digits(p, end, true);
	if (p < end && *p == '.')
		p = skip_digits(p + 1, end, true);
	return sql_skip_word(skip_exponent(p, end), end);
}

/* A name that begins with an underscore is no keyword, so after a number it can only be an alias. */
bool sql_token_may_hide_keyword(const struct sql_token *t)
{
	const char *rest = t->kind == SQL_TOKEN_NUMBER ? skip_hexadecimal(t->start, t->end) : t->start;

	return rest != t->start && rest < t->end && *rest != '_';
}

/* The position after the closing quote; NULL if there is none. A doubled quote is content, except in […]. */
static const char *find_closed(const char *p, const char *end)
{
	const char *closer = sql_closer(p, end);

	assert(sql_is_quote(*p));
	do
		p = sql_find_closer(p + 1, end, closer);
	while (p != NULL && p < end && *p == *closer && *p != ']');
	return p;
}

/* As SQLite has it: $name, :name, @name and #name may hold :: and end with (anything). */
static const char *skip_variable(const char *p, const char *end)
{
	bool named = false;

	for (p++; p < end; p++) {
		if (is_name_byte(*p)) {
			named = true;
		} else if (*p == '(' && named) {
			while (p < end && *p != ')' && *p != ' ' && !(*p >= '\t' && *p <= '\r'))
				p++;
			return p < end && *p == ')' ? p + 1 : p;
		} else if (*p == ':' && p + 1 < end && p[1] == ':') {
			p++;
		} else {
			break;
		}
	}
	return p;
}

/* ---- references */

/* Behind "digits@" after the colon at p; NULL: something else stands there. */
static const char *skip_port(const char *p, const char *end)
{
	const char *digits = ++p;

	while (p < end && is_digit(*p))
		p++;
	return p > digits && p < end && *p == '@' ? p + 1 : NULL;
}

/* The colon behind a host that begins at p; NULL: none. A name may not hold --, which begins a comment. */
static const char *find_host_end(const char *p, const char *end)
{
	const char *start = p;

	if (*p == '[') {
		p = find_closed(p, end - p > SQL_HOST_MAX + 2 ? p + SQL_HOST_MAX + 2 : end);
		return p != NULL && p < end && *p == ':' ? p : NULL;
	}
	while (p < end && p - start <= SQL_HOST_MAX &&
	       (((unsigned char)*p < 0x80 && is_alpha(*p)) || is_digit(*p) || *p == '.' || *p == '-')) {
		if (p[0] == '-' && p + 1 < end && p[1] == '-')
			return NULL;
		p++;
	}
	return p < end && p > start && *p == ':' ? p : NULL;
}

int sql_shown_len(const char *start, const char *end)
{
	return end - start > 100 ? 100 : (int)(end - start);
}

/* The token's start, host_end and table_start are set. */
static enum db_err lex_table(struct sql_token *t, const char *end, struct errmsg *em)
{
	const char *p = t->table_start;

	if (p < end && sql_is_quote(*p)) {
		t->end = find_closed(p, end);
		if (t->end == NULL)
			return errmsg_set(em, DB_INVALID, "the table's name after \"%.*s\" is not closed",
					       sql_shown_len(t->start, p), t->start);
		if (t->end - p == 2)
			return errmsg_set(em, DB_INVALID, "the table's name after \"%.*s\" is empty",
					       sql_shown_len(t->start, p), t->start);
	} else if (p < end && is_alpha(*p)) {
		t->end = sql_skip_word(p, end);
	} else {
		return errmsg_set(em, DB_INVALID,
				       "after \"%.*s\" a table's name is expected (in quotes if it is not a plain one)",
				       sql_shown_len(t->start, p), t->start);
	}
	if (t->end < end && *t->end == '.')
		return errmsg_set(em, DB_INVALID,
				       "no \".\" may follow \"%.*s\": a table of another node is named without its "
				       "schema, and its columns by its alias or the bare table name",
				       sql_shown_len(t->start, t->end), t->start);
	return DB_OK;
}

/* True when the token at t->start is a reference, good or bad. */
static bool looks_like_ref(struct sql_token *t, const char *end)
{
	t->host_end = find_host_end(t->start, end);
	t->table_start = t->host_end != NULL ? skip_port(t->host_end, end) : NULL;
	return t->table_start != NULL;
}

bool sql_token_open_quoted_ref(const struct sql_token *t, struct sql_token *ref)
{
	if (t->kind != SQL_TOKEN_QUOTED || find_closed(t->start, t->end) == NULL)
		return false;
	*ref = (struct sql_token){.kind = SQL_TOKEN_REF, .start = t->start + 1, .end = t->end - 1};
	return looks_like_ref(ref, ref->end) && ref->table_start < ref->end;
}

bool sql_token_is_quoted_ref(const struct sql_token *t)
{
	return sql_token_open_quoted_ref(t, &(struct sql_token){0});
}

/* A parameter of digits with an @ behind it is no SQL: somebody meant a reference. */
static enum db_err lex_variable(struct sql_token *t, const char *end, struct errmsg *em)
{
	const char *table;

	t->kind = SQL_TOKEN_VARIABLE;
	t->end = skip_variable(t->start, end);
	if (*t->start != ':')
		return DB_OK;
	table = skip_port(t->start, end);
	if (table == NULL)
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			       "before \"%.*s\" a host is expected: a name, an IPv4 address, or an IPv6 address in []",
			       sql_shown_len(t->start, table), t->start);
}

/* ---- tokens */

static const char *skip_mark(const char *p, const char *end)
{
	const char second = p + 1 < end ? p[1] : '\0';

	switch (*p) {
	case '-':
		return second == '>' ? p + 2 + (p + 2 < end && p[2] == '>') : p + 1;
	case '<':
		return p + 1 + (second == '=' || second == '>' || second == '<');
	case '>':
		return p + 1 + (second == '=' || second == '>');
	case '=':
	case '!':
		return p + 1 + (second == '=');
	case '|':
		return p + 1 + (second == '|');
	default:
		return p + 1;
	}
}

enum db_err sql_token_read(struct sql_lexer *l, struct sql_token *t, struct errmsg *em)
{
	const char *p = sql_skip_space(l->p, l->end), *end = l->end;
	enum db_err err = DB_OK;

	*t = (struct sql_token){.kind = SQL_TOKEN_MARK, .start = p, .end = p + (p < end)};
	if (p == end) {
		t->kind = SQL_TOKEN_END;
	} else if ((*p == '[' || is_alpha(*p) || is_digit(*p)) && looks_like_ref(t, end)) {
		t->kind = SQL_TOKEN_REF;
		err = lex_table(t, end, em);
	} else if (sql_is_quote(*p)) {
		t->kind = SQL_TOKEN_QUOTED;
		if ((t->end = find_closed(p, end)) == NULL)
			t->end = end;
	} else if ((*p | 0x20) == 'x' && p + 1 < end && p[1] == '\'') {
		t->kind = SQL_TOKEN_BLOB;
		if ((t->end = sql_find_closer(p + 2, end, "'")) == NULL)
			t->end = end;
	} else if (is_alpha(*p)) {
		t->kind = SQL_TOKEN_WORD;
		t->end = sql_skip_word(p, end);
	} else if (begins_number(p, end)) {
		t->kind = SQL_TOKEN_NUMBER;
		t->end = skip_number(p, end);
	} else if (*p == '?') {
		t->kind = SQL_TOKEN_VARIABLE;
		t->end = skip_digits(t->end, end, false);
	} else if (*p == ':' || *p == '@' || *p == '$' || *p == '#') {
		err = lex_variable(t, end, em);
	} else {
		t->end = skip_mark(p, end);
	}
	if (err != DB_OK)
		*t = (struct sql_token){.kind = SQL_TOKEN_REF, .start = p, .end = end};
	l->p = t->end;
	return err;
}

bool sql_token_next(struct sql_lexer *l, struct sql_token *t)
{
	return sql_token_read(l, t, NULL) == DB_OK && t->kind != SQL_TOKEN_END;
}

bool sql_token_next_outer(struct sql_lexer *l, struct sql_token *t)
{
	struct sql_token inner;

	if (!sql_token_next(l, t))
		return false;
	for (ptrdiff_t depth = sql_token_is_mark(t, '('); depth > 0 && sql_token_next(l, &inner);)
		depth += sql_token_is_mark(&inner, '(') - sql_token_is_mark(&inner, ')');
	return true;
}

bool sql_next_parameter(struct sql_lexer *l, struct sql_token *t)
{
	while (sql_token_next(l, t))
		if (t->kind == SQL_TOKEN_VARIABLE)
			return true;
	return false;
}

struct sql_token sql_token_take(struct sql_lexer *l)
{
	struct sql_token t;

	sql_token_read(l, &t, NULL);
	return t;
}

/* ---- comparing */

static bool is_listed(const struct sql_token *t, const char *list)
{
	size_t len = (size_t)(t->end - t->start);

	for (const char *p = list, *end; *p != '\0'; p = end + (*end == ' ')) {
		end = strchrnul(p, ' ');
		if ((size_t)(end - p) == len && strncasecmp(t->start, p, len) == 0)
			return true;
	}
	return false;
}

bool sql_token_is_any(const struct sql_token *t, const char *keywords)
{
	return t->kind == SQL_TOKEN_WORD && is_listed(t, keywords);
}

bool sql_name_is_any(const char *name, const char *names)
{
	return is_listed(&(struct sql_token){.start = name, .end = name + strlen(name)}, names);
}

bool sql_token_is_operator(const struct sql_token *t, const char *operators)
{
	return t->kind == SQL_TOKEN_MARK && is_listed(t, operators);
}

bool sql_token_is_literal(const struct sql_token *t)
{
	return t->kind == SQL_TOKEN_QUOTED ? *t->start == '\''
					   : t->kind == SQL_TOKEN_NUMBER || t->kind == SQL_TOKEN_BLOB;
}

bool sql_token_is_name(const struct sql_token *t)
{
	return t->kind == SQL_TOKEN_WORD || t->kind == SQL_TOKEN_QUOTED;
}

/* A cursor over the bytes of a name without its quotes. */
struct name {
	const char *p, *end;
	char doubled; /* the quote that is written twice inside the name; 0: none */
};

static inline struct name name_of(const char *start, const char *end, bool is_quoted)
{
	if (!is_quoted)
		return (struct name){start, end, '\0'};
	return (struct name){start + 1, end - (end - start > 1), *start == '[' ? '\0' : *start};
}

static inline char next_byte(struct name *n)
{
	char c = *n->p++;

	n->p += c == n->doubled && c != '\0' && n->p < n->end;
	return c;
}

static inline char lower(char c)
{
	return c >= 'A' && c <= 'Z' ? (char)(c + 32) : c;
}

static inline bool same_name(struct name a, struct name b)
{
	while (a.p < a.end && b.p < b.end)
		if (lower(next_byte(&a)) != lower(next_byte(&b)))
			return false;
	return a.p == a.end && b.p == b.end;
}

bool sql_token_names_rowid(const struct sql_token *t)
{
	return sql_token_is_named(t, "rowid") || sql_token_is_named(t, "oid") || sql_token_is_named(t, "_rowid_");
}

bool sql_token_same_name(const struct sql_token *a, const struct sql_token *b)
{
	return same_name(name_of(a->start, a->end, a->kind == SQL_TOKEN_QUOTED),
			 name_of(b->start, b->end, b->kind == SQL_TOKEN_QUOTED));
}

bool sql_token_is_named(const struct sql_token *t, const char *name)
{
	return sql_take_name(&(struct sql_lexer){t->start, t->end}, name);
}

size_t sql_unquote(char *out, const char *start, const char *end)
{
	struct name n = name_of(start, end, start < end && sql_is_quote(*start));
	size_t len = 0;

	while (n.p < n.end)
		out[len++] = next_byte(&n);
	out[len] = '\0';
	return len;
}

char *sql_token_name(const struct sql_token *t)
{
	char *name = sqlite3_malloc64((size_t)(t->end - t->start) + 1);

	if (name != NULL)
		sql_unquote(name, t->start, t->end);
	return name;
}

/* ---- matching */

/* Most calls fail at the first letter, so that is tested before the name is read. */
static inline bool take_name(struct sql_lexer *l, const char *name, char separator, bool allows_quotes)
{
	const char *p = sql_skip_space(l->p, l->end), *end;
	bool is_quoted = allows_quotes && p < l->end && sql_is_quote(*p);

	if (p == l->end || (!is_quoted && lower(*p) != lower(*name)))
		return false;
	end = is_quoted ? find_closed(p, l->end) : sql_skip_word(p, l->end);
	if (end == NULL || !same_name(name_of(p, end, is_quoted), name_of(name, strchrnul(name, separator), false)))
		return false;
	l->p = end;
	return true;
}

bool sql_token_is_named_any(const struct sql_token *t, const char *names)
{
	for (const char *p = names; *p != '\0'; p = strchrnul(p, ' '), p += *p == ' ')
		if (take_name(&(struct sql_lexer){t->start, t->end}, p, ' ', true))
			return true;
	return false;
}

bool sql_take_name(struct sql_lexer *l, const char *name)
{
	return take_name(l, name, '\0', true);
}

static inline bool take_words(struct sql_lexer *l, const char *words, bool allows_quotes)
{
	struct sql_lexer ahead = *l;

	for (; take_name(&ahead, words, ' ', allows_quotes); words++) {
		if ((words = strchr(words, ' ')) == NULL) {
			*l = ahead;
			return true;
		}
	}
	return false;
}

bool sql_take(struct sql_lexer *l, const char *words)
{
	return take_words(l, words, true);
}

bool sql_take_keyword(struct sql_lexer *l, const char *words)
{
	return take_words(l, words, false);
}

bool sql_comes_next(struct sql_lexer l, const char *words)
{
	return sql_take_keyword(&l, words);
}

bool sql_take_mark(struct sql_lexer *l, char mark)
{
	struct sql_token t = {.kind = SQL_TOKEN_MARK, .start = sql_skip_space(l->p, l->end)};

	if (t.start == l->end || *t.start != mark)
		return false;
	t.end = skip_mark(t.start, l->end);
	if (!sql_token_is_mark(&t, mark) || begins_number(t.start, l->end))
		return false;
	l->p = t.end;
	return true;
}

bool sql_take_parentheses(struct sql_lexer *l)
{
	struct sql_lexer ahead = *l;
	struct sql_token t;

	return sql_take_mark(&ahead, '(') && sql_token_next_outer(l, &t);
}

struct sql_token sql_take_qualified(struct sql_lexer *l, struct sql_token *schema)
{
	const struct sql_token first = sql_token_take(l);
	const bool has_schema = sql_take_mark(l, '.');

	*schema = has_schema ? first : (struct sql_token){0};
	return has_schema ? sql_token_take(l) : first;
}

/* ---- whole texts */

bool sql_has_name(const char *sql, const char *name)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_token t;

	while (sql_token_next(&l, &t))
		if (sql_token_is_named(&t, name))
			return true;
	return false;
}

bool sql_has_token(const char *sql, const char *end, const char *keywords)
{
	struct sql_lexer l = {sql, end};
	struct sql_token t;

	while (sql_token_next(&l, &t))
		if (sql_token_is_any(&t, keywords))
			return true;
	return false;
}

bool sql_has_phrase(const char *sql, const char *end, const char *words)
{
	struct sql_lexer l = {sql, end};

	for (struct sql_token t; !sql_comes_next(l, words);)
		if (!sql_token_next(&l, &t))
			return false;
	return true;
}

/* A word may directly follow a byte order mark, and the digits of ?1 or 0x1. */
bool sql_has_word(const char *sql, const char *end, const char *prefix)
{
	const size_t len = strlen(prefix);

	for (const char *p = sql; (size_t)(end - p) >= len;) {
		const char *hex_end = skip_hexadecimal(p, end);

		if (strncasecmp(p, prefix, len) == 0)
			return true;
		if (hex_end > p)
			p = hex_end;
		else if (begins_byte_order_mark(p, end))
			p += 3;
		else if (*p == '?')
			p = skip_digits(p + 1, end, false);
		else
			p = is_name_byte(*p) ? sql_skip_word(p, end) : p + 1;
	}
	return false;
}

bool sql_has_ref(const char *sql, const char *end)
{
	struct sql_lexer l = {sql, end};
	struct sql_token t;

	if (memchr(sql, '@', (size_t)(end - sql)) == NULL)
		return false;
	while (sql_token_next(&l, &t) && t.kind != SQL_TOKEN_REF)
		continue;
	return t.kind == SQL_TOKEN_REF;
}
