/* limited_join.c - see limited_join.h. */
#include "partition/read/limited_join.h"

#include <stdlib.h>

#include "common/sql/literal.h"
#include "engine/probe/parameters.h"
#include "engine/probe/probe_text.h"
#include "partition/read/part_calls.h"
#include "partition/read/split.h"

#define KEY_COLUMNS_MAX 63 /* for a guess */

struct join {
	const struct select_context *context;
	struct select_form f;
	struct remote_schema *first; /* the first table */
	bool has_star;               /* among the result columns */
	bool is_guess;
	uint64_t ordered_keys; /* a bit for each of the first table's key columns that ORDER BY has */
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

static bool has_only_left_joins(const struct select_form *f)
{
	for (size_t i = 1; i < f->table_count; i++)
		if (!f->tables[i].is_left_joined)
			return false;
	return true;
}

/* Whether the result columns have no aggregate. It also sets j->has_star. */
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

/* ---- guesses */

/* The length of a name such as main.t.x at token i, in tokens. */
static size_t name_length(const struct select_form *f, size_t i)
{
	size_t last = i;

	while (select_is_mark(f, last + 1, '.'))
		last += 2;
	return last + 1 - i;
}

/* Whether the qualified name at token i is a unique column of the table. */
static bool is_unique_in(const struct join *j, const struct select_table *table, size_t i)
{
	const struct sql_token *column = select_token(&j->f, i + name_length(&j->f, i) - 1);
	char *name = sql_token_name(&table->name);
	struct remote_schema *schema = NULL;
	bool is_unique = false;

	if (name != NULL &&
	    table_schema_read(j->context->cache, j->context->db, j->context->catalog, name, &schema) == SQLITE_OK)
		for (size_t k = 0; schema != NULL && k < schema->column_count; k++)
			is_unique |= schema->columns[k].unique && sql_token_is_named(column, schema->columns[k].name);
	remote_schema_release(schema);
	sqlite3_free(name);
	return is_unique;
}

static bool is_in_table(const struct select_form *f, size_t i, const struct select_table *table)
{
	return sql_token_same_name(select_token(f, i + name_length(f, i) - 3), &table->alias);
}

/* Whether the tokens from i on are only `ON t.unique = other.x`, in either order and perhaps in parentheses. */
static bool finds_one_partner(const struct join *j, const struct select_table *table, size_t i)
{
	const struct select_form *f = &j->f;
	const bool is_enclosed = select_is_mark(f, i + 1, '(');
	const size_t left = i + 1 + is_enclosed, right = left + name_length(f, left) + 1;
	const size_t close = right + name_length(f, right), end = close + is_enclosed;

	if (table->subquery.p != NULL || !select_is_word(f, i, "ON") || !select_is_mark(f, right - 1, '=') ||
	    name_length(f, left) == 1 || name_length(f, right) == 1 || is_enclosed != select_is_mark(f, close, ')'))
		return false;
	if (end != f->clauses[CLAUSE_FROM].to && !sql_token_is_any(select_token(f, end), "JOIN LEFT INNER"))
		return false;
	return is_in_table(f, left, table) != is_in_table(f, right, table) &&
	       is_unique_in(j, table, is_in_table(f, left, table) ? left : right);
}

static bool joins_to_one(const struct join *j)
{
	const struct select_form *f = &j->f;
	size_t i = f->clauses[CLAUSE_FROM].from;

	for (const struct select_table *table = f->tables + 1; table < f->tables + f->table_count; table++) {
		while (i < f->count && select_token(f, i)->start < table->end)
			i++;
		if (!finds_one_partner(j, table, i))
			return false;
	}
	return true;
}

/* Notes a term of ORDER BY that is a key column of the first table. The term consists of `name` and `after`. */
static void note_ordered(struct join *j, struct token_range name, struct token_range after)
{
	if (name.from + name_length(&j->f, name.from) != name.to ||
	    !select_may_be_column(select_token(&j->f, name.from)) ||
	    (!range_is_empty(after) && !sql_token_is_any(select_token(&j->f, after.from), "ASC DESC NULLS")))
		return;
	for (size_t k = 0; k < j->first->key_count && k < KEY_COLUMNS_MAX; k++)
		if (sql_token_is_named(select_token(&j->f, name.to - 1),
				       j->first->columns[j->first->key_columns[k]].name))
			j->ordered_keys |= (uint64_t)1 << k;
}

static bool is_ordered_by_key(const struct join *j)
{
	const size_t count = j->first->key_count;

	return count > 0 && count <= KEY_COLUMNS_MAX && j->ordered_keys == ((uint64_t)1 << count) - 1;
}

/* The LIMIT if that is one token, and otherwise an empty range. */
static struct token_range find_limit(const struct select_form *f)
{
	const struct token_range clause = f->clauses[CLAUSE_LIMIT];
	const size_t i = clause.from + (select_is_mark(f, clause.from + 1, ',') ? 2 : 0);

	return (struct token_range){i, i + 1 == clause.to || select_is_word(f, i + 1, "OFFSET") ? i + 1 : i};
}

/* The value of find_limit()'s token. 0: it is not a plain number, or is too large for a guess. */
static uint64_t read_limit(const struct select_context *context, const char *text)
{
	struct query_value v = {QUERY_TEXT, .data = {text, strlen(text)}};
	const struct sql_token t = sql_token_take(&(struct sql_lexer){text, text + v.data.len});
	uint64_t limit = 0;

	if (t.kind == SQL_TOKEN_VARIABLE && context->params != NULL)
		v = context->params[parameters_index(&t, NULL, &(int){0}) - 1].value;
	if (v.type == QUERY_INTEGER)
		limit = (uint64_t)v.integer;
	else if (v.type == QUERY_REAL && v.real >= 1 && v.real <= GUESSED_ROWS_MAX)
		limit = (uint64_t)v.real;
	for (size_t i = 0; v.type == QUERY_TEXT && i < v.data.len && limit <= GUESSED_ROWS_MAX; i++) {
		if (v.data.bytes[i] < '0' || v.data.bytes[i] > '9')
			return 0;
		limit = 10 * limit + (uint64_t)(v.data.bytes[i] - '0');
	}
	return limit <= GUESSED_ROWS_MAX ? limit : 0;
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

/* SQLite takes a term for a result column if it is an alias or a number, even in parentheses or after a sign. A name
 * in any larger expression means a table's column first, as it does in the subquery. */
static bool put_order_term(struct buf *out, struct join *j, struct token_range term)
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
		note_ordered(j, result, term);
	} else {
		const size_t end = term.from + name_length(f, term.from);

		note_ordered(j, (struct token_range){term.from, end}, (struct token_range){end, term.to});
	}
	select_put(out, f, term);
	return true;
}

static bool put_subquery(struct buf *out, struct join *j)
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
	buf_puts(out, j->is_guess ? " * 2" : "");
	return !out->failed && (!j->is_guess || is_ordered_by_key(j));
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

/* SQLite does not know how few rows the subquery has, and might begin with another table unless it is told not to. */
static void put_joins(struct buf *out, const struct select_form *f, struct token_range joins)
{
	for (size_t i = joins.from; i < joins.to; i = f->tokens[i].next) {
		if (!select_is_word(f, i, "JOIN") || sql_token_is_any(select_token(f, i - 1), "LEFT OUTER CROSS"))
			continue;
		put_without_schema(out, f, (struct token_range){joins.from, i - select_is_word(f, i - 1, "INNER")});
		buf_puts(out, " CROSS ");
		joins.from = i;
	}
	put_without_schema(out, f, joins);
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
	put_joins(out, f, joins);
	buf_put_u8(out, ' ');
	put_without_schema(out, f, (struct token_range){range_is_empty(where) ? joins.to : where.to, f->count});
}

/* The router sorts again, so the order must not be random or depend on the time. */
static bool read_join(struct join *j, struct sql_lexer select)
{
	const struct select_form *f = &j->f;

	if (!select_form_read(&j->f, select.p, (size_t)(select.end - select.p)) || !has_page_form(f) ||
	    !read_first_table(j))
		return false;
	j->is_guess = !has_only_left_joins(f);
	if (j->is_guess && (range_is_empty(find_limit(f)) || !joins_to_one(j)))
		return false;
	return !part_calls(j->context, select, CALLS_RANDOM) &&
	       !text_may_read_clock(select_span(f, f->clauses[CLAUSE_ORDER])) && has_no_aggregate(j);
}

/* TRUE and FALSE are constants only if no alias or column has their name. The subquery may lack that one, and SQLite
 * would still prepare it. */
static bool is_shadowed(const struct join *j, const char *constant)
{
	const struct select_form *f = &j->f;
	const size_t after_from = f->clauses[CLAUSE_FROM].to;
	struct buf probe = {0};
	bool resolves;

	if (!select_has_word(f, (struct token_range){after_from, f->count}, constant))
		return false;
	select_put(&probe, f, (struct token_range){0, after_from});
	buf_printf(&probe, " WHERE [%s]", constant);
	resolves = probe.failed || select_is_uncorrelated(j->context, select_span_of(&probe));
	buf_fini(&probe);
	return resolves;
}

/* Appends the LIMIT of a guess, a NUL, and the new text. SQLite prepares the subquery alone only if that needs no other
 * table. */
static bool compose(struct buf *out, struct join *j, struct sql_lexer select)
{
	struct buf subquery = {0}, text = {0};
	bool ok = read_join(j, select) && !is_shadowed(j, "TRUE") && !is_shadowed(j, "FALSE") &&
		  put_subquery(&subquery, j) && select_is_uncorrelated(j->context, select_span_of(&subquery));

	if (ok)
		put_select(&text, &j->f, select_span_of(&subquery));
	ok = ok && !text.failed && select_is_uncorrelated(j->context, select_span_of(&text));
	if (ok && j->is_guess)
		select_put(out, &j->f, find_limit(&j->f));
	buf_put_u8(out, '\0');
	buf_put(out, text.data, text.len);
	buf_fini(&subquery);
	buf_fini(&text);
	return ok;
}

bool limited_join_rewrite(struct buf *out, uint64_t *rows_needed, const struct select_context *context,
			  struct sql_lexer select)
{
	const struct read_cache_key key = {CACHED_LIMITED_JOIN, select};
	struct join j = {.context = context};
	struct buf composed = {0};

	if (!read_cache_find_bytes(context->cache, key, &composed)) {
		if (!compose(&composed, &j, select))
			composed.len = 0;
		free(j.f.tokens);
		remote_schema_release(j.first);
		read_cache_add_bytes(context->cache, key, &composed);
	}
	*rows_needed = 0;
	if (composed.len > 0 && !composed.failed) {
		const char *limit = (const char *)composed.data, *text = limit + strlen(limit) + 1;

		*rows_needed = read_limit(context, limit);
		if (*limit == '\0' || *rows_needed > 0)
			buf_put(out, text, composed.len - (size_t)(text - limit));
	}
	buf_fini(&composed);
	return out->len > 0 && !out->failed;
}
