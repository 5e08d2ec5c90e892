/* select_page.c - see select_page.h. */
#include "federation/select/select_page.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/sql/literal.h"
#include "engine/probe/parameters.h"
#include "engine/probe/probe_text.h"
#include "federation/select/select_terms.h"

#define KEY_COLUMNS_MAX 63 /* for a guess */

struct join {
	sqlite3 *db;
	const struct select_scope *scope;
	const struct select_form *f;
	const struct remote_schema *first; /* the first table */
	bool has_star;                     /* among the result columns */
	bool is_guess;
	uint64_t ordered_keys; /* a bit for each of the first table's key columns that ORDER BY has */
};

/* ---- the form */

bool page_has_form(const struct select_form *f)
{
	if (f->tables[0].subquery.p != NULL || f->is_distinct || range_is_empty(f->clauses[CLAUSE_LIMIT]))
		return false;
	for (enum sql_clause c = CLAUSE_GROUP; c < CLAUSE_ORDER; c++)
		if (!range_is_empty(f->clauses[c]))
			return false;
	for (size_t i = 0; i < f->count; i++) /* A subquery has no rowid. */
		if (sql_token_names_rowid(select_token(f, i)))
			return false;
	return true;
}

bool page_is_guess(const struct select_form *f)
{
	for (size_t i = 1; i < f->table_count; i++)
		if (!f->tables[i].is_left_joined)
			return true;
	return false;
}

/* Whether the result columns have no aggregate. It also sets j->has_star. */
static bool has_no_aggregate(struct join *j)
{
	struct token_range results = j->f->clauses[CLAUSE_SELECT], term;
	struct buf list = {0};
	size_t count = 0;
	bool ok;

	while (select_take_term(j->f, &results, &term)) {
		const struct sql_lexer text = select_span(j->f, term);

		if (select_is_mark(j->f, term.to - 1, '*')) {
			j->has_star = true;
		} else if (memchr(text.p, '(', (size_t)(text.end - text.p)) != NULL) {
			buf_puts(&list, count++ > 0 ? ", " : "");
			select_put(&list, j->f, term);
		}
	}
	ok = !list.failed && (count == 0 || select_is_per_row(j->db, j->f, sql_span(&list), count));
	buf_fini(&list);
	return ok;
}

/* ---- guesses */

static bool is_in_table(const struct select_form *f, size_t i, size_t table)
{
	return sql_token_same_name(select_token(f, i + select_name_length(f, i) - 3), &f->tables[table].alias);
}

/* Whether each join is only `ON t.unique = other.x`, in either order. */
static bool joins_to_one(const struct join *j)
{
	const struct select_form *f = j->f;
	struct column_ref ref;

	for (size_t t = 1, left, right; t < f->table_count; t++)
		if (f->tables[t].subquery.p != NULL || !select_joins_by_equality(f, t, &left, &right) ||
		    select_name_length(f, left) == 1 || select_name_length(f, right) == 1 ||
		    is_in_table(f, left, t) == is_in_table(f, right, t) ||
		    !scope_column_at(j->scope, is_in_table(f, left, t) ? left : right, &ref) || !ref.column->unique)
			return false;
	return true;
}

/* Notes a term of ORDER BY that is a key column of the first table. The term consists of `name` and `after`. */
static void note_ordered(struct join *j, struct token_range name, struct token_range after)
{
	if (name.from + select_name_length(j->f, name.from) != name.to ||
	    !select_may_be_column(select_token(j->f, name.from)) ||
	    (!range_is_empty(after) && !sql_token_is_any(select_token(j->f, after.from), "ASC DESC NULLS")))
		return;
	for (size_t k = 0; k < j->first->key_count && k < KEY_COLUMNS_MAX; k++)
		if (sql_token_is_named(select_token(j->f, name.to - 1),
				       j->first->columns[j->first->key_columns[k]].name))
			j->ordered_keys |= (uint64_t)1 << k;
}

static bool is_ordered_by_key(const struct join *j)
{
	const size_t count = j->first->key_count;

	return count > 0 && count <= KEY_COLUMNS_MAX && j->ordered_keys == ((uint64_t)1 << count) - 1;
}

bool page_take_integer(struct sql_lexer *l, const struct query_param *params, int64_t *number)
{
	const char *start = sql_skip_space(l->p, l->end);
	const bool is_negative = sql_take_mark(l, '-');
	const struct sql_token t = sql_token_take(l);
	struct query_value v = {QUERY_TEXT, .data = {start, (size_t)(l->p - start)}};
	char digits[16], *end;

	if (t.kind == SQL_TOKEN_VARIABLE && !is_negative && params != NULL)
		v = *parameters_value(&t, params);
	if (v.type == QUERY_REAL && v.real >= INT32_MIN && v.real <= INT32_MAX && v.real == (int32_t)v.real)
		v = (struct query_value){QUERY_INTEGER, .integer = (int32_t)v.real};
	if (v.type == QUERY_TEXT && v.data.len > 0 && v.data.len < sizeof(digits)) {
		snprintf(digits, sizeof(digits), "%.*s", (int)v.data.len, v.data.bytes);
		*number = strtoll(digits, &end, 10);
		return end == digits + v.data.len;
	}
	*number = v.integer;
	return v.type == QUERY_INTEGER;
}

uint64_t page_read_limit(struct sql_lexer text, const struct query_param *params)
{
	int64_t limit;

	if (!page_take_integer(&text, params, &limit) || !clause_is_empty(text))
		return 0;
	return limit > 0 && limit <= GUESSED_ROWS_MAX ? (uint64_t)limit : 0;
}

/* ---- the subquery */

static bool may_need_column(const struct join *j, const char *name)
{
	for (size_t i = 0; i < j->f->table_count; i++)
		if (j->f->tables[i].is_natural)
			return true;
	for (size_t i = 0; i < j->f->count; i++)
		if (sql_token_is_named(select_token(j->f, i), name))
			return true;
	return j->has_star;
}

static void put_columns(struct buf *out, const struct join *j)
{
	size_t count = 0;

	for (size_t i = 0; i < j->first->column_count; i++)
		if (may_need_column(j, j->first->columns[i].name))
			sql_put_name(out, count++ > 0 ? ", " : "", j->first->columns[i].name);
	if (count == 0)
		sql_put_name(out, "", j->first->columns[0].name);
}

/* Finds the expression of the result column that a token of ORDER BY names by its alias or number. */
static bool find_result(const struct select_form *f, const struct sql_token *t, struct token_range *expression)
{
	struct token_range results = f->clauses[CLAUSE_SELECT], term;

	for (size_t number = 1; select_take_term(f, &results, &term); number++) {
		*expression = select_without_alias(f, term);
		if (t->kind == SQL_TOKEN_NUMBER
			? strtoul(t->start, NULL, 10) == number
			: expression->to < term.to && sql_token_same_name(t, select_token(f, term.to - 1)))
			return true;
	}
	return false;
}

/* SQLite takes a term for a result column if it is an alias or a number, even in parentheses, after a sign or before
 * COLLATE. A name in any larger expression means a table's column first, as it does in the subquery. */
static bool put_order_term(struct buf *out, struct join *j, struct token_range term)
{
	const struct select_form *f = j->f;
	const struct sql_token *first = select_token(f, term.from);
	const size_t after = term.from + 1;
	const bool is_alone = after == term.to || sql_token_is_any(select_token(f, after), "ASC DESC NULLS COLLATE");
	const struct token_range results = f->clauses[CLAUSE_SELECT];
	struct token_range result;

	if (first->kind == SQL_TOKEN_MARK || sql_token_is_any(first, "likely unlikely likelihood"))
		return false;
	/* A star changes the numbers, and its names count as aliases. A lone one begins with the first table's. */
	if (is_alone && j->has_star && (first->kind == SQL_TOKEN_NUMBER || results.to > results.from + 1))
		return false;
	if (is_alone && first->kind == SQL_TOKEN_NUMBER &&
	    first->start + strspn(first->start, "0123456789") < first->end)
		return false;
	if (is_alone && (first->kind == SQL_TOKEN_NUMBER || select_may_be_column(first)) &&
	    find_result(f, first, &result)) {
		if (!select_may_be_column(select_token(f, result.from)) ||
		    result.from + select_name_length(f, result.from) != result.to)
			return false;
		select_put(out, f, result);
		buf_put_u8(out, ' ');
		term.from++;
		note_ordered(j, result, term);
	} else {
		const size_t end = term.from + select_name_length(f, term.from);

		note_ordered(j, (struct token_range){term.from, end}, (struct token_range){end, term.to});
	}
	select_put(out, f, term);
	return true;
}

static bool put_subquery(struct buf *out, struct join *j)
{
	const struct select_form *f = j->f;
	struct token_range order = f->clauses[CLAUSE_ORDER], term;

	buf_puts(out, "SELECT ");
	put_columns(out, j);
	buf_printf(out, " FROM %.*s", (int)(f->tables[0].end - f->tables[0].start), f->tables[0].start);
	if (!range_is_empty(f->clauses[CLAUSE_WHERE])) {
		buf_puts(out, " WHERE ");
		select_put(out, f, f->clauses[CLAUSE_WHERE]);
	}
	for (size_t count = 0; select_take_term(f, &order, &term); count++) {
		buf_puts(out, count > 0 ? ", " : " ORDER BY ");
		if (!put_order_term(out, j, term))
			return false;
	}
	select_put_total_limit(out, f);
	buf_puts(out, j->is_guess ? " * 2" : "");
	return !out->failed;
}

/* SQLite prepares the subquery alone only if that needs no other table. */
bool page_put_subquery(struct buf *out, sqlite3 *db, const struct select_scope *scope, enum page_ties ties)
{
	const struct select_form *f = &scope->f;
	struct join j = {.db = db, .scope = scope, .f = f, .first = scope->tables[0], .is_guess = page_is_guess(f)};

	if (j.is_guess && !joins_to_one(&j))
		return false;
	return !text_may_read_clock(select_span(f, f->clauses[CLAUSE_ORDER])) && has_no_aggregate(&j) &&
	       put_subquery(out, &j) && (!j.is_guess || ties == PAGE_TIES_STABLE || is_ordered_by_key(&j)) &&
	       select_is_uncorrelated(db, sql_span(out));
}
