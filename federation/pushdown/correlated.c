/* correlated.c - see correlated.h. */
#include "federation/pushdown/correlated.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/sql/literal.h"
#include "federation/pushdown/effects.h"
#include "federation/schema/schema_local.h"

#define OUTER_MAX        16 /* SQLite checks any further argument against its hidden column */
#define INNER_MAX        256
#define KEYS_FEW         2000
#define KEYS_FEW_SLOW    4
#define VIEW_ROWS        50000   /* its size is unknown */
#define SCANNED_ROWS_MAX 2000000 /* for all keys together, if no index finds their rows */

/* The names that the subquery defines at any depth. An outer column that has one of them is not recognized, and SQLite
 * then refuses to prepare the subquery by itself. */
struct inner_names {
	struct {
		struct sql_token alias;
		const struct remote_schema *schema; /* NULL: it is the alias of something else */
	} all[INNER_MAX];
	size_t count;
	bool has_other_columns; /* of a CTE, a function or VALUES */
};

/* How the subquery finds its rows for one key, from worst to best. */
enum search { SEARCH_ALL, SEARCH_RANGE, SEARCH_EQUAL, SEARCH_INDEX };

struct correlation {
	struct pushdown *p;
	struct outer_scope *outer;
	struct select_form f; /* only its tokens */
	struct inner_names inner;
	struct outer_column {
		struct token_range name;
		const struct select_table *table;
		const struct remote_column *column;
	} columns[OUTER_MAX];
	size_t count;
	enum search search;
	struct buf body; /* the subquery, which takes those columns from "outer row" */
};

/* ---- names */

static bool read_inner_names(struct inner_names *names, struct pushdown *p, struct sql_lexer text)
{
	struct table_walk w = {.lexer = text};

	while (names->count < INNER_MAX && table_walk_step(&w)) {
		const struct named_table *table = w.use != USE_NONE ? part_find_table(p, &w.token) : NULL;
		struct sql_token alias = w.token;
		struct sql_lexer ahead = w.lexer;

		names->has_other_columns |= w.clause == CLAUSE_VALUES || (w.use != USE_NONE && table == NULL);
		if (w.use == USE_FROM)
			sql_take_alias(&ahead, &alias);
		else if (!sql_token_is_name(&alias) ||
			 !(sql_token_is_word(&w.before, "AS") || sql_token_is_mark(&w.before, ')')))
			continue;
		names->all[names->count].alias = alias;
		names->all[names->count++].schema = table != NULL ? table->schema : NULL;
	}
	return table_walk_end(&w) && names->count < INNER_MAX;
}

/* last is the last token of a name that may be qualified. */
static const struct remote_column *find_inner_column(const struct correlation *c, size_t last)
{
	for (size_t i = 0; i < c->inner.count; i++) {
		const struct remote_schema *schema = c->inner.all[i].schema;

		if (select_is_mark(&c->f, last - 1, '.') &&
		    !sql_token_same_name(select_token(&c->f, last - 2), &c->inner.all[i].alias))
			continue;
		for (size_t k = 0; schema != NULL && k < schema->column_count; k++)
			if (sql_token_is_named(select_token(&c->f, last), schema->columns[k].name))
				return &schema->columns[k];
	}
	return NULL;
}

static bool may_be_outer(const struct correlation *c, struct token_range name)
{
	const bool is_qualified = name.to > name.from + 1;
	const struct sql_token *t = select_token(&c->f, is_qualified ? name.to - 3 : name.from);

	if (name.to > c->f.count || !sql_token_is_name(t) || select_is_mark(&c->f, name.to, '('))
		return false;
	for (size_t i = 0; i < c->inner.count; i++)
		if (sql_token_same_name(t, &c->inner.all[i].alias))
			return false;
	if (is_qualified)
		return true;
	return select_may_be_column(t) && !sql_token_names_rowid(t) && !c->inner.has_other_columns &&
	       named_tables_find(c->p->named, t) == NULL && find_inner_column(c, name.from) == NULL;
}

static bool has_alias(const struct select_form *f, const struct sql_token *alias)
{
	for (size_t i = 0; i < f->table_count; i++)
		if (sql_token_same_name(&f->tables[i].alias, alias))
			return true;
	return false;
}

static bool has_rtrim_column(const struct inner_names *names)
{
	for (size_t i = 0; i < names->count; i++)
		for (size_t k = 0; names->all[i].schema != NULL && k < names->all[i].schema->column_count; k++)
			if (strcmp(names->all[i].schema->columns[k].collation, "RTRIM") == 0)
				return true;
	return false;
}

/* Only the values of a stored table are sure to have their column's affinity already. */
static bool find_outer_column(const struct correlation *c, struct token_range name, struct outer_column *found)
{
	const struct sql_token *alias = name.to > name.from + 1 ? select_token(&c->f, name.to - 3) : NULL;
	const struct remote_schema *schema;
	struct outer_scope *outer = c->outer;
	struct column_ref ref;

	while (outer != NULL && alias != NULL && !has_alias(&outer->scope.f, alias))
		outer = outer->parent;
	if (outer == NULL)
		return false;
	part_read_local_tables(c->p, outer);
	if (!scope_find_column(&outer->scope, alias, select_token(&c->f, name.to - 1), &ref))
		return false;
	*found = (struct outer_column){name, &outer->scope.f.tables[ref.table], ref.column};
	schema = outer->scope.tables[ref.table];
	if (ref.column - schema->columns == schema->rowid_column && has_rtrim_column(&c->inner))
		return false; /* A rowid has no collation, but a key would have BINARY. */
	return remote_schema_is_table(schema) && !schema->is_virtual && ref.column->other_collation == NULL;
}

static bool is_same_column(const struct outer_column *a, const struct outer_column *b)
{
	return a->table == b->table && a->column == b->column;
}

/* Whether an outer column may give its name to a column of a nested SELECT. The remote SELECT would lose that name. */
static bool may_lend_name(const struct select_form *f, struct token_range name)
{
	const struct sql_token *before = select_token(f, name.from - 1);

	return (sql_token_is_any(before, "SELECT DISTINCT ALL") || sql_token_is_mark(before, ',')) &&
	       select_has_word(f, (struct token_range){1, name.from}, "SELECT");
}

/* ---- the cost */

static enum search search_by(const struct sql_token *op, const struct remote_column *inner,
			     const struct remote_column *outer)
{
	if (inner == NULL)
		return SEARCH_ALL;
	if (!sql_token_is_mark(op, '=') && !sql_token_is_word(op, "IS"))
		return sql_token_is_operator(op, "< <= > >=") || sql_token_is_word(op, "BETWEEN") ? SEARCH_RANGE
												  : SEARCH_ALL;
	if (!inner->indexed || strcmp(inner->collation, outer->collation) != 0)
		return SEARCH_EQUAL;
	return inner->affinity == REMOTE_NUMERIC || outer->affinity != REMOTE_NUMERIC ? SEARCH_INDEX : SEARCH_EQUAL;
}

/* Looks for a comparison with an inner column on both sides of the outer one, and of any function around it. */
static void note_search(struct correlation *c, const struct outer_column *outer)
{
	const struct select_form *f = &c->f;
	struct token_range r = outer->name;

	for (;;) {
		const enum search left =
		    search_by(select_token(f, r.from - 1), find_inner_column(c, r.from - 2), outer->column);
		const enum search right = search_by(
		    select_token(f, r.to), find_inner_column(c, r.to + select_name_length(f, r.to + 1)), outer->column);

		c->search = MAX(c->search, MAX(left, right));
		if (!select_is_mark(f, r.from - 1, '('))
			return;
		r = (struct token_range){r.from - 1, f->tokens[r.from - 1].next};
		r.from -= select_token(f, r.from - 1)->kind == SQL_TOKEN_WORD;
	}
}

/* With more keys than this, it is cheaper to fetch the tables. A range would then be searched row by row. */
static uint64_t find_keys_max(const struct correlation *c)
{
	uint64_t rows = 1, most;

	for (size_t i = 0; i < c->inner.count; i++) {
		const struct remote_schema *schema = c->inner.all[i].schema;
		uint64_t of_table = 0;

		if (schema != NULL)
			of_table = remote_schema_is_table(schema) ? atomic_load(&schema->rows) : VIEW_ROWS;
		rows = MAX(rows, of_table);
	}
	most = MAX(KEYS_FEW, rows / 2);
	if (c->search == SEARCH_RANGE)
		return UINT64_MAX;
	if (c->search == SEARCH_INDEX)
		return most;
	return MIN(most, MAX(KEYS_FEW_SLOW, SCANNED_ROWS_MAX / rows));
}

/* ---- the remote SELECT */

/* Fills c->columns and c->body. False: there are no outer columns, or too many. */
static bool read_outer_columns(struct correlation *c, struct sql_lexer text)
{
	for (struct token_range name = {0}; name.from < c->f.count; name.from = name.to) {
		struct outer_column found;
		size_t k = 0;

		name.to = name.from + select_name_length(&c->f, name.from);
		if (!may_be_outer(c, name) || !find_outer_column(c, name, &found))
			continue;
		while (k < c->count && !is_same_column(&c->columns[k], &found))
			k++;
		if (k == OUTER_MAX || may_lend_name(&c->f, name))
			return false;
		if (k == c->count || name.to == name.from + 1) /* SQLite must see a name that may be ambiguous. */
			c->columns[k] = found;
		c->count = MAX(c->count, k + 1);
		note_search(c, &found);
		buf_printf(&c->body, "%.*s[outer row].[outer %zu]", (int)(select_span(&c->f, name).p - text.p), text.p,
			   k);
		text.p = select_span(&c->f, name).end;
	}
	buf_put(&c->body, text.p, (size_t)(text.end - text.p));
	return c->count > 0 && !c->body.failed;
}

/* Appends a FROM clause over the keys k(key, a0, …), whose columns compare as the outer ones do. A CAST of the value
 * would destroy a date in a NUMERIC column. A scalar compound returns its first row with its last operand's affinity. */
static void put_outer_row(struct buf *out, const struct correlation *c)
{
	buf_puts(out, " FROM (SELECT key AS [key number]");
	for (size_t k = 0; k < c->count; k++)
		buf_printf(out, ", (SELECT a%zu UNION ALL SELECT CAST(NULL AS %s)) COLLATE %s AS [outer %zu]", k,
			   c->columns[k].column->plain_type, c->columns[k].column->collation, k);
	buf_puts(out, " FROM k) AS [outer row]");
}

/* SQLite refuses the GROUP BY if an aggregate belongs to the outer query, as in (SELECT max(outer_column) FROM t). */
static struct remote_schema *describe(const struct correlation *c, const struct subquery *s)
{
	sqlite3 *db = part_shadow(c->p, s->text);
	struct remote_schema *schema = NULL;
	struct buf select = {0};

	buf_puts(&select, "WITH k AS (SELECT 0 AS key");
	for (size_t k = 0; k < c->count; k++)
		buf_printf(&select, ", 0 AS a%zu", k);
	buf_printf(&select, ") SELECT %s(%.*s) AS [the value]", s->place == PLACE_EXISTS ? "EXISTS" : "",
		   (int)c->body.len, c->body.data);
	put_outer_row(&select, c);
	buf_puts(&select, " GROUP BY 1");
	if (db != NULL && !select.failed && select_is_uncorrelated(db, sql_span(&select)))
		schema = part_describe(c->p, s->sources.first, sql_span(&select));
	buf_fini(&select);
	return schema;
}

static bool add_arguments(struct remote_schema *schema, size_t count)
{
	for (; schema->outer_count < count; schema->outer_count++) {
		struct remote_column *column;
		char name[32];

		snprintf(name, sizeof(name), "outer %zu", schema->outer_count);
		if (!table_schema_add(schema, name, NULL))
			return false;
		column = &schema->columns[schema->column_count - 1];
		column->hidden = true;
		column->affinity = REMOTE_BLOB;
	}
	return true;
}

/* EXISTS returns a row only for the keys for which it is true. */
static struct remote_table *add_table(const struct correlation *c, const struct subquery *s)
{
	struct remote_schema *schema = describe(c, s);
	struct remote_table *table = NULL;
	struct buf select = {0};

	if (s->place == PLACE_EXISTS) {
		buf_puts(&select, "SELECT [key number], NULL");
		put_outer_row(&select, c);
		buf_printf(&select, " WHERE EXISTS (%.*s)", (int)c->body.len, c->body.data);
	} else {
		buf_printf(&select, "SELECT [key number], (%.*s) AS [the value]", (int)c->body.len, c->body.data);
		put_outer_row(&select, c);
	}
	if (schema != NULL && part_has_local_encoding(c->p, schema) && add_arguments(schema, c->count) &&
	    part_bind(c->p, schema, &schema->from, &select)) {
		schema->keys_max = find_keys_max(c);
		table = part_add_table(c->p, s->sources.first, schema, REMOTE_PART_CORRELATED);
	}
	remote_schema_release(schema);
	buf_fini(&select);
	return table;
}

/* ---- the local SELECT */

static void replace(const struct correlation *c, const struct subquery *s, const struct remote_table *table)
{
	struct buf out = {0};

	buf_printf(&out, "SELECT %s[the value]", table->schema->columns[0].affinity == REMOTE_NONE ? "+" : "");
	sql_put_name(&out, " FROM ", table->module);
	for (size_t k = 0; k < c->count; k++) {
		buf_puts(&out, k > 0 ? ", " : "(");
		select_put(&out, &c->f, c->columns[k].name);
	}
	buf_put_u8(&out, ')');
	numbered_text_put_placeholder(&out, " WHERE", s->text);
	part_replace(c->p, s->text, &out);
}

bool correlated_push(struct pushdown *p, const struct subquery *s, struct outer_scope *outer)
{
	struct correlation c = {.p = p, .outer = outer};
	const struct remote_table *table = NULL;

	if ((effects_of(p, s->text) & EFFECT_VOLATILE) || subquery_needs_subtype(p, s))
		return false;
	if (select_form_read_tokens(&c.f, s->text) && read_inner_names(&c.inner, p, s->text) &&
	    read_outer_columns(&c, s->text))
		table = add_table(&c, s);
	if (table != NULL)
		replace(&c, s, table);
	free(c.f.tokens);
	buf_fini(&c.body);
	return table != NULL;
}
