/* view_barrier.c - see view_barrier.h. */
#include "engine/rights/view_barrier.h"

#include "common/sql/result_names.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table_walk.h"

#define OPENING "(SELECT * FROM "
#define CLOSING " LIMIT -1 OFFSET 0)"

/* The keywords that a parenthesis may follow, and the functions that accept any value. */
#define INFALLIBLE                                                                                                     \
	"ALL AND AS BETWEEN BY CASE CAST DISTINCT ELSE EXISTS FILTER FROM HAVING IN IS JOIN MATERIALIZED NOT ON OR "   \
	"SELECT SET THEN USING VALUES WHEN WHERE avg coalesce count date datetime ifnull iif instr julianday length "  \
	"lower max min nullif round substr substring time total typeof unixepoch upper"

#define PATTERN_BYTES_MAX 1000 /* far below SQLite's limit */
#define ITEMS_MAX         16   /* result columns that can fail; the search for their names must stay linear */

/* ---- expressions that can fail */

static bool has_plain_count(struct sql_lexer l)
{
	const struct sql_token count = sql_token_take(&l), next = sql_token_take(&l);

	return count.kind == SQL_TOKEN_NUMBER && count.end - count.start < 10 &&
	       strspn(count.start, "0123456789") == (size_t)(count.end - count.start) &&
	       (next.kind == SQL_TOKEN_END || sql_token_is_mark(&next, ')'));
}

/* The table that gets the operand of MATCH counts by itself. Without this exception, its views could not be searched. */
static bool token_can_fail(const struct sql_token *t, struct sql_lexer rest)
{
	struct sql_lexer ahead = rest;
	const struct sql_token next = sql_token_take(&ahead);

	if (!sql_token_is_name(t))
		return sql_token_is_operator(t, "|| -> ->>");
	if (sql_token_is_any(t, "LIKE GLOB"))
		return !sql_token_is_literal(&next) || next.end - next.start > PATTERN_BYTES_MAX;
	if (sql_token_is_word(t, "MATCH"))
		return !sql_token_is_literal(&next) && next.kind != SQL_TOKEN_VARIABLE;
	if (sql_token_is_word(t, "LIMIT"))
		return !has_plain_count(rest);
	return sql_token_is_mark(&next, '(') ? !sql_token_is_any(t, INFALLIBLE)
					     : sql_token_is_any(t, "ESCAPE OVER REGEXP");
}

static bool can_fail(struct sql_lexer l)
{
	for (struct sql_token t; sql_token_next(&l, &t);)
		if (token_can_fail(&t, l))
			return true;
	return false;
}

static bool has_name(struct sql_lexer l, const struct sql_token *name)
{
	for (struct sql_token t; sql_token_is_name(name) && sql_token_next(&l, &t);)
		if (sql_token_is_name(&t) && sql_token_same_name(&t, name))
			return true;
	return false;
}

/* A result column is computed only for the rows that pass, unless a condition uses its alias. */
static bool tests_failing_column(struct sql_lexer columns, struct sql_lexer conditions)
{
	unsigned count = 0;

	for (struct sql_lexer item; sql_take_item(&columns, &item);) {
		struct sql_token alias = {0};

		if (!can_fail(item))
			continue;
		for (struct sql_token t; sql_token_next(&item, &t);)
			alias = t;
		if (++count > ITEMS_MAX || has_name(conditions, &alias))
			return true;
	}
	return false;
}

static bool has_failing_subquery(struct sql_lexer list)
{
	for (struct sql_lexer item; sql_take_item(&list, &item);)
		if (sql_has_subquery(item) && can_fail(item))
			return true;
	return false;
}

/* Sets *conditions to the part of the statement that SQLite may merge with a view. */
static bool has_failing_condition(struct sql_lexer l, struct sql_lexer *conditions)
{
	const struct sql_lexer columns = sql_take_clause(&l, "SELECT", STOP_AT_ANY_CLAUSE);

	*conditions = clause_is_empty(columns) ? l : sql_take_until(&l, STOP_AT(CLAUSE_ORDER) | STOP_AT(CLAUSE_LIMIT));
	return can_fail(*conditions) || tests_failing_column(columns, *conditions) || has_failing_subquery(columns) ||
	       (sql_has_subquery(l) && can_fail(l));
}

/* ---- the statement's tables */

struct search {
	const struct barrier_schema *schema;
	struct buf *out; /* only for its flag */
	struct buf name;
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

/* A virtual table takes its arguments from conditions, and may reject them. */
static bool table_can_fail(struct search *s, const struct sql_token *table, struct sql_lexer conditions)
{
	const struct schema_names *names = s->schema->get_names(s->schema->arg, false);
	const char *name = unquote(s, table), *view = names != NULL ? schema_names_find_view(names, name) : NULL;
	struct sql_lexer l = {view, view != NULL ? view + strlen(view) : NULL};

	if (view == NULL)
		return names != NULL && schema_names_find_table(names, name) != TYPE_ORDINARY;
	sql_take_until(&l, STOP_AT(CLAUSE_SELECT));
	return tests_failing_column(sql_take_clause(&l, "SELECT", STOP_AT_ANY_CLAUSE), conditions);
}

static bool hides_rows(struct search *s, const struct sql_token *table)
{
	const struct schema_names *names = s->schema->get_names(s->schema->arg, true);
	const char *name = unquote(s, table);

	return names != NULL && schema_names_find_view(names, name) != NULL &&
	       s->schema->hides_rows(s->schema->arg, name);
}

/* Each view is compared with all conditions, so a statement with very many tables gets its barriers unseen. */
static bool has_failing_table(struct search *s, struct sql_lexer statement, struct sql_lexer conditions)
{
	struct table_walk w = {.lexer = statement};
	unsigned count = 0;
	bool found = false;

	for (struct sql_token name; !found && table_walk_next(&w, USE_READ | USE_WRITE, &name);)
		found = ++count > SQL_JOIN_TABLES_MAX || table_can_fail(s, &name, conditions);
	s->out->failed |= w.outer.failed;
	buf_fini(&w.outer);
	return found;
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

	while (table_walk_step(&w)) {
		struct sql_lexer l = {w.token.start, statement.end};
		struct sql_token schema, name, alias;

		if ((w.use & USE_FROM) == 0 || table_walk_cte(&w) != NULL || w.token.start < copied)
			continue;
		name = sql_take_qualified(&l, &schema);
		if (!hides_rows(s, &name) || is_behind_barrier(statement, w.token.start, name.end))
			continue;
		buf_put(out, copied, (size_t)(w.token.start - copied));
		buf_printf(out, OPENING "%.*s" CLOSING, (int)(name.end - w.token.start), w.token.start);
		if (!sql_take_alias(&l, &alias))
			buf_printf(out, " AS %.*s", (int)(name.end - name.start), name.start);
		copied = name.end;
	}
	buf_put(out, copied, (size_t)(statement.end - copied));
	s->out->failed |= w.outer.failed || out->failed;
	buf_fini(&w.outer);
	return copied != statement.p;
}

static bool has_subquery(const char *column, const char *end)
{
	return sql_has_subquery((struct sql_lexer){column, end});
}

/* A result column without an alias is named after its text, which must not change. */
static bool rewrite(struct search *s, struct buf *out, struct sql_lexer statement)
{
	struct buf named = {0};
	bool has_changed = false;

	sql_put_with_aliases(&named, statement, has_subquery);
	buf_put_u8(&named, '\0');
	if (named.failed)
		s->out->failed = true;
	else
		has_changed = put_with_barriers(
		    s, out, (struct sql_lexer){(char *)named.data, (char *)named.data + named.len - 1});
	buf_fini(&named);
	return has_changed;
}

static enum barrier_outcome protect_write(struct search *s, struct buf *out, struct sql_lexer statement)
{
	struct sql_outline o;

	if (!sql_outline_write(&o, statement.p, (size_t)(statement.end - statement.p)))
		return BARRIER_UNNEEDED;
	if (o.verb != VERB_INSERT &&
	    (can_fail(o.with) || can_fail(o.from) || can_fail(o.where) || can_fail(o.limit) ||
	     has_failing_table(s, statement, o.where)) &&
	    hides_rows(s, &o.name))
		return BARRIER_IMPOSSIBLE;
	if (clause_is_empty(o.from) && !o.selects && !sql_has_subquery(statement) && clause_is_empty(o.with))
		return BARRIER_UNNEEDED;
	if (!can_fail(o.with) &&
	    !can_fail((struct sql_lexer){clause_is_empty(o.columns) ? o.head.end : o.columns.end, statement.end}) &&
	    !has_failing_table(s, statement, statement))
		return BARRIER_UNNEEDED;
	return rewrite(s, out, statement) ? BARRIER_ADDED : BARRIER_UNNEEDED;
}

static enum barrier_outcome protect(struct search *s, struct buf *out, struct sql_lexer statement)
{
	const enum sql_kind kind = sql_main_kind_of(statement.p, statement.end);
	struct sql_lexer conditions;

	if (kind == SQL_DML)
		return protect_write(s, out, statement);
	if (kind != SQL_READ ||
	    !(has_failing_condition(statement, &conditions) || has_failing_table(s, statement, conditions)))
		return BARRIER_UNNEEDED;
	return rewrite(s, out, statement) ? BARRIER_ADDED : BARRIER_UNNEEDED;
}

enum barrier_outcome view_barrier_add(struct buf *out, struct sql_lexer text, const struct barrier_schema *schema)
{
	enum barrier_outcome outcome = BARRIER_UNNEEDED;
	struct search s = {.schema = schema, .out = out};
	const char *copied = text.p;
	struct buf changed = {0};

	while (outcome != BARRIER_IMPOSSIBLE && (text.p = sql_skip_blank(text.p, text.end)) < text.end) {
		struct sql_lexer statement = {text.p, sql_statement_end(text.p, text.end)};
		enum barrier_outcome own;

		if (sql_take(&statement, "EXPLAIN") && !sql_take(&statement, "QUERY PLAN"))
			sql_take(&statement, "PARTITIONS");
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
	return outcome;
}
