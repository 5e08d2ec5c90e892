/* splitter.c - see splitter.h. */
#include "common/sql/splitter.h"

#include <assert.h>
#include <ctype.h>
#include <string.h>

#define KEYWORD_BYTES_MAX 9 /* TEMPORARY */

enum split_stage splitter_advance(enum split_stage stage, const struct sql_token *t)
{
	if (sql_token_is_mark(t, ';'))
		return stage >= SPLIT_TRIGGER ? SPLIT_STEP_ENDED : SPLIT_BLANK;
	switch (stage) {
	case SPLIT_BLANK:
	case SPLIT_EXPLAIN:
		if (sql_token_is_word(t, "EXPLAIN") ||
		    (stage == SPLIT_EXPLAIN && (sql_token_is_word(t, "QUERY") || sql_token_is_word(t, "PLAN"))))
			return SPLIT_EXPLAIN;
		return sql_token_is_word(t, "CREATE") ? SPLIT_CREATE : SPLIT_PLAIN;
	case SPLIT_CREATE:
		if (sql_token_is_word(t, "TEMP") || sql_token_is_word(t, "TEMPORARY"))
			return SPLIT_CREATE;
		return sql_token_is_word(t, "TRIGGER") ? SPLIT_TRIGGER : SPLIT_PLAIN;
	case SPLIT_STEP_ENDED:
		return sql_token_is_word(t, "END") ? SPLIT_PLAIN : SPLIT_TRIGGER;
	default:
		return stage;
	}
}

/* In SQLite, the name of a parameter may end with any bytes in parentheses, as in ":a([)". This looks back from p, and
 * is exact for valid SQL. There an @ follows a digit only in host:port@table. */
static bool opens_parameter_suffix(const char *text, const char *p)
{
	const char *name = p;

	if (*p != '(')
		return false;
	while (name > text && sql_skip_word(name - 1, name) == name)
		name--;
	if (name < p && *sql_skip_white(name, p) == '$')
		return true;
	if (name > text && name[-1] == '@')
		return name - 1 == text || !isdigit((unsigned char)name[-2]);
	return name > text && (name[-1] == ':' || name[-1] == '#');
}

/* Skips the bytes that can neither change the stage nor open a quote, a comment or a parameter's suffix. */
static const char *skip_irrelevant(enum split_stage stage, const char *text, const char *p, const char *end)
{
	if (stage != SPLIT_PLAIN && stage != SPLIT_TRIGGER)
		return sql_skip_white(p, end);
	while (p + 1 < end && *p != ';' && sql_closer(p, end) == NULL && !opens_parameter_suffix(text, p))
		p++;
	return p;
}

/* The closer of the quote, comment or parameter's suffix that opens at p; NULL: none does. */
static const char *closer_at(const char *text, const char *p, const char *end)
{
	return opens_parameter_suffix(text, p) ? ")" : sql_closer(p, end);
}

static const char *skip_opener(const char *p)
{
	return p + (*p == '-' || *p == '/' ? 2 : 1);
}

/* Reads a word, a mark, or the opening of a quote or comment. Returns NULL if its meaning depends on the bytes that
 * have not arrived yet. */
static const char *scan_token(struct splitter *s, const char *text, const char *p, const char *end)
{
	struct sql_token t = {.kind = SQL_TOKEN_MARK, .start = p, .end = p + 1};
	const char *word_end;

	s->closer = closer_at(text, p, end);
	if (s->closer != NULL && !sql_is_quote(*p))
		return skip_opener(p);
	if (s->closer == NULL && *p != ';') {
		if ((word_end = sql_skip_word(p, end)) > p)
			t = (struct sql_token){.kind = SQL_TOKEN_WORD, .start = p, .end = word_end};
		if (t.end == end && end - p <= KEYWORD_BYTES_MAX)
			return NULL;
	}
	s->stage = splitter_advance(s->stage, &t);
	return t.end;
}

size_t splitter_scan(struct splitter *s, const char *text, size_t len)
{
	const char *p = text + s->scanned, *end = text + len, *next;

	assert(s->scanned <= len);
	for (; p < end; p = next) {
		if (s->closer != NULL) {
			if ((next = sql_find_closer(p, end, s->closer)) == NULL) {
				p = end - 1; /* this may be the first half of the closer */
				break;
			}
			s->closer = NULL;
		} else if ((p = skip_irrelevant(s->stage, text, p, end)) == end ||
			   (next = scan_token(s, text, p, end)) == NULL) {
			break;
		} else if (*p == ';' && s->stage == SPLIT_BLANK) {
			s->scanned = 0;
			return (size_t)(next - text);
		}
	}
	s->scanned = (size_t)(p - text);
	return 0;
}

bool splitter_is_blank(const struct splitter *s, size_t len)
{
	return s->stage == SPLIT_BLANK && s->closer == NULL && s->scanned == len;
}

static const char *find_end(enum split_stage stage, const char *p, const char *end)
{
	size_t len = splitter_scan(&(struct splitter){.stage = stage}, p, (size_t)(end - p));

	return len > 0 ? p + len - 1 : end;
}

const char *sql_statement_end(const char *p, const char *end)
{
	return find_end(SPLIT_BLANK, p, end);
}

bool sql_looks_several(const char *sql, const char *end)
{
	return sql_skip_blank(find_end(SPLIT_PLAIN, sql_skip_blank(sql, end), end), end) < end;
}

enum sql_hidden sql_find_hidden(const char **at, const char *end)
{
	const char *const text = *at;
	enum sql_hidden found = SQL_HIDDEN_NOTHING;

	for (const char *p = text, *next; end - (p = skip_irrelevant(SPLIT_PLAIN, text, p, end)) > 1; p = next) {
		const char *closer = closer_at(text, p, end), *line = p;
		const char *closed = closer != NULL ? sql_find_closer(skip_opener(p), end, closer) : p + 1;

		next = closed != NULL ? closed : end;
		if (*p == '/' && closed == NULL && memchr(p, ';', end - p) != NULL) {
			*at = p;
			return SQL_HIDDEN_UNCLOSED;
		}
		while (next - line >= 2 && memcmp(line, "--", 2) == 0)
			line = (line = memchr(line, '\r', next - line)) != NULL ? sql_skip_white(line, next) : next;
		if (line == p || line == next)
			continue;
		*at = p;
		if (closed == NULL || memchr(line, ';', next - line) != NULL)
			return SQL_HIDDEN_STATEMENTS;
		found = SQL_HIDDEN_TEXT;
	}
	return found;
}
