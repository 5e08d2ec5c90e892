/* page.c - see page.h. */
#include "federation/pushdown/page.h"

#include "common/sql/literal.h"
#include "federation/pushdown/effects.h"
#include "federation/pushdown/subquery.h"
#include "federation/select/select_page.h"
#include "federation/select/select_terms.h"

/* ORMs add a LIMIT even if WHERE has a unique key. */
static bool selects_by_key(const struct select_scope *scope)
{
	struct select_terms terms;
	struct column_ref ref;

	select_find_terms(&terms, &scope->f, scope->f.clauses[CLAUSE_WHERE]);
	for (size_t i = 0; i < terms.count; i++)
		if (scope_column_at(scope, terms.all[i].from, &ref) && ref.column->unique &&
		    select_is_mark(&scope->f, ref.to, '=') && ref.to + 2 == terms.all[i].to)
			return true;
	return false;
}

static struct remote_table *add_table(struct pushdown *p, const struct named_table *first, struct sql_lexer subquery)
{
	struct remote_table *table = NULL;
	struct remote_schema *schema;

	if (part_find_sources(p, subquery).is_mixed || (effects_of(p, subquery) & EFFECT_VOLATILE))
		return NULL;
	schema = part_describe(p, first, subquery);
	if (schema != NULL && subquery_bind(p, schema, subquery))
		table = part_add_table(p, first, schema, REMOTE_PART_PAGE);
	remote_schema_release(schema);
	return table;
}

static void replace(struct pushdown *p, const struct select_form *f, const struct remote_table *table)
{
	const struct sql_lexer where = select_span(f, f->clauses[CLAUSE_WHERE]);
	const struct select_table *first = &f->tables[0];
	struct buf text = {0};

	buf_put_u8(&text, '(');
	subquery_put_results(&text, table);
	sql_put_name(&text, " FROM ", table->module);
	buf_printf(&text, ") AS %.*s ", (int)(first->alias.end - first->alias.start), first->alias.start);
	part_replace(p, (struct sql_lexer){first->start, first->end}, &text);
	if (clause_is_empty(where))
		return;
	if (!numbered_text_put_placeholder(&text, "", where))
		buf_puts(&text, " 1 ");
	part_replace(p, where, &text);
}

bool page_push(struct pushdown *p, struct outer_scope *outer, bool may_guess)
{
	const struct select_form *f = &outer->scope.f;
	const struct sql_lexer select = select_span(f, (struct token_range){0, f->count});
	const struct named_table *first = part_find_table(p, &f->tables[0].name);
	struct remote_table *table = NULL;
	struct buf subquery = {0};
	enum page_ties ties;
	uint64_t limit;
	sqlite3 *db;

	if (first == NULL || !page_has_form(f) || !part_has_local_encoding(p, first->schema) ||
	    selects_by_key(&outer->scope))
		return false;
	limit = page_read_limit(select_limit(f).count, p->statement->values);
	if (page_is_guess(f) && (!may_guess || limit == 0))
		return false;
	ties = first->schema->version_form == REMOTE_VERSION_CLUSTER ? PAGE_TIES_STABLE : PAGE_TIES_VARY;
	part_read_local_tables(p, outer);
	db = part_shadow(p, select);
	if (db != NULL && select_is_uncorrelated(db, select) && page_put_subquery(&subquery, db, &outer->scope, ties))
		table = add_table(p, first, sql_span(&subquery));
	buf_fini(&subquery);
	if (table == NULL)
		return false;
	if (limit > 0)
		atomic_store(&table->schema->rows, limit);
	if (page_is_guess(f)) {
		const uint64_t offset = page_read_limit(select_limit(f).offset, p->statement->values);

		table->guess = (struct remote_guess){.needed = limit, .asked = 2 * (limit + offset)};
		p->q->holds_output = true;
	}
	replace(p, f, table);
	return true;
}
