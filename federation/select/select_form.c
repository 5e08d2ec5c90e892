/* select_form.c - see select_form.h. */
#include "federation/select/select_form.h"

#include "common/base/array.h"
#include "engine/probe/probe_text.h"

#define TRANSPARENT "CAST likely unlikely likelihood" /* these may pass on an affinity or a collation */

const struct sql_token *select_token(const struct select_form *f, size_t i)
{
	return &f->tokens[i < f->count ? i : f->count].t;
}

bool select_is_word(const struct select_form *f, size_t i, const char *word)
{
	return sql_token_is_word(select_token(f, i), word);
}

bool select_is_mark(const struct select_form *f, size_t i, char mark)
{
	return sql_token_is_mark(select_token(f, i), mark);
}

bool select_has_word(const struct select_form *f, struct token_range r, const char *word)
{
	while (r.from < r.to && !select_is_word(f, r.from, word))
		r.from++;
	return r.from < r.to;
}

bool select_has_subquery(const struct select_form *f, struct token_range r)
{
	return sql_has_subquery(select_span(f, r));
}

bool select_take_term(const struct select_form *f, struct token_range *list, struct token_range *term)
{
	size_t i = list->from;

	while (i < list->to && !select_is_mark(f, i, ','))
		i = f->tokens[i].next;
	*term = (struct token_range){list->from, i};
	list->from = i + 1;
	return term->from < list->to;
}

struct sql_lexer select_span(const struct select_form *f, struct token_range r)
{
	const char *start = select_token(f, r.from)->start;

	return (struct sql_lexer){start, range_is_empty(r) ? start : select_token(f, r.to - 1)->end};
}

void select_put(struct buf *out, const struct select_form *f, struct token_range r)
{
	const struct sql_lexer span = select_span(f, r);

	buf_put(out, span.p, (size_t)(span.end - span.p));
}

struct sql_limit select_limit(const struct select_form *f)
{
	return sql_split_limit(select_span(f, f->clauses[CLAUSE_LIMIT]));
}

/* The CAST keeps a sum that overflows an integer. */
void select_put_total_limit(struct buf *out, const struct select_form *f)
{
	const struct sql_limit limit = select_limit(f);

	if (clause_is_empty(limit.offset))
		buf_printf(out, " LIMIT %.*s", SPAN(limit.count));
	else
		buf_printf(out, " LIMIT iif(0 + (%.*s) < 0, -1, CAST(0 + (%.*s) + max(0, 0 + (%.*s)) AS INT))",
			   SPAN(limit.count), SPAN(limit.count), SPAN(limit.offset));
}

bool select_subquery_at(const struct select_form *f, size_t i)
{
	return select_is_mark(f, i, '(') && sql_begins_select(select_span(f, (struct token_range){i + 1, f->count}));
}

size_t select_name_length(const struct select_form *f, size_t i)
{
	size_t last = i;

	while (select_is_mark(f, last + 1, '.'))
		last += 2;
	return last + 1 - i;
}

/* A name in single quotes is a string unless it is qualified, and a few keywords never name a column. */
bool select_may_be_column(const struct sql_token *t)
{
	return sql_token_is_name(t) && *t->start != '\'' && !sql_token_is_word(t, "NULL") && !token_is_current_time(t);
}

struct token_range select_without_alias(const struct select_form *f, struct token_range term)
{
	const struct sql_token *last = select_token(f, term.to - 1), *before = select_token(f, term.to - 2);

	if (term.to < term.from + 2 || !sql_token_is_name(last) || sql_token_is_any(last, "ISNULL NOTNULL"))
		return term;
	if (sql_token_is_word(before, "AS"))
		term.to -= 2;
	else if (before->kind != SQL_TOKEN_MARK || sql_token_is_mark(before, ')'))
		term.to--;
	return term;
}

/* A scalar subquery has the affinity of its result column, so that must begin with a function call. */
static bool returns_call(const struct select_form *f, struct token_range r)
{
	return select_is_word(f, r.from, "SELECT") && select_token(f, r.from + 1)->kind == SQL_TOKEN_WORD &&
	       select_is_mark(f, r.from + 2, '(') &&
	       !sql_token_is_any(select_token(f, r.from + 1), "DISTINCT ALL " TRANSPARENT);
}

bool select_is_computed(const struct select_form *f, struct token_range r)
{
	const struct sql_token *first = select_token(f, r.from);
	const size_t last = r.from + select_name_length(f, r.from) - 1;

	if (sql_token_is_mark(first, '+'))
		return false;
	if (sql_token_is_mark(first, '(') && f->tokens[r.from].next == r.to)
		return returns_call(f, (struct token_range){r.from + 1, r.to - 1});
	if (select_is_mark(f, r.from + 1, '(') && f->tokens[r.from + 1].next == r.to)
		return first->kind != SQL_TOKEN_QUOTED && !sql_token_is_any(first, TRANSPARENT);
	return last + 1 < r.to || (last == r.from && !select_may_be_column(first));
}

/* While a parenthesis is open, its `next` is the one that encloses it. The first token is none. */
bool select_form_read_tokens(struct select_form *f, struct sql_lexer l)
{
	size_t open = 0, enclosing;

	*f = (struct select_form){0};
	for (;; f->count++) {
		struct sql_token t = sql_token_take(&l);

		if (f->count == SELECT_TOKENS_MAX || !ARRAY_RESERVE(f->tokens, f->capacity, f->count + 1))
			return false;
		if (sql_token_is_mark(&t, ';'))
			t.kind = SQL_TOKEN_END;
		f->tokens[f->count] = (struct select_token){t, f->count + 1};
		if (f->count == 0 && t.kind != SQL_TOKEN_WORD)
			return false;
		if (t.kind == SQL_TOKEN_END)
			return open == 0;
		if (sql_token_is_mark(&t, '(')) {
			f->tokens[f->count].next = open;
			open = f->count;
		} else if (sql_token_is_mark(&t, ')')) {
			if (open == 0)
				return false;
			enclosing = f->tokens[open].next;
			f->tokens[open].next = f->count + 1;
			open = enclosing;
		}
	}
}

static bool read_clauses(struct select_form *f)
{
	const char *end = select_token(f, f->count)->start;
	enum sql_clause current = CLAUSE_SELECT, c;

	f->is_distinct = select_is_word(f, 1, "DISTINCT");
	f->clauses[current].from = f->is_distinct || select_is_word(f, 1, "ALL") ? 2 : 1;
	for (size_t i = f->clauses[current].from; i < f->count; i = f->tokens[i].next) {
		if ((c = sql_clause_at(select_token(f, i - 1), select_token(f, i), end)) == CLAUSE_NONE)
			continue;
		if (c <= current || c > CLAUSE_LIMIT ||
		    ((c == CLAUSE_GROUP || c == CLAUSE_ORDER) && !select_is_word(f, ++i, "BY")))
			return false;
		f->clauses[current].to = i - (c == CLAUSE_GROUP || c == CLAUSE_ORDER);
		f->clauses[current = c].from = i + 1;
	}
	f->clauses[current].to = f->count;
	return !range_is_empty(f->clauses[CLAUSE_SELECT]) && !select_has_subquery(f, f->clauses[CLAUSE_LIMIT]);
}

/* Takes [main.]name[(arguments)] or (subquery), and any alias, index and USING. */
static bool take_table(struct sql_lexer *l, struct select_table *table)
{
	struct sql_token schema = {0};

	table->start = table->alias.start = table->alias.end = sql_skip_space(l->p, l->end);
	if (!sql_take_inside(l, &table->subquery)) {
		table->alias = table->name = sql_take_qualified(l, &schema);
		if (!sql_token_is_name(&table->name))
			return false;
		table->has_arguments = sql_take_parentheses(l);
	}
	sql_take_alias(l, &table->alias);
	sql_take_hint(l);
	if (sql_take_keyword(l, "USING"))
		sql_take_inside(l, &table->using);
	table->end = l->p;
	return schema.kind == SQL_TOKEN_END || sql_token_is_named(&schema, "main");
}

static bool read_tables(struct select_form *f)
{
	const struct token_range from = f->clauses[CLAUSE_FROM];
	struct sql_lexer l = {select_token(f, from.from)->start, select_token(f, from.to)->start};
	unsigned joins = 0;

	for (unsigned join = 0; !clause_is_empty(l); join = sql_take_join(&l), joins |= join) {
		if (f->table_count == SELECT_TABLES_MAX || !take_table(&l, &f->tables[f->table_count]))
			return false;
		f->tables[f->table_count].is_natural = (join & JOIN_BY_NAME) != 0;
		f->tables[f->table_count].is_left_joined = (join & JOIN_LEFT) != 0;
		f->tables[f->table_count++].is_outer = (joins & JOIN_LEFT) != 0;
	}
	return f->table_count > 0 && (joins & JOIN_RIGHT) == 0;
}

bool select_form_read(struct select_form *f, const char *sql, size_t len)
{
	const struct sql_lexer text = {sql_skip_blank(sql, sql + len), sql + len};
	bool ok;

	*f = (struct select_form){0};
	ok = sql_comes_next(text, "SELECT") && select_form_read_tokens(f, text) && read_clauses(f) && read_tables(f);
	for (size_t i = 0; ok && i < f->table_count; i++)
		ok = !f->tables[i].has_arguments;
	return ok;
}

size_t select_token_at(const struct select_form *f, const char *position)
{
	size_t low = 0, high = f->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (f->tokens[middle].t.start < position)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static bool read_write(struct select_form *f, struct sql_lexer text)
{
	struct sql_outline o;

	if (!sql_outline_write(&o, text.p, (size_t)(text.end - text.p)) ||
	    (o.verb != VERB_UPDATE && o.verb != VERB_DELETE))
		return false;
	f->tables[f->table_count++] =
	    (struct select_table){.start = o.name.start, .end = o.alias.end, .name = o.name, .alias = o.alias};
	f->clauses[CLAUSE_FROM] = (struct token_range){select_token_at(f, o.from.p), select_token_at(f, o.from.end)};
	f->clauses[CLAUSE_WHERE] = (struct token_range){select_token_at(f, o.where.p), select_token_at(f, o.where.end)};
	return o.schema == NULL || strcmp(o.schema, "main") == 0;
}

bool select_form_read_any(struct select_form *f, struct sql_lexer text)
{
	bool ok = select_form_read_tokens(f, text) &&
		  (select_is_word(f, 0, "SELECT") ? read_clauses(f) : read_write(f, text)) && read_tables(f);

	for (size_t i = 0; ok && i < f->table_count; i++)
		ok = f->tables[i].subquery.p == NULL || sql_begins_select(f->tables[i].subquery);
	return ok;
}

bool select_take_operand(struct sql_lexer *compound, struct sql_lexer *operand)
{
	struct sql_lexer ahead = *compound;
	const struct sql_token t = sql_token_take(&ahead);

	if (sql_clause_at(NULL, &t, ahead.end) == CLAUSE_COMPOUND) {
		sql_take_keyword(&ahead, "ALL");
		*compound = ahead;
	}
	*operand = sql_take_until(compound, STOP_AT(CLAUSE_COMPOUND) | STOP_AT(CLAUSE_ORDER) | STOP_AT(CLAUSE_LIMIT));
	return !clause_is_empty(*operand);
}

bool select_find_definition(struct sql_lexer *l, struct sql_token *name)
{
	for (struct sql_token t; sql_token_next(l, &t);)
		if ((sql_token_is_mark(&t, ',') || sql_token_is_any(&t, "WITH RECURSIVE")) &&
		    sql_begins_definition(*l, name))
			return true;
	return false;
}
