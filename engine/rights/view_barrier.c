/* view_barrier.c - see view_barrier.h. */
#include "engine/rights/view_barrier.h"

#include "common/sql/explain_prefix.h"
#include "common/sql/literal.h"
#include "common/sql/result_names.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table_walk.h"

#define OPENING "(SELECT * FROM "
#define CLOSING " LIMIT -1 OFFSET 0)"

#define SAFE_MARKS "( ) , . ; + - * / % = == < <= > >= <> != & | << >> ~"
#define SAFE_BEFORE_PARENTHESIS                                                                                        \
	"ALL AND AS BETWEEN BY CASE CAST DISTINCT ELSE EXISTS FILTER FROM HAVING IN IS JOIN MATERIALIZED NOT ON OR "   \
	"SELECT SET THEN USING VALUES WHEN WHERE " INFALLIBLE_FUNCTIONS

#define PATTERN_BYTES_MAX 1000 /* far below SQLite's limit */
/* It bounds the searches for names, in bytes. A statement beyond it gets its barriers. */
#define COMPARISONS_MAX ((size_t)1 << 24)

/* ---- the statement's tables */

struct search {
	const struct barrier_schema *schema;
	struct buf *out; /* only for its flag */
	struct buf name;
	struct view_columns unsafe; /* of all views of the statement */
};

static const char *unquote(struct search *s, const struct sql_token *t)
{
	if (!sql_token_is_name(t))
		return "";
	if (!buf_reserve(&s->name, (size_t)(t->end - t->start) + 1)) {
		s->out->failed = true;
		return "";
	}
	sql_unquote((char *)s->name.data, t->start, t->end);
	return (const char *)s->name.data;
}

static bool hides_rows(struct search *s, const struct sql_token *table)
{
	const struct schema_names *names = s->schema->get_names(s->schema->arg);
	const char *name = unquote(s, table);

	return names != NULL && schema_names_find_view(names, name) != NULL &&
	       s->schema->hides_rows(s->schema->arg, name);
}

/* Returns false for a virtual table, which takes its arguments from conditions, and may reject them. */
static bool add_table(struct search *s, const struct sql_token *table)
{
	const struct schema_names *names = s->schema->get_names(s->schema->arg);
	const char *name = unquote(s, table);
	const struct view_columns *columns;

	if (names == NULL || schema_names_find_table(names, name) != TYPE_ORDINARY)
		return false;
	if (schema_names_find_view(names, name) == NULL)
		return true;
	if ((columns = s->schema->get_columns(s->schema->arg, name)) == NULL)
		return false;
	buf_put(&s->unsafe.failing, columns->failing.data, columns->failing.len);
	buf_put(&s->unsafe.of_virtual_tables, columns->of_virtual_tables.data, columns->of_virtual_tables.len);
	return true;
}

static size_t unsafe_bytes(const struct search *s)
{
	return s->unsafe.failing.len + s->unsafe.of_virtual_tables.len;
}

/* Sets s->unsafe. False: the tables are not known to be safe, whatever the conditions are. */
static bool add_tables(struct search *s, struct sql_lexer statement)
{
	struct table_walk w = {.lexer = statement};
	bool is_safe = true;

	buf_clear(&s->unsafe.failing);
	buf_clear(&s->unsafe.of_virtual_tables);
	for (struct sql_token name; is_safe && table_walk_next(&w, USE_READ | USE_WRITE, &name);)
		is_safe =
		    add_table(s, &name) && unsafe_bytes(s) * (size_t)(statement.end - statement.p) <= COMPARISONS_MAX;
	s->out->failed |= !table_walk_end(&w) || s->unsafe.failing.failed || s->unsafe.of_virtual_tables.failed;
	return is_safe;
}

/* ---- expressions that are known to be safe */

static bool has_name(struct sql_lexer l, const struct sql_token *name)
{
	for (struct sql_token t; sql_token_is_name(name) && sql_token_next(&l, &t);)
		if (sql_token_is_name(&t) && sql_token_same_name(&t, name))
			return true;
	return false;
}

static bool is_listed(const struct buf *names, const struct sql_token *name)
{
	return names->len > 0 && has_name(sql_span(names), name);
}

static bool is_plain_count(struct sql_lexer l)
{
	const struct sql_token count = sql_token_take(&l), next = sql_token_take(&l);

	return count.kind == SQL_TOKEN_NUMBER && count.end - count.start < 10 &&
	       strspn(count.start, "0123456789") == (size_t)(count.end - count.start) &&
	       (next.kind == SQL_TOKEN_END || sql_token_is_mark(&next, ')'));
}

/* Before a dot, a string is the name of a table. */
static bool is_short_literal(struct sql_lexer l)
{
	const struct sql_token literal = sql_token_take(&l);

	return sql_token_is_literal(&literal) && literal.end - literal.start <= PATTERN_BYTES_MAX &&
	       !sql_take_mark(&l, '.');
}

/* These use columns without naming them. */
static bool uses_all_columns(const struct sql_token *t, struct sql_lexer rest)
{
	return sql_token_is_word(t, "NATURAL") ||
	       (sql_token_is_mark(t, '*') && (sql_comes_next(rest, "FROM") || sql_take_mark(&rest, ',')));
}

static bool is_safe_token(const struct search *s, const struct sql_token *t, struct sql_lexer rest)
{
	if (unsafe_bytes(s) > 0 && uses_all_columns(t, rest))
		return false;
	if (!sql_token_is_name(t))
		return sql_token_is_literal(t) || t->kind == SQL_TOKEN_VARIABLE || sql_token_is_operator(t, SAFE_MARKS);
	if (is_listed(&s->unsafe.failing, t) || is_listed(&s->unsafe.of_virtual_tables, t))
		return false;
	if (sql_token_is_any(t, "LIKE GLOB"))
		return is_short_literal(rest);
	if (sql_token_is_word(t, "LIMIT"))
		return is_plain_count(rest);
	if (sql_take_mark(&rest, '('))
		return sql_token_is_any(t, SAFE_BEFORE_PARENTHESIS);
	return !sql_token_is_any(t, "ESCAPE MATCH OVER REGEXP"); /* the other calls without a parenthesis */
}

static bool is_safe(const struct search *s, struct sql_lexer l)
{
	for (struct sql_token t; sql_token_next(&l, &t);)
		if (!is_safe_token(s, &t, l))
			return false;
	return true;
}

/* A result column is computed only for the rows that pass, unless a condition uses its alias. */
static bool are_safe_columns(const struct search *s, struct sql_lexer columns, struct sql_lexer conditions)
{
	size_t compared = 0;

	for (struct sql_lexer item; sql_take_item(&columns, &item);) {
		struct sql_token alias = {0};

		if (is_safe(s, item))
			continue;
		if (sql_has_subquery(item))
			return false;
		for (struct sql_token t; sql_token_next(&item, &t);)
			alias = t;
		compared += (size_t)(conditions.end - conditions.p);
		if (compared > COMPARISONS_MAX || has_name(conditions, &alias))
			return false;
	}
	return true;
}

/* Whether it is `FROM view WHERE column MATCH constant`, or the same with =. No other condition then decides
 * whether the search runs. */
static bool is_lone_search(const struct search *s, struct sql_lexer l)
{
	struct sql_token table, column, t;

	if (!sql_take_keyword(&l, "FROM"))
		return false;
	sql_take_qualified(&l, &(struct sql_token){0});
	sql_take_alias(&l, &table);
	if (!sql_take_keyword(&l, "WHERE"))
		return false;
	sql_take_mark(&l, '(');
	column = sql_take_qualified(&l, &table);
	t = sql_token_take(&l);
	if (!is_listed(&s->unsafe.of_virtual_tables, &column) || is_listed(&s->unsafe.failing, &column) ||
	    !(sql_token_is_word(&t, "MATCH") || sql_token_is_operator(&t, "= ==")))
		return false;
	while (sql_token_next(&l, &t))
		if (!sql_token_is_literal(&t) && t.kind != SQL_TOKEN_VARIABLE && !sql_token_is_operator(&t, "( ) ||"))
			return false;
	return true;
}

/* SQLite may merge a view with any part of a SELECT but the outermost result columns, ORDER BY and LIMIT. */
static bool is_safe_select(const struct search *s, struct sql_lexer statement)
{
	struct sql_lexer l = statement;
	const struct sql_lexer columns = sql_take_clause(&l, "SELECT", STOP_AT_ANY_CLAUSE);
	struct sql_lexer conditions;

	if (clause_is_empty(columns) || !sql_comes_next(l, "FROM"))
		return is_safe(s, statement);
	conditions = sql_take_until(&l, STOP_AT(CLAUSE_ORDER) | STOP_AT(CLAUSE_LIMIT));
	return (!sql_has_subquery(l) || is_safe(s, l)) && are_safe_columns(s, columns, conditions) &&
	       (is_safe(s, conditions) || is_lone_search(s, conditions));
}

/* ---- rewriting */

static bool is_behind_barrier(struct sql_lexer statement, const char *start, const char *end)
{
	return (size_t)(start - statement.p) >= strlen(OPENING) && (size_t)(statement.end - end) >= strlen(CLOSING) &&
	       memcmp(start - strlen(OPENING), OPENING, strlen(OPENING)) == 0 &&
	       memcmp(end, CLOSING, strlen(CLOSING)) == 0;
}

/* Returns whether the statement has got a barrier. */
static bool put_with_barriers(struct search *s, struct buf *out, struct sql_lexer statement)
{
	struct table_walk w = {.lexer = statement};
	const char *copied = statement.p;
	size_t open_parentheses = 0; /* directly before the token */

	while (table_walk_step(&w)) {
		struct sql_lexer l = {w.token.start, statement.end};
		struct sql_token schema, name, alias;
		bool has_alias;

		open_parentheses = sql_token_is_mark(&w.before, '(') ? open_parentheses + 1 : 0;
		if ((w.use & USE_FROM) == 0 || table_walk_cte(&w) != NULL || w.token.start < copied)
			continue;
		name = sql_take_qualified(&l, &schema);
		if (!hides_rows(s, &name) || is_behind_barrier(statement, w.token.start, name.end))
			continue;
		buf_put(out, copied, (size_t)(w.token.start - copied));
		buf_printf(out, OPENING "%.*s" CLOSING, (int)(name.end - w.token.start), w.token.start);
		has_alias = sql_take_alias(&l, &alias);
		buf_put(out, name.end, (size_t)(l.p - name.end));
		sql_take_keyword(&l, "NOT INDEXED"); /* It means nothing for a view, and a subquery cannot have it. */
		/* SQLite would ignore an alias inside the parentheses of `JOIN (view)`. */
		for (size_t i = 0; !has_alias && i < open_parentheses && sql_take_mark(&l, ')'); i++)
			buf_put_u8(out, ')');
		copied = l.p;
		if (!has_alias && !sql_take_alias(&l, &alias))
			buf_printf(out, " AS %.*s ", (int)(name.end - name.start), name.start);
	}
	buf_put(out, copied, (size_t)(statement.end - copied));
	s->out->failed |= !table_walk_end(&w) || out->failed;
	return copied != statement.p;
}

/* Takes the `main.` of `main.table.column`, which does not name the column of a subquery. */
static bool take_schema_of_column(struct sql_lexer *l)
{
	struct sql_lexer table = *l, dot;

	if (!sql_take(&table, "main") || !sql_take_mark(&table, '.'))
		return false;
	dot = table;
	sql_token_take(&dot);
	if (!sql_take_mark(&dot, '.'))
		return false;
	*l = table;
	return true;
}

static void put_without_schemas(struct buf *out, struct sql_lexer l)
{
	const char *copied = l.p;

	do {
		const char *start = sql_skip_space(l.p, l.end);

		if (take_schema_of_column(&l)) {
			buf_put(out, copied, (size_t)(start - copied));
			buf_put_u8(out, ' ');
			copied = l.p;
		}
	} while (sql_token_take(&l).kind != SQL_TOKEN_END);
	buf_put(out, copied, (size_t)(l.end - copied));
}

/* A result column without an alias is named after its text, unless it is only `main.table.column`. */
static bool may_change_name(const char *column, const char *end)
{
	struct sql_lexer l = {column, end};
	bool has_schema = false;
	size_t count = 0;

	while (!clause_is_empty(l)) {
		struct sql_token t;

		has_schema |= take_schema_of_column(&l);
		t = sql_token_take(&l);
		count += !sql_token_is_operator(&t, "( )");
	}
	return sql_has_subquery((struct sql_lexer){column, end}) || (has_schema && count > 3);
}

/* A virtual table takes a comparison with its hidden column as an argument, such as FTS5's search. Behind a barrier, it
 * would be a plain comparison, and silently find nothing. A statement need not name a column to compare it, so such a
 * view never gets a barrier. */
static enum barrier_outcome check_views(struct search *s, struct sql_lexer statement)
{
	struct table_walk w = {.lexer = statement};
	enum barrier_outcome outcome = BARRIER_UNNEEDED;

	for (struct sql_token name; outcome <= BARRIER_ADDED && table_walk_next(&w, USE_FROM, &name);) {
		const struct view_columns *columns;

		if (!hides_rows(s, &name))
			continue;
		columns = s->schema->get_columns(s->schema->arg, unquote(s, &name));
		outcome = columns != NULL && columns->has_hidden ? BARRIER_STOPS_SEARCH : BARRIER_ADDED;
	}
	s->out->failed |= !table_walk_end(&w);
	return outcome;
}

static bool searches_view(const struct search *s, struct sql_lexer l)
{
	for (struct sql_token before = {0}, t; sql_token_next(&l, &t); before = t)
		if (sql_token_is_word(&t, "MATCH") && is_listed(&s->unsafe.of_virtual_tables, &before))
			return true;
	return false;
}

static enum barrier_outcome rewrite(struct search *s, struct buf *out, struct sql_lexer statement)
{
	const enum barrier_outcome outcome = check_views(s, statement);
	struct buf named = {0}, unqualified = {0};
	bool has_changed = false;

	if (outcome != BARRIER_ADDED)
		return outcome;
	if (searches_view(s, statement))
		return BARRIER_STOPS_SEARCH;
	sql_put_with_aliases(&named, statement, may_change_name);
	if (!named.failed)
		put_without_schemas(&unqualified, sql_span(&named));
	if (named.failed || unqualified.failed)
		s->out->failed = true;
	else
		has_changed = put_with_barriers(s, out, sql_span(&unqualified));
	buf_fini(&named);
	buf_fini(&unqualified);
	return has_changed ? BARRIER_ADDED : BARRIER_UNNEEDED;
}

static enum barrier_outcome protect_write(struct search *s, struct buf *out, struct sql_lexer statement)
{
	struct sql_outline o;
	struct sql_lexer body;
	bool reads, has_safe_tables;

	if (!sql_outline_write(&o, statement.p, (size_t)(statement.end - statement.p)))
		return BARRIER_UNNEEDED;
	body = (struct sql_lexer){clause_is_empty(o.columns) ? o.head.end : o.columns.end, statement.end};
	reads = !clause_is_empty(o.with) || !clause_is_empty(o.from) || o.selects || sql_has_subquery(statement);
	if (o.verb == VERB_INSERT && !reads)
		return BARRIER_UNNEEDED;
	has_safe_tables = add_tables(s, statement);
	if (o.verb != VERB_INSERT &&
	    !(has_safe_tables && is_safe(s, o.with) && is_safe(s, o.from) && is_safe(s, o.where) &&
	      is_safe(s, o.limit)) &&
	    hides_rows(s, &o.name))
		return BARRIER_STOPS_WRITE;
	if (!reads || (has_safe_tables && is_safe(s, o.with) && is_safe(s, body)))
		return BARRIER_UNNEEDED;
	return rewrite(s, out, statement);
}

static enum barrier_outcome protect(struct search *s, struct buf *out, struct sql_lexer statement)
{
	const enum sql_kind kind = sql_main_kind_of(statement.p, statement.end);

	if (kind == SQL_DML)
		return protect_write(s, out, statement);
	if (kind != SQL_READ || (add_tables(s, statement) && is_safe_select(s, statement)))
		return BARRIER_UNNEEDED;
	return rewrite(s, out, statement);
}

enum barrier_outcome view_barrier_add(struct buf *out, struct sql_lexer text, const struct barrier_schema *schema)
{
	enum barrier_outcome outcome = BARRIER_UNNEEDED;
	struct search s = {.schema = schema, .out = out};
	const char *copied = text.p;
	struct buf changed = {0};

	while (outcome <= BARRIER_ADDED && (text.p = sql_skip_blank(text.p, text.end)) < text.end) {
		struct sql_lexer statement = {text.p, sql_statement_end(text.p, text.end)};
		enum barrier_outcome own;

		sql_take_explain(&statement);
		statement.p = sql_skip_space(statement.p, statement.end);
		own = protect(&s, &changed, statement);
		if (own == BARRIER_ADDED) {
			buf_put(out, copied, (size_t)(statement.p - copied));
			buf_put(out, changed.data, changed.len);
			copied = statement.end;
		}
		outcome = own != BARRIER_UNNEEDED ? own : outcome;
		buf_clear(&changed);
		text.p = statement.end;
	}
	if (outcome == BARRIER_ADDED) {
		buf_put(out, copied, (size_t)(text.end - copied));
		buf_put_u8(out, '\0');
	}
	buf_fini(&changed);
	buf_fini(&s.name);
	buf_fini(&s.unsafe.failing);
	buf_fini(&s.unsafe.of_virtual_tables);
	return outcome;
}
