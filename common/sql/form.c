/* form.c - see form.h. */
#include "common/sql/form.h"

#include "common/sql/lexer.h"

#define FNV_PRIME 0x100000001b3u
#define TEXT_MAX  (SQL_FORM_SIZE - sizeof(" …"))

static void put(struct sql_form *form, bool after_space, const char *token, size_t len)
{
	uint64_t hash = form->hash + len;

	for (size_t i = 0; i < len; i++)
		hash = (hash ^ (uint8_t)(token[i] | (token[i] & 0x40) >> 1)) * FNV_PRIME;
	form->hash = hash;
	if (form->is_cut)
		return;
	if (after_space)
		form->text[form->len++] = ' ';
	if (form->len + len >= TEXT_MAX) {
		form->is_cut = true;
		len = strlen(token = "…");
	}
	memcpy(form->text + form->len, token, len);
	form->len += len;
}

static bool begins_item(const struct sql_token *before)
{
	return sql_token_is_mark(before, '(') || sql_token_is_mark(before, ',');
}

/* Whether t is a value. If t is the sign of a number, this takes the number too. */
static bool take_value(struct sql_lexer *l, const struct sql_token *t, const struct sql_token *before)
{
	struct sql_lexer ahead = *l;

	if (t->kind == SQL_TOKEN_WORD)
		return (begins_item(before) || sql_token_is_mark(before, '=')) &&
		       sql_token_is_any(t, "NULL TRUE FALSE");
	if (!sql_token_is_mark(t, '-'))
		return t->kind == SQL_TOKEN_VARIABLE || (sql_token_is_literal(t) && !sql_token_is_word(before, "AS"));
	if (before->kind == SQL_TOKEN_MARK ? *before->start == ')'
					   : !sql_token_is_any(before, "SELECT BETWEEN AND OR IS WHEN THEN ELSE LIMIT"))
		return false;
	if (sql_token_take(&ahead).kind != SQL_TOKEN_NUMBER)
		return false;
	*l = ahead;
	return true;
}

/* A row with a subquery stays in the form, because it may be the expensive part. */
static bool take_row(struct sql_lexer *l)
{
	int depth = sql_take_mark(l, '(');
	struct sql_token t;

	while (depth > 0 && sql_token_next(l, &t) && !sql_token_is_any(&t, "SELECT VALUES"))
		if ((depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')')) == 0)
			return true;
	return false;
}

/* Skips the items of a list that follow, for as long as they are values, or rows in parentheses. */
static void skip_items(struct sql_lexer *l, bool are_rows)
{
	struct sql_lexer ahead = *l;
	struct sql_token comma = sql_token_take(&ahead), t;

	while (sql_token_is_mark(&comma, ',') &&
	       (are_rows ? take_row(&ahead) : sql_token_next(&ahead, &t) && take_value(&ahead, &t, &comma))) {
		const char *item_end = ahead.p;

		comma = sql_token_take(&ahead);
		if (are_rows || sql_token_is_mark(&comma, ',') || sql_token_is_mark(&comma, ')'))
			l->p = item_end;
	}
}

void sql_form_of(struct sql_form *form, const char *sql, size_t len)
{
	struct sql_lexer l = {sql_skip_blank(sql, sql + len), sql + len};
	struct sql_token t, before = {.end = l.p};
	int depth = 0, rows_depth = -1, by_depth = -1; /* the levels of parentheses that VALUES and BY are in */
	bool begins_list = false;

	form->hash = form->len = 0;
	form->is_cut = false;
	for (; sql_token_next(&l, &t); before = t) {
		bool is_column = t.kind == SQL_TOKEN_NUMBER && t.end - t.start <= 2 && depth == by_depth &&
				 (begins_item(&before) || sql_token_is_word(&before, "BY"));
		bool is_value = !is_column && take_value(&l, &t, &before);

		if (sql_token_is_mark(&t, ';') && !sql_token_is_mark(&before, ';') &&
		    sql_skip_blank(l.p, l.end) == l.end)
			break;
		put(form, t.start > before.end, is_value ? "?" : t.start, is_value ? 1 : (size_t)(t.end - t.start));
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		if (is_value && begins_list) {
			skip_items(&l, false);
		} else if (sql_token_is_mark(&t, ')') && depth == rows_depth) {
			skip_items(&l, true);
			rows_depth = -1;
		} else if (sql_token_is_word(&t, "VALUES")) {
			rows_depth = depth;
		} else if (sql_token_is_word(&t, "BY")) {
			by_depth = depth;
		} else if (by_depth >= 0 && (depth < by_depth || sql_token_is_mark(&t, ';') ||
					     sql_token_is_any(&t, "LIMIT SELECT RETURNING"))) {
			by_depth = -1;
		}
		begins_list = sql_token_is_mark(&t, '(') && sql_token_is_word(&before, "IN");
		t.end = l.p;
	}
	form->text[form->len] = '\0';
	form->hash = (form->hash ^ form->hash >> 32) | (uint64_t)1 << 63;
}
