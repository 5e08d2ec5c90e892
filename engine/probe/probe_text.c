/* probe_text.c - see probe_text.h. Every request in a group passes here, so each token is read about once. */
#include "engine/probe/probe_text.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "common/api/answer.h"
#include "common/base/array.h"
#include "common/sql/backticks.h"
#include "common/sql/outline.h"
#include "engine/probe/parameters.h"

/* ---- constants */

static bool is_sign(const struct sql_token *t)
{
	return sql_token_is_mark(t, '-') || sql_token_is_mark(t, '+');
}

bool probe_slot_take(struct probe_slot *slot, sqlite3_stmt *stmt, int *param, struct sql_lexer *literal)
{
	struct sql_lexer l = slot->text;
	struct sql_token t = sql_token_take(&l);

	literal->p = t.start;
	*param = t.kind == SQL_TOKEN_VARIABLE ? parameters_index(&t, stmt, &slot->last_param) : 0;
	if (is_sign(&t) && (t = sql_token_take(&l)).kind != SQL_TOKEN_NUMBER)
		return false;
	if (*param == 0 && !sql_token_is_literal(&t) && !sql_token_is_word(&t, "NULL"))
		return false;
	literal->end = l.p;
	if (!sql_take_mark(&l, ',') && (t = sql_token_take(&(struct sql_lexer){l.p, l.end})).kind != SQL_TOKEN_END &&
	    !sql_token_is_mark(&t, ')'))
		return false;
	slot->text = l;
	return true;
}

struct probe_slot probe_text_original(const struct probe_text *t, struct sql_lexer expression)
{
	struct sql_lexer l = expression;
	struct sql_token first = sql_token_take(&l);
	int last = 0, number = first.kind == SQL_TOKEN_VARIABLE ? parameters_index(&first, NULL, &last) : 0;

	if (number < 1 || (size_t)number > t->slot_count || l.p != l.end)
		return (struct probe_slot){expression, 0};
	return t->slots[number - 1];
}

bool token_begins_hint(const struct sql_token *previous, const struct sql_token *t, struct sql_lexer *rest)
{
	struct sql_lexer hint = {t->start, rest->end};

	if (!sql_token_is_word(t, "INDEXED") || !sql_may_precede_hint(previous) || !sql_take_hint(&hint))
		return false;
	*rest = hint;
	return true;
}

bool token_is_current_time(const struct sql_token *t)
{
	return sql_token_is_any(t, "CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP");
}

/* The functions of time read the clock for 'now', and also if they get no time: date(), strftime('%s'). */
bool text_may_read_clock(struct sql_lexer l)
{
	struct sql_token t;

	while (sql_token_next(&l, &t)) {
		struct sql_lexer rest = l;

		if (token_is_current_time(&t) || sql_token_is_named(&t, "now") || sql_token_is_named(&t, "subsec") ||
		    sql_token_is_named(&t, "subsecond"))
			return true;
		if (sql_token_is_any(&t, "count last_insert_rowid changes total_changes OVER IN") ||
		    !sql_take_mark(&rest, '('))
			continue;
		if (sql_token_is_named(&t, "strftime"))
			sql_token_take(&rest);
		if (sql_take_mark(&rest, ')') && !sql_take(&rest, "OVER"))
			return true;
	}
	return false;
}

/* ---- rewriting */

/* The part that a token plays for the literal after it. A literal is replaced only where it is certainly an operand.
 * Elsewhere it may be a name, the length of a type, or the number of a column in ORDER BY. */
enum role {
	ROLE_OTHER,
	ROLE_OPERAND,  /* a + or - after it is a binary operator */
	ROLE_OPERATOR, /* an operand follows */
	ROLE_LIKE,     /* an operator or a column; see is_operator() */
	ROLE_DOT,
	ROLE_IN,
	ROLE_INDEXED, /* it begins a hint, which is dropped */
	ROLE_SELECT,
	ROLE_ROWID, /* this one and the following may be columns */
	ROLE_ROW,   /* NEW or OLD */
	ROLE_RAISE,
	ROLE_TOP_K,
};

static enum role role_of_word(const char *word, size_t len)
{
	static const struct {
		char text[20];
		enum role role;
	} words[] = {{"select", ROLE_SELECT},     {"in", ROLE_IN},
		     {"and", ROLE_OPERATOR},      {"limit", ROLE_OPERATOR},
		     {"offset", ROLE_LIKE},       {"like", ROLE_LIKE},
		     {"between", ROLE_OPERATOR},  {"match", ROLE_LIKE},
		     {"by", ROLE_OTHER},          {"indexed", ROLE_INDEXED},
		     {"rowid", ROLE_ROWID},       {"oid", ROLE_ROWID},
		     {"_rowid_", ROLE_ROWID},     {"new", ROLE_ROW},
		     {"old", ROLE_ROW},           {"raise", ROLE_RAISE},
		     {"vector_top_k", ROLE_TOP_K}};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]) && len < sizeof(words[0].text); i++)
		if ((words[i].text[0] | 0x20) == (*word | 0x20) && words[i].text[len] == '\0' &&
		    strncasecmp(word, words[i].text, len) == 0)
			return words[i].role;
	return ROLE_OPERAND;
}

static enum role role_of(const struct sql_token *t, enum role before)
{
	size_t len = (size_t)(t->end - t->start);
	enum role role;

	if (t->kind == SQL_TOKEN_WORD)
		return role_of_word(t->start, len);
	if (t->kind == SQL_TOKEN_QUOTED && len > 2) {
		role = role_of_word(t->start + 1, len - 2);
		return role == ROLE_ROWID || role == ROLE_ROW ? role : ROLE_OPERAND;
	}
	if (t->kind != SQL_TOKEN_MARK || *t->start == ')')
		return ROLE_OPERAND;
	if (is_sign(t))
		return before == ROLE_OPERAND ? ROLE_OPERATOR : ROLE_OTHER;
	if (*t->start == '.')
		return ROLE_DOT;
	if (*t->start == '(')
		return before == ROLE_TOP_K || before == ROLE_OPERATOR ? ROLE_OPERATOR : ROLE_OTHER;
	return memchr("=<>*/%|", t->end[-1], 7) != NULL ? ROLE_OPERATOR : ROLE_OTHER;
}

struct rewriter {
	struct probe_text *out;
	enum probe_text_mode mode;
	sqlite3_stmt *stmt;
	struct sql_lexer l; /* behind the current token */
	enum role before;
	int last_param;
	bool may_name_columns; /* it has a subquery, whose columns may be named after their text */
};

static char peek(const struct rewriter *r)
{
	const char *p = sql_skip_space(r->l.p, r->l.end);

	return p < r->l.end ? *p : '\0';
}

/* LIKE, MATCH and OFFSET may be columns. In `offset - 1`, the sign must not become a part of the constant. */
static bool is_operator(const struct rewriter *r)
{
	return (r->before == ROLE_OPERAND || r->before >= ROLE_ROWID) && peek(r) != '-' && peek(r) != '+';
}

static void put_slot(struct rewriter *r, const char *start, const char *end)
{
	struct probe_text *t = r->out;

	if (!ARRAY_RESERVE(t->slots, t->slot_capacity, t->slot_count + 1)) {
		t->text.failed = true;
		return;
	}
	t->slots[t->slot_count++] = (struct probe_slot){{start, end}, r->last_param};
	buf_put_u8(&t->text, '?');
	json_put_int(&t->text, (int64_t)t->slot_count);
}

/* Each of the following returns false, and takes nothing more, if its construct does not begin at the current token. */

static bool put_list(struct rewriter *r)
{
	struct probe_slot rest = {r->l, r->last_param};
	struct sql_lexer literal;
	const char *start;
	int param;

	if (!sql_take_mark(&rest.text, '('))
		return false;
	for (start = rest.text.p; probe_slot_take(&rest, r->stmt, &param, &literal);)
		continue;
	if (rest.text.p == start || !sql_take_mark(&rest.text, ')'))
		return false;
	buf_puts(&r->out->text, "IN(");
	put_slot(r, start, rest.text.p - 1);
	buf_puts(&r->out->text, r->mode == PROBE_TEXT_JOINS ? ",0)" : ")");
	r->l = rest.text;
	r->last_param = rest.last_param;
	return true;
}

static bool put_constant(struct rewriter *r, const struct sql_token *t)
{
	struct sql_lexer l = r->l;
	struct sql_token last = r->before == ROLE_OPERATOR && is_sign(t) ? sql_token_take(&l) : *t;
	char next;

	if (t->kind == SQL_TOKEN_VARIABLE) {
		put_slot(r, t->start, t->end);
		parameters_index(t, r->stmt, &r->last_param);
		return true;
	}
	if ((is_sign(t) && last.kind != SQL_TOKEN_NUMBER) || !sql_token_is_literal(&last))
		return false;
	r->l = l;
	next = peek(r);
	if (next != '.' && (r->before == ROLE_OPERATOR || (next == '=' && r->before != ROLE_DOT)))
		put_slot(r, t->start, l.p);
	else
		buf_put(&r->out->text, t->start, (size_t)(l.p - t->start));
	return true;
}

static bool put_trigger_part(struct rewriter *r, const struct sql_token *t, enum role role)
{
	if (role == ROLE_ROW && r->before != ROLE_DOT && sql_take_mark(&r->l, '.')) {
		put_slot(r, t->start, sql_token_take(&r->l).end);
		return true;
	}
	if (role != ROLE_RAISE || !sql_take_mark(&r->l, '('))
		return false;
	sql_token_take(&r->l);
	buf_puts(&r->out->text, "coalesce(NULL,NULL");
	return true;
}

static bool put_replaced(struct rewriter *r, const struct sql_token *t, enum role role)
{
	if (role == ROLE_INDEXED)
		return true;
	if (r->mode == PROBE_TEXT_VIEW)
		return false;
	if (r->mode == PROBE_TEXT_ROW)
		return put_trigger_part(r, t, role);
	if (r->mode == PROBE_TEXT_TRIGGER && put_trigger_part(r, t, role))
		return true;
	return role == ROLE_IN ? put_list(r) : put_constant(r, t);
}

static bool quotes_one_word(const struct sql_token *t)
{
	for (const char *p = t->start + 1; p < t->end - 1; p++)
		if (!isalnum((unsigned char)*p) && *p != '_')
			return false;
	return true;
}

/* A name that rewriting may have changed gets backticks. If its column is gone, the probe then fails, instead of taking
 * it for a string and missing what that column reads. */
static void put_token(struct rewriter *r, const struct sql_token *t)
{
	if (r->may_name_columns && *t->start == '"' && !quotes_one_word(t))
		sql_put_backticked(&r->out->text, t);
	else
		buf_put(&r->out->text, t->start, (size_t)(t->end - t->start));
}

void probe_text_make(struct probe_text *t, enum probe_text_mode mode, const char *sql, size_t len, sqlite3_stmt *stmt)
{
	const char *open = len > 0 ? memchr(sql, '(', len) : NULL;
	struct rewriter r = {t,          mode,
			     stmt,       {sql, sql + len},
			     ROLE_OTHER, .may_name_columns = open != NULL && sql_has_word(open, sql + len, "SELECT")};
	struct sql_token token, previous = {0};

	buf_clear(&t->text);
	t->slot_count = 0;
	t->has_subquery = t->names_rowid = false;
	for (const char *end = sql; sql_token_next(&r.l, &token) && !sql_token_is_mark(&token, ';'); end = r.l.p) {
		enum role role = role_of(&token, r.before);

		if (role == ROLE_LIKE)
			role = is_operator(&r) ? ROLE_OPERATOR : ROLE_OPERAND;
		if (role == ROLE_INDEXED && !token_begins_hint(&previous, &token, &r.l))
			role = ROLE_OPERAND;
		t->has_subquery = t->has_subquery || role == ROLE_SELECT || (role == ROLE_IN && peek(&r) != '(');
		t->names_rowid = t->names_rowid || role == ROLE_ROWID;
		if (token.start != end)
			buf_put_u8(&t->text, ' ');
		if (put_replaced(&r, &token, role))
			role = ROLE_OPERAND;
		else
			put_token(&r, &token);
		r.before = role;
		previous = token;
	}
}

void probe_text_fini(struct probe_text *t)
{
	buf_fini(&t->text);
	free(t->slots);
	*t = (struct probe_text){0};
}
