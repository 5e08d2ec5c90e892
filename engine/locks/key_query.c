/* key_query.c - see key_query.h. */
#include "engine/locks/key_query.h"

#include <assert.h>

#include "common/sql/literal.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table_walk.h"
#include "engine/query/functions/sql_functions.h"

#define STOP_AT_END (STOP_AT(CLAUSE_UPSERT) | STOP_AT(CLAUSE_RETURNING))

void key_query_widen(struct key_query *q, enum key_query_form form, const char *cause)
{
	if (form > q->form)
		q->form = form;
	if (q->inexact == NULL)
		q->inexact = cause;
}

void key_query_widen_for_random(struct key_query *q)
{
	key_query_widen(q, q->form == KEYS_OF_RESULT ? KEYS_OF_MATCHES : KEYS_UNKNOWN, NULL);
}

/* In doubt, SKIP LOCKED is not refused, because it returns only rows that it has locked. */
bool key_query_may_lack_name(const struct key_query *q, enum lock_policy policy, bool statement_has_strings)
{
	return !statement_has_strings || (policy != LOCK_SKIP && (!q->is_main || q->form != KEYS_OF_RESULT));
}

bool key_query_is_refused(const struct key_query *q, enum lock_policy policy, bool is_advisory,
			  struct query_error *error)
{
	const struct sql_token *name = &q->unknown_table;

	if (name->start != NULL && !is_advisory)
		query_error_set(error, QUERY_SQL_ERROR, "FOR UPDATE OF names %.*s, which is not in FROM",
				sql_shown_len(name->start, name->end), name->start);
	else if (policy == LOCK_SKIP && q->inexact != NULL)
		query_error_set(error, QUERY_SQL_ERROR, "SKIP LOCKED cannot be used with %s", q->inexact);
	else
		return false;
	return true;
}

/* ---- tables */

bool with_defines(struct sql_lexer with, const struct sql_token *name)
{
	struct sql_lexer list = with, definition;

	if (!sql_take_keyword(&list, "WITH"))
		return false;
	sql_take_keyword(&list, "RECURSIVE");
	while (sql_take_item(&list, &definition)) {
		const struct sql_token defined = sql_token_take(&definition);

		if (sql_token_same_name(&defined, name))
			return true;
	}
	return false;
}

/* With the statement's WITH out of its sight, the walk takes a CTE for a table. */
bool with_is_read_by(struct sql_lexer with, struct sql_lexer part)
{
	struct table_walk walk = {.lexer = part};
	bool found = false;

	for (struct sql_token name; !found && table_walk_next(&walk, USE_READ, &name);)
		found = with_defines(with, &name);
	return !table_walk_end(&walk) || found;
}

bool key_query_reads_cte(const struct key_query *q)
{
	return with_is_read_by(q->with, (struct sql_lexer){q->columns.p, q->limit.end});
}

static void add_table(struct key_query *q, const struct from_item *item, const struct claim_schema *schema, sqlite3 *db)
{
	const bool is_named = sql_token_is_name(&item->name) && !with_defines(q->with, &item->name);
	struct schema_object *object = is_named ? claim_schema_find_token(schema, &item->name) : NULL;
	const struct claim_table *t = object != NULL ? claim_table_get(schema, object, db) : NULL;

	if (object == NULL && item->has_arguments) /* A function such as json_each() has no rows to lock. */
		return;
	if (t == NULL || q->table_count == LOCKED_TABLES_MAX) {
		key_query_widen(q, KEYS_UNKNOWN, INEXACT_SOURCE);
	} else if (!claim_table_has_usable_key(t)) {
		key_query_widen(q, KEYS_UNKNOWN, "a table whose key is hidden, or lies beyond its 61st column");
	} else {
		q->tables[q->table_count++] =
		    (struct locked_table){t, item->name, item->alias, sql_token_is_named(&item->schema, "main")};
		q->key_count += __builtin_popcountll(t->key);
	}
}

static void read_tables(struct key_query *q, struct sql_lexer names, const struct claim_schema *schema, sqlite3 *db)
{
	const bool locks_nested = !lock_tables_are_outermost(names, q->from);
	unsigned join = 0;

	for (struct sql_lexer from = q->from; !clause_is_empty(from); join = sql_take_join(&from)) {
		const struct from_item item = sql_take_from_item(&from);
		const bool is_locked =
		    clause_is_empty(names) ||
		    (sql_token_is_name(&item.alias) ? sql_list_has_name(names, &item.alias) : locks_nested);

		q->has_outer_join |= (join & (JOIN_LEFT | JOIN_RIGHT)) != 0;
		if (is_locked)
			add_table(q, &item, schema, db);
		if (join & JOIN_RIGHT)
			key_query_widen(q, KEYS_OF_RESULT, "a RIGHT or FULL JOIN");
		if (is_locked && (join & JOIN_LEFT))
			key_query_widen(q, KEYS_OF_RESULT,
					"the nullable side of an outer join; name the other tables after OF");
	}
}

/* A join in parentheses may have any name. */
static bool from_may_have(struct sql_lexer from, const struct sql_token *name)
{
	for (; !clause_is_empty(from); sql_take_join(&from)) {
		const struct from_item item = sql_take_from_item(&from);

		if (!sql_token_is_name(&item.alias) || sql_token_same_name(&item.alias, name))
			return true;
	}
	return false;
}

static void check_names(struct key_query *q, struct sql_lexer names)
{
	struct sql_token name;

	for (size_t count = 0; !clause_is_empty(names) && sql_token_next(&names, &name); sql_take_mark(&names, ',')) {
		if (++count > LOCKED_TABLES_MAX || !from_may_have(q->from, &name)) {
			q->unknown_table = name;
			return;
		}
	}
}

/* ---- clauses */

static void take_head(struct key_query *q, struct sql_lexer *l)
{
	q->columns = sql_take_clause(l, "SELECT", STOP_AT_ANY_CLAUSE);
	q->from = sql_take_clause(l, "FROM", STOP_AT_ANY_CLAUSE);
	q->where = sql_take_clause(l, "WHERE", STOP_AT_ANY_CLAUSE);
}

/* SKIP LOCKED may sort at random, because it restricts its SELECT to the rows that the key query has found. */
static bool is_random_outside_order(const struct key_query *q)
{
	return (sql_text_calls(q->with, CALLS_RANDOM) && key_query_reads_cte(q)) ||
	       sql_text_calls(q->from, CALLS_RANDOM) || sql_text_calls(q->where, CALLS_RANDOM) ||
	       sql_text_calls(q->limit, CALLS_RANDOM);
}

/* SQLite takes OVER for a name, except between a closing parenthesis and a window. */
static bool has_window(struct sql_lexer span)
{
	for (struct sql_token t; sql_token_next(&span, &t);) {
		if (!sql_token_is_mark(&t, ')') || !sql_take_keyword(&span, "OVER"))
			continue;
		if (sql_take_mark(&span, '(') || (sql_token_next(&span, &t) && sql_token_is_name(&t)))
			return true;
	}
	return false;
}

static void choose_form(struct key_query *q, enum lock_policy policy)
{
	if (sql_comes_next(q->columns, "DISTINCT") || sql_comes_next(q->order, "GROUP") ||
	    sql_comes_next(q->order, "HAVING"))
		key_query_widen(q, KEYS_OF_MATCHES, "DISTINCT or GROUP BY");
	if (policy == LOCK_SKIP && is_random_outside_order(q))
		key_query_widen(q, KEYS_UNKNOWN, "random values outside ORDER BY");
	if (has_window(q->columns) || has_window(q->order))
		key_query_widen(q, KEYS_OF_RESULT, "a window function");
}

/* A clause belongs to the first SELECT of its compound, but VALUES may precede that. */
static bool continues_compound(struct sql_lexer before)
{
	struct sql_token last = {0};

	for (struct sql_token t; sql_token_next(&before, &t);)
		last = t;
	return sql_token_is_any(&last, "UNION ALL EXCEPT INTERSECT");
}

void key_query_read(struct key_query *q, struct sql_lexer statement, const struct lock_clause *clause,
		    const struct claim_schema *schema, sqlite3 *db)
{
	struct sql_lexer l = {clause->select, statement.end}, before = {sql_skip_blank(statement.p, l.p), l.p};

	*q = (struct key_query){0};
	statement.p = before.p;
	sql_take_with(&statement);
	q->with = (struct sql_lexer){before.p, statement.p};
	q->is_main = sql_skip_space(statement.p, statement.end) == clause->select;
	q->follows_write = sql_has_token(before.p, before.end, "RETURNING");
	sql_take_keyword(&before, "WITH");
	if (sql_has_token(before.p, before.end, "WITH"))
		key_query_widen(q, KEYS_UNKNOWN, "a WITH that does not begin the statement");
	take_head(q, &l);
	q->order = sql_take_until(&l, STOP_AT(CLAUSE_LIMIT) | STOP_AT(CLAUSE_COMPOUND) | STOP_AT_END);
	q->limit = sql_take_clause(&l, "LIMIT", STOP_AT_END);
	if (!clause_is_empty(sql_take_until(&l, STOP_AT_END)) ||
	    (clause->policy != LOCK_SKIP && continues_compound(before)))
		key_query_widen(q, KEYS_UNKNOWN, "UNION, EXCEPT or INTERSECT");
	choose_form(q, clause->policy);
	check_names(q, clause->tables);
	read_tables(q, q->unknown_table.start == NULL ? clause->tables : (struct sql_lexer){0}, schema, db);
}

/* ---- texts */

void key_query_put_columns(struct buf *out, const struct locked_table *t, uint64_t columns)
{
	while (columns != 0) {
		buf_put(out, t->alias.start, (size_t)(t->alias.end - t->alias.start));
		sql_put_name(out, ".", claim_column_name(t->table, columns_take(&columns)));
		buf_puts(out, columns != 0 ? ", " : "");
	}
}

/* SQLite searches no index for a row value that is compared with VALUES directly. */
void key_query_put_in(struct buf *out, const struct locked_table *t, const struct buf *keys)
{
	const bool is_composite = __builtin_popcountll(t->table->key) > 1;

	buf_puts(out, "(");
	key_query_put_columns(out, t, t->table->key);
	buf_puts(out, is_composite ? ") IN (SELECT * FROM (VALUES " : ") IN (");
	buf_put(out, keys->data, keys->len);
	buf_puts(out, is_composite ? "))" : ")");
	out->failed |= keys->failed;
}

/* A subquery fetches any other key than the rowid, because an index that covers the SELECT may lack that key. */
static void put_key_column(struct buf *out, const struct locked_table *locked, int column)
{
	const struct claim_table *t = locked->table;

	buf_puts(out, ", ");
	if (t->rowid < 0 || column == t->rowid) {
		key_query_put_columns(out, locked, COLUMN_BIT(column));
		return;
	}
	sql_put_name(out, "(SELECT ", claim_column_name(t, column));
	sql_put_name(out, " FROM main.", t->sql.name);
	buf_printf(out, " _grizzly_row WHERE _grizzly_row.%s = ", t->sql.rowid_name);
	key_query_put_columns(out, locked, COLUMN_BIT(t->rowid));
	buf_puts(out, ")");
}

bool key_query_put_aggregate_test(struct buf *out, const struct key_query *q)
{
	if (memchr(q->columns.p, '(', (size_t)(q->columns.end - q->columns.p)) == NULL)
		return false;
	buf_printf(out, "%.*s SELECT %.*s FROM %.*s WHERE 0 %.*s", SPAN(q->with), SPAN(q->columns), SPAN(q->from),
		   SPAN(q->order));
	return true;
}

/* Query builders send OFFSET 0 with every LIMIT. The sum reads a text such as '2e1' as LIMIT does, unlike a CAST. */
void key_query_put_limit(struct buf *out, const struct key_query *q)
{
	const struct sql_limit limit = sql_split_limit(q->limit);

	if (clause_is_empty(q->limit))
		buf_puts(out, "-1");
	else if (clause_is_empty(limit.offset))
		buf_printf(out, "(%.*s) + 0", SPAN(limit.count));
	else
		buf_printf(out, "CASE WHEN (%.*s) + 0 <= 0 THEN (%.*s) + 0 END", SPAN(limit.offset), SPAN(limit.count));
}

void key_query_put(struct buf *out, const struct key_query *q, int limit_parameter)
{
	assert(q->form != KEYS_UNKNOWN);
	buf_printf(out, "%.*s SELECT ", SPAN(q->with));
	if (q->form == KEYS_OF_RESULT)
		buf_printf(out, "%.*s, ", SPAN(q->columns));
	if (limit_parameter != 0)
		key_query_put_limit(out, q);
	else
		buf_puts(out, "-1");
	for (const struct locked_table *t = q->tables; t < q->tables + q->table_count; t++)
		for (uint64_t left = t->table->key; left != 0;)
			put_key_column(out, t, columns_take(&left));
	buf_printf(out, " FROM %.*s", SPAN(q->from));
	if (!clause_is_empty(q->where))
		buf_printf(out, " WHERE %.*s", SPAN(q->where));
	if (q->form != KEYS_OF_RESULT)
		return;
	buf_printf(out, " %.*s", SPAN(q->order));
	if (limit_parameter != 0)
		buf_printf(out, " LIMIT ?%d", limit_parameter);
	else if (!clause_is_empty(q->limit))
		buf_printf(out, " LIMIT %.*s", SPAN(q->limit));
}

void key_query_put_restricted(struct buf *out, struct sql_lexer statement, const char *select,
			      const struct buf *condition)
{
	struct sql_lexer rest = {select, statement.end};
	struct key_query q;

	take_head(&q, &rest);
	buf_put(out, statement.p, (size_t)(q.from.end - statement.p));
	buf_puts(out, " WHERE ");
	buf_put(out, condition->data, condition->len);
	if (!clause_is_empty(q.where))
		buf_printf(out, " AND (%.*s)", SPAN(q.where));
	buf_printf(out, " %.*s", SPAN(rest));
	out->failed |= condition->failed;
}
