/* backticks.c - see backticks.h. */
#include "common/sql/backticks.h"

#include "common/sql/explain_prefix.h"
#include "common/sql/outline.h"

#define EXPRESSION_WORDS "IS NOT NULL ISNULL NOTNULL IN LIKE GLOB REGEXP BETWEEN AND TRUE FALSE"

struct respelling {
	struct buf *out;
	const char *copied; /* the text before it is in out */
};

void sql_put_backticked(struct buf *out, const struct sql_token *name)
{
	buf_put_u8(out, '`');
	for (const char *p = name->start + 1; p < name->end - 1; p += *p == '"' ? 2 : 1) {
		if (*p == '`')
			buf_put_u8(out, '`');
		buf_put(out, p, 1);
	}
	buf_put_u8(out, '`');
}

static void respell_name(struct respelling *r, const struct sql_token *t)
{
	if (*t->start != '"')
		return;
	buf_put(r->out, r->copied, (size_t)(t->start - r->copied));
	sql_put_backticked(r->out, t);
	r->copied = t->end;
}

static void respell_all(struct respelling *r, struct sql_lexer l)
{
	for (struct sql_token t; sql_token_next(&l, &t);)
		respell_name(r, &t);
}

static void respell_subqueries(struct respelling *r, struct sql_lexer l)
{
	for (;;) {
		struct sql_lexer inside = l;

		if (sql_take_mark(&inside, '(') && sql_begins_select(inside) && sql_take_inside(&l, &inside))
			respell_all(r, inside);
		else if (sql_token_take(&l).kind == SQL_TOKEN_END)
			return;
	}
}

/* A group reads the VALUES of an INSERT as a statement of its own. */
static void respell_rows(struct respelling *r, struct sql_lexer source)
{
	for (struct sql_lexer row; sql_take_row(&source, &row);)
		respell_subqueries(r, row);
	respell_all(r, source);
}

static bool may_name_column(const struct sql_token *t, struct sql_lexer rest)
{
	if (sql_token_is_any(t, "ASC DESC")) /* At the end it is the order of a key. */
		return sql_token_take(&rest).kind != SQL_TOKEN_END;
	return sql_token_is_name(t) && !sql_token_is_literal(t) && !sql_token_is_any(t, EXPRESSION_WORDS) &&
	       !sql_take_mark(&rest, '(');
}

/* Respells each name that is alone between two of AND and OR, and each operand of arithmetic. */
static void respell_expression(struct respelling *r, struct sql_lexer l)
{
	struct sql_token t = {0}, before, name = {0};
	bool is_between = false;
	size_t names = 0;

	do {
		before = t;
		t = sql_token_take(&l);
		if (t.kind == SQL_TOKEN_END || sql_token_is_word(&t, "OR") ||
		    (sql_token_is_word(&t, "AND") && !is_between)) {
			if (names == 1 && name.start >= r->copied)
				respell_name(r, &name);
			names = 0;
		} else if (sql_token_is_any(&t, "BETWEEN AND")) {
			is_between = sql_token_is_word(&t, "BETWEEN");
		} else if (sql_token_is_word(&t, "COLLATE")) {
			sql_token_take(&l);
		} else if (may_name_column(&t, l)) {
			struct sql_lexer rest = l;
			const struct sql_token after = sql_token_take(&rest);

			name = t;
			names++;
			if (sql_token_is_operator(&before, "+ - * / %") || sql_token_is_operator(&after, "+ - * / %"))
				respell_name(r, &t);
		}
	} while (t.kind != SQL_TOKEN_END);
}

static void respell_table(struct respelling *r, struct sql_lexer l)
{
	struct sql_lexer inside;

	for (struct sql_token t; sql_token_next(&l, &t);)
		if (sql_token_is_any(&t, "CHECK AS") && sql_take_inside(&l, &inside))
			respell_expression(r, inside);
}

/* l begins with ON. */
static void respell_index(struct respelling *r, struct sql_lexer l)
{
	struct sql_lexer keys = {0}, key;

	sql_token_take(&l);
	sql_token_take(&l);
	if (sql_take_inside(&l, &keys))
		while (sql_take_item(&keys, &key))
			respell_expression(r, key);
	if (sql_take_keyword(&l, "WHERE"))
		respell_expression(r, l);
}

static const char *skip_explain(struct sql_lexer l)
{
	sql_take_explain(&l);
	return l.p;
}

bool sql_put_with_backticks(struct buf *out, const char *sql, bool trusts_schema)
{
	const char *end = sql + strlen(sql);
	const struct sql_outline o = sql_outline_head(skip_explain((struct sql_lexer){sql, end}), end);
	struct respelling r = {out, sql};

	if (o.verb == VERB_INSERT || o.verb == VERB_OTHER) {
		respell_all(&r, o.with);
		respell_rows(&r, o.verb == VERB_INSERT ? o.source : (struct sql_lexer){o.with.end, end});
	} else if (o.verb == VERB_CREATE_TABLE && !o.selects) {
		if (!trusts_schema)
			respell_table(&r, o.source);
	} else if (o.verb == VERB_CREATE_OTHER && sql_comes_next(o.source, "ON")) {
		if (!trusts_schema)
			respell_index(&r, o.source);
	} else {
		respell_all(&r, (struct sql_lexer){sql, end});
	}
	if (r.copied == sql)
		return false;
	buf_put(out, r.copied, (size_t)(end - r.copied) + 1);
	return true;
}
