/* limited_join.c - see limited_join.h. */
#include "partition/read/limited_join.h"

#include <stdlib.h>

#include "common/probe/probe_text.h"
#include "common/sql/literal.h"
#include "partition/read/split.h"

struct join {
	const struct select_context *context;
	struct select_form f;
	struct remote_schema *first; /* the first table */
	bool has_star;               /* among the result columns */
};

/* ---- the form */

static bool has_page_form(const struct select_form *f)
{
	if (f->table_count < 2 || f->tables[0].subquery.p != NULL || f->is_distinct ||
	    range_is_empty(f->clauses[CLAUSE_LIMIT]))
		return false;
	for (enum sql_clause c = CLAUSE_GROUP; c < CLAUSE_ORDER; c++)
		if (!range_is_empty(f->clauses[c]))
			return false;
	for (size_t i = 0; i < f->count; i++) /* A subquery has no rowid. */
		if (select_is_word(f, i, "OVER") || token_names_rowid(select_token(f, i)))
			return false;
	return true;
}

/* select_table.is_outer does not tell, because it also holds for an inner join after a LEFT JOIN. */
static bool has_only_left_joins(const struct select_form *f)
{
	const struct token_range from = f->clauses[CLAUSE_FROM];
	size_t count = 0;

	for (size_t i = from.from; i < from.to; i = f->tokens[i].next) {
		const size_t left = i - 1 - select_is_word(f, i - 1, "OUTER");

		count += select_is_word(f, i, "JOIN") && select_is_word(f, left, "LEFT") &&
			 !select_is_mark(f, left - 1, '.') && !select_is_word(f, left - 1, "AS");
	}
	return count == f->table_count - 1;
}

/* Sets j->has_star too. */
static bool has_no_aggregate(struct join *j)
{
	struct token_range results = j->f.clauses[CLAUSE_SELECT], term;
	struct buf list = {0};
	size_t count = 0;
	bool ok;

	while (select_take_term(&j->f, &results, &term)) {
		const struct sql_lexer text = select_span(&j->f, term);

		if (select_is_mark(&j->f, term.to - 1, '*')) {
			j->has_star = true;
		} else if (memchr(text.p, '(', (size_t)(text.end - text.p)) != NULL) {
			buf_puts(&list, count++ > 0 ? ", " : "");
			select_put(&list, &j->f, term);
		}
	}
	ok = !list.failed && (count == 0 || select_is_per_row(j->context, &j->f, select_span_of(&list), count));
	buf_fini(&list);
	return ok;
}

static bool read_first_table(struct join *j)
{
	const struct select_context *context = j->context;
	char *name = sql_token_name(&j->f.tables[0].name);
	const struct catalog_table *table = name != NULL ? catalog_find_table(context->catalog, name) : NULL;
	const bool ok = table != NULL && table->kind == TABLE_PARTITIONED &&
			table_schema_read(context->cache, context->db, context->catalog, name, &j->first) == SQLITE_OK;

	sqlite3_free(name);
	return ok && j->first != NULL;
}

/* ---- the subquery */

static bool may_need_column(const struct join *j, const char *name)
{
	for (size_t i = 0; i < j->f.table_count; i++)
		if (j->f.tables[i].is_natural)
			return true;
	for (size_t i = 0; i < j->f.count; i++)
		if (sql_token_is_named(select_token(&j->f, i), name))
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

/* The length of a name such as main.t.x at token i, in tokens. */
static size_t name_length(const struct select_form *f, size_t i)
{
	size_t last = i;

	while (select_is_mark(f, last + 1, '.'))
		last += 2;
	return last + 1 - i;
}

/* SQLite takes a term for a result column if it is an alias or a number, even in parentheses or after a sign. A name
 * in any larger expression means a table's column first, as it does in the subquery. */
static bool put_order_term(struct buf *out, const struct join *j, struct token_range term)
{
	const struct select_form *f = &j->f;
	const struct sql_token *first = select_token(f, term.from);
	const size_t after = term.from + (select_is_word(f, term.from + 1, "COLLATE") ? 3 : 1);
	const bool is_alone = after == term.to || sql_token_is_any(select_token(f, after), "ASC DESC NULLS");
	struct token_range result;

	if (first->kind == SQL_TOKEN_MARK || sql_token_is_any(first, "likely unlikely likelihood"))
		return false;
	if (select_is_word(f, after, "COLLATE"))
		return false;
	if (is_alone && j->has_star) /* A star changes the numbers, and its names count as aliases. */
		return false;
	if (is_alone && first->kind == SQL_TOKEN_NUMBER &&
	    first->start + strspn(first->start, "0123456789") < first->end)
		return false;
	if (is_alone && (first->kind == SQL_TOKEN_NUMBER || select_may_be_column(first)) &&
	    find_result(f, first, &result)) {
		if (!select_may_be_column(select_token(f, result.from)) ||
		    result.from + name_length(f, result.from) != result.to)
			return false;
		select_put(out, f, result);
		buf_put_u8(out, ' ');
		term.from++;
	}
	select_put(out, f, term);
	return true;
}

static bool put_subquery(struct buf *out, const struct join *j)
{
	const struct select_form *f = &j->f;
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
	return !out->failed;
}

/* ---- the SELECT around it */

/* A subquery is in no schema, so main.t.x becomes t.x. Other subqueries stay as they are, because t may have another
 * meaning there. */
static void put_without_schema(struct buf *out, const struct select_form *f, struct token_range r)
{
	size_t copied = r.from;

	for (size_t i = r.from; i < r.to; i = select_subquery_at(f, i) ? f->tokens[i].next : i + 1) {
		if (!sql_token_is_named(select_token(f, i), "main") || name_length(f, i) != 5 ||
		    !sql_token_same_name(select_token(f, i + 2), &f->tables[0].alias))
			continue;
		select_put(out, f, (struct token_range){copied, i});
		buf_put_u8(out, ' ');
		copied = i + 2;
	}
	select_put(out, f, (struct token_range){copied, r.to});
}

static void put_select(struct buf *out, const struct select_form *f, struct sql_lexer subquery)
{
	const struct sql_token *alias = &f->tables[0].alias;
	const struct token_range where = f->clauses[CLAUSE_WHERE];
	struct token_range joins = f->clauses[CLAUSE_FROM];

	put_without_schema(out, f, (struct token_range){0, joins.from});
	buf_printf(out, " (%.*s) AS %.*s ", (int)(subquery.end - subquery.p), subquery.p,
		   (int)(alias->end - alias->start), alias->start);
	while (joins.from < joins.to && select_token(f, joins.from)->start < f->tables[0].end)
		joins.from++;
	put_without_schema(out, f, joins);
	buf_put_u8(out, ' ');
	put_without_schema(out, f, (struct token_range){range_is_empty(where) ? joins.to : where.to, f->count});
}

/* The router sorts again, so the order must not be random or depend on the time. SQLite proves the rest: it prepares
 * the subquery alone only if that needs no other table. */
static bool compose(struct buf *out, struct join *j, struct sql_lexer select)
{
	const struct select_form *f = &j->f;
	struct buf subquery = {0};
	bool ok = select_form_read(&j->f, select.p, (size_t)(select.end - select.p)) && has_page_form(f) &&
		  has_only_left_joins(f) && read_first_table(j) && !split_may_be_random(j->context, f) &&
		  !text_may_read_clock(select_span(f, f->clauses[CLAUSE_ORDER])) && has_no_aggregate(j) &&
		  put_subquery(&subquery, j) && select_is_uncorrelated(j->context, select_span_of(&subquery));

	if (ok)
		put_select(out, f, select_span_of(&subquery));
	buf_fini(&subquery);
	return ok && !out->failed && select_is_uncorrelated(j->context, select_span_of(out));
}

bool limited_join_rewrite(struct buf *out, const struct select_context *context, struct sql_lexer select)
{
	const struct read_cache_key key = {CACHED_LIMITED_JOIN, select};
	struct join j = {.context = context};

	if (!read_cache_find_bytes(context->cache, key, out)) {
		if (!compose(out, &j, select))
			out->len = 0;
		free(j.f.tokens);
		remote_schema_release(j.first);
		read_cache_add_bytes(context->cache, key, out);
	}
	return out->len > 0 && !out->failed;
}
