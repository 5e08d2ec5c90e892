/* column_origin.c - see column_origin.h. */
#include "federation/pushdown/column_origin.h"

#include <stdlib.h>

#define DEPTH_MAX       8
#define DEFINITIONS_MAX 200 /* that one statement looks up, because each is read again */

struct trace {
	struct pushdown *p;
	struct column_origin *found;
	unsigned depth;
	bool is_in_view; /* which sees no CTE of the statement */
};

static bool find_in_scope(struct trace *t, struct outer_scope *scope, const struct select_form *f,
			  struct token_range name);
static bool find_in_tables(struct trace *t, struct outer_scope *scope, const struct sql_token *alias,
			   const struct sql_token *name);

static bool find_in_term(struct trace *t, struct outer_scope *scope, struct token_range term)
{
	const struct select_form *f = &scope->scope.f;
	const struct token_range r = select_without_alias(f, term);

	if (r.from + select_name_length(f, r.from) == r.to)
		return select_may_be_column(select_token(f, r.from)) && find_in_scope(t, scope, f, r);
	t->found->affinity = REMOTE_NONE;
	return select_is_word(f, r.to, "AS") && select_is_computed(f, r);
}

/* Without an alias, (x), x COLLATE NOCASE and likely(x) are called x. */
static bool may_inherit_name(const struct select_form *f, struct token_range term, const struct sql_token *name)
{
	if (select_is_word(f, term.to - 2, "AS") || select_is_computed(f, term))
		return false;
	for (size_t i = term.from; i + 1 < term.to; i++)
		if (sql_token_same_name(select_token(f, i), name) && !select_is_mark(f, i + 1, '.'))
			return true;
	return false;
}

/* `names` is the list that renames the result columns; it may be empty. */
static bool find_in_results(struct trace *t, struct outer_scope *scope, struct sql_lexer names,
			    const struct sql_token *name)
{
	const struct select_form *f = &scope->scope.f;

	for (struct token_range list = f->clauses[CLAUSE_SELECT], term; select_take_term(f, &list, &term);) {
		struct sql_lexer item;
		const bool is_renamed = sql_take_item(&names, &item);
		const struct sql_token own = is_renamed ? sql_token_take(&item) : *select_token(f, term.to - 1);

		if (select_is_mark(f, term.to - 1, '*'))
			return !is_renamed &&
			       find_in_tables(t, scope, term.to > term.from + 1 ? select_token(f, term.from) : NULL,
					      name);
		if (sql_token_same_name(&own, name))
			return find_in_term(t, scope, term);
		if (!is_renamed && may_inherit_name(f, term, name))
			return false;
	}
	return false;
}

static bool find_in_select(struct trace *t, struct sql_lexer select, struct sql_lexer names,
			   const struct sql_token *name)
{
	struct outer_scope *inner = calloc(1, sizeof(*inner));
	bool ok;

	if (inner == NULL) {
		query_error_set_memory(&t->p->error);
		return false;
	}
	ok = ++t->depth <= DEPTH_MAX && select_form_read_any(&inner->scope.f, select);
	if (ok && !t->is_in_view)
		part_read_remote_tables(t->p, &inner->scope);
	ok = ok && find_in_results(t, inner, names, name);
	scope_fini(&inner->scope);
	free(inner);
	return ok;
}

/* `rest` follows the name of a CTE or a view. */
static bool find_in_definition(struct trace *t, struct sql_lexer rest, const struct sql_token *name)
{
	struct sql_lexer names = {rest.p, rest.p};

	sql_take_inside(&rest, &names);
	if (!sql_take_keyword(&rest, "AS"))
		return false;
	sql_take_keyword(&rest, "NOT");
	sql_take_keyword(&rest, "MATERIALIZED");
	sql_take_mark(&rest, '(');
	return find_in_select(t, sql_take_until(&rest, 0), names, name);
}

/* The walk does not see a later definition, which would hide an outer one. So the name must have only one. */
static bool find_cte(const struct pushdown *p, const struct sql_token *name, struct sql_lexer *rest)
{
	struct table_walk w = {.lexer = select_span_of(&p->statement->text)};
	const struct sql_cte *cte = NULL;
	size_t definitions = 0;

	for (size_t i = 0; i < p->cte_count; i++)
		definitions += sql_token_same_name(&p->ctes[i], name);
	if (definitions == 1 && table_walk_to(&w, name) == USE_FROM && !w.outer.failed)
		cte = table_walk_cte(&w);
	if (cte != NULL)
		*rest = (struct sql_lexer){cte->name.end, w.lexer.end};
	buf_fini(&w.outer);
	return cte != NULL;
}

static bool find_in_derived(struct trace *t, const struct select_table *table, const struct sql_token *name)
{
	struct sql_lexer rest = {table->start, table->start};
	char *view;
	bool ok;

	if (table->subquery.p != NULL)
		return find_in_select(t, table->subquery, rest, name);
	if (++t->p->definition_lookups > DEFINITIONS_MAX)
		return false;
	if (!t->is_in_view && find_cte(t->p, &table->name, &rest))
		return find_in_definition(t, rest, name);
	if ((view = part_read_local_view(t->p, &table->name)) == NULL)
		return false;
	t->is_in_view = true;
	rest = (struct sql_lexer){view, view + strlen(view)};
	ok = sql_take_keyword(&rest, "CREATE VIEW") && sql_token_take(&rest).kind != SQL_TOKEN_END &&
	     find_in_definition(t, rest, name);
	sqlite3_free(view);
	return ok;
}

static void take_column(struct column_origin *found, const struct remote_schema *schema,
			const struct remote_column *column)
{
	found->affinity = column->affinity;
	found->type = column->plain_type;
	found->collation = remote_known_collation(column->collation);
	found->is_stored = !schema->is_virtual && (schema->rowid_name != NULL || schema->without_rowid);
}

static bool find_in_tables(struct trace *t, struct outer_scope *scope, const struct sql_token *alias,
			   const struct sql_token *name)
{
	const struct select_scope *s = &scope->scope;
	struct column_ref ref;
	bool ok;

	if (!scope_find_column(s, alias, name, &ref))
		part_read_local_tables(t->p, scope);
	if (scope_find_column(s, alias, name, &ref)) {
		take_column(t->found, s->tables[ref.table], ref.column);
		ok = t->found->collation != NULL;
	} else { /* The search has stopped at the first table without a schema. */
		ok = ref.table < s->f.table_count && find_in_derived(t, &s->f.tables[ref.table], name);
	}
	t->found->table = ok ? &s->f.tables[ref.table] : NULL;
	return ok;
}

static bool has_alias(const struct select_form *f, const struct sql_token *alias)
{
	for (size_t i = 0; i < f->table_count; i++)
		if (sql_token_same_name(&f->tables[i].alias, alias))
			return true;
	return false;
}

static bool find_in_scope(struct trace *t, struct outer_scope *scope, const struct select_form *f,
			  struct token_range name)
{
	const struct sql_token *alias = name.to > name.from + 1 ? select_token(f, name.to - 3) : NULL;

	while (scope != NULL && alias != NULL && !has_alias(&scope->scope.f, alias))
		scope = scope->parent;
	return scope != NULL && find_in_tables(t, scope, alias, select_token(f, name.to - 1));
}

bool column_origin_find(struct column_origin *out, struct pushdown *p, struct outer_scope *scope,
			const struct select_form *f, struct token_range name)
{
	*out = (struct column_origin){0};
	return find_in_scope(&(struct trace){.p = p, .found = out}, scope, f, name);
}
