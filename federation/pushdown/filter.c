/* filter.c - see filter.h. */
#include "federation/pushdown/filter.h"

#include "common/sql/literal.h"
#include "federation/pushdown/effects.h"
#include "federation/select/select_terms.h"

#define OPERATORS                                                                                                      \
	"AND OR NOT IS NULL ISNULL NOTNULL IN BETWEEN LIKE GLOB REGEXP ESCAPE CASE WHEN THEN ELSE END DISTINCT FROM"
#define COMPARISONS     "= == < <= > >="
#define LIST_TOKENS_MAX 100

struct filter {
	struct pushdown *p;
	struct outer_scope *outer;
	const struct select_form *f;
	size_t table;
	struct buf text;
	size_t count; /* of its terms */
	unsigned effects;
	struct select_terms moved; /* those that the local statement need not check again */
};

/* ---- columns */

/* Whether the name at token i is a column of the table, unless SQLite finds it ambiguous. */
static bool own_column_at(const struct filter *x, size_t i, struct column_ref *ref)
{
	const struct select_table *table = &x->f->tables[x->table];
	const struct sql_token *name = select_token(x->f, i);

	if (select_name_length(x->f, i) > 1)
		return scope_column_at(&x->outer->scope, i, ref) && ref->table == x->table;
	ref->to = i + 1;
	if (!select_may_be_column(name) || sql_token_is_any(name, OPERATORS) || select_is_mark(x->f, i + 1, '('))
		return false;
	return !table->is_natural && !sql_list_has_name(table->using, name) &&
	       scope_find_column(&x->outer->scope, &table->alias, name, ref) && ref->table == x->table;
}

static bool may_be_ambiguous(const struct filter *x, size_t i, const struct column_ref *ref)
{
	for (size_t other = 0; other < x->f->table_count; other++) {
		const struct remote_schema *schema;

		if (other == x->table || (ref->to > i + 1 && !sql_token_same_name(&x->f->tables[other].alias,
										  &x->f->tables[x->table].alias)))
			continue;
		part_read_local_tables(x->p, x->outer);
		schema = x->outer->scope.tables[other];
		if (schema == NULL || remote_schema_column(schema, ref->column->name) >= 0)
			return true;
	}
	return false;
}

/* ---- one term */

static bool is_text(const struct filter *x, size_t i)
{
	const struct sql_token *t = select_token(x->f, i);

	return t->kind == SQL_TOKEN_VARIABLE ? numbered_text_value(x->p->statement, t)->type == QUERY_TEXT
					     : *t->start == '\'';
}

/* Whether scan.c is sure to send the term. A scan by keys leaves out lists, so a short one becomes a filter too. */
static bool is_sent_by_scan(const struct filter *x, struct token_range term)
{
	const struct select_form *f = x->f;
	struct column_ref ref;
	size_t op;

	if (x->p->is_general || x->p->q->traits.collates || !own_column_at(x, term.from, &ref) ||
	    ref.column->affinity == REMOTE_NONE)
		return false;
	op = ref.to;
	if (select_is_word(f, op, "IN") && f->tokens[op + 1].next == term.to)
		return ref.column->unique || term.to - op > LIST_TOKENS_MAX;
	if (select_is_word(f, op, "BETWEEN") && op + 4 == term.to)
		return ref.column->affinity == REMOTE_NUMERIC && select_is_value(f, op + 1) &&
		       select_is_value(f, op + 3);
	if (op + 2 != term.to || !sql_token_is_operator(select_token(f, op), COMPARISONS) ||
	    !select_is_value(f, op + 1))
		return false;
	if (ref.column->affinity == REMOTE_NUMERIC)
		return true;
	return is_text(x, op + 1) &&
	       (*select_token(f, op)->start != '<' || sql_token_is_literal(select_token(f, op + 1)));
}

/* Whether the term compares a column with values, and so is never true for the NULLs that a LEFT JOIN adds. */
static bool rejects_null(const struct filter *x, struct token_range term)
{
	const struct sql_token *op;
	struct column_ref ref;

	if (!own_column_at(x, term.from, &ref))
		return false;
	for (size_t i = ref.to + 1; i < term.to; i++)
		if (!select_is_value(x->f, i) && !sql_token_is_any(select_token(x->f, i), "AND ESCAPE") &&
		    !sql_token_is_operator(select_token(x->f, i), "||"))
			return false;
	op = select_token(x->f, ref.to);
	return sql_token_is_operator(op, COMPARISONS " <> !=") || sql_token_is_any(op, "LIKE GLOB BETWEEN");
}

/* Appends the term for a table that is called t. False: it has no column of the table, or also other names. */
static bool put_term(struct buf *out, const struct filter *x, struct token_range term)
{
	const struct select_form *f = x->f;
	const char *copied = select_token(f, term.from)->start;
	bool has_column = false;
	struct column_ref ref;

	for (size_t i = term.from; i < term.to; i++) {
		const struct sql_token *t = select_token(f, i);

		if (own_column_at(x, i, &ref)) {
			buf_put(out, copied, (size_t)(t->start - copied));
			sql_put_name(out,
				     i > term.from && select_token(f, i - 1)->end == t->start &&
					     sql_token_is_name(select_token(f, i - 1))
					 ? " t."
					 : "t.",
				     ref.column->name);
			i = ref.to - 1;
			copied = select_token(f, i)->end;
			has_column = true;
		} else if (sql_token_is_word(t, "AS")) {
			while (i + 1 < term.to && sql_token_is_name(select_token(f, i + 1)))
				i++;
		} else if (sql_token_is_word(t, "COLLATE")) {
			if (!sql_token_is_named_any(select_token(f, ++i), SQL_COLLATIONS))
				return false;
		} else if (sql_token_is_mark(t, '.') || (select_may_be_column(t) && !sql_token_is_any(t, OPERATORS) &&
							 !select_is_mark(f, i + 1, '('))) {
			return false;
		}
	}
	if (copied > select_span(f, term).end)
		return false;
	buf_put(out, copied, (size_t)(select_span(f, term).end - copied));
	return has_column;
}

/* Without the local term, its columns need not be fetched. But SQLite plans by comparisons of plain columns, and only
 * SQLite reports an ambiguous name. */
static bool must_stay(const struct filter *x, struct token_range term)
{
	struct column_ref ref;

	for (size_t i = term.from; i < term.to; i += select_name_length(x->f, i)) {
		if (!own_column_at(x, i, &ref))
			continue;
		if (sql_token_is_operator(select_token(x->f, i - 1), COMPARISONS) ||
		    sql_token_is_operator(select_token(x->f, ref.to), COMPARISONS) ||
		    sql_token_is_any(select_token(x->f, ref.to), "IN IS ISNULL BETWEEN COLLATE") ||
		    may_be_ambiguous(x, i, &ref))
			return true;
	}
	return false;
}

/* sees_nulls: the term is applied after a LEFT JOIN has added NULLs for the table's missing rows. */
static void add_term(struct filter *x, struct token_range term, bool sees_nulls)
{
	const struct sql_lexer text = select_span(x->f, term);
	const size_t start = x->text.len;
	unsigned effects;

	if (x->count == SELECT_TERMS_MAX || select_has_subquery(x->f, term) || is_sent_by_scan(x, term) ||
	    (sees_nulls && !rejects_null(x, term)))
		return;
	effects = effects_of(x->p, text);
	buf_puts(&x->text, x->count > 0 ? " AND (" : "(");
	if ((effects & EFFECT_VOLATILE) || !put_term(&x->text, x, term) || !part_can_bind(x->p, text)) {
		x->text.len = start;
		return;
	}
	buf_put_u8(&x->text, ')');
	x->count++;
	x->effects |= effects;
	if (!sees_nulls && !must_stay(x, term))
		x->moved.all[x->moved.count++] = term;
}

static void add_terms(struct filter *x, struct token_range condition, bool sees_nulls)
{
	struct select_terms terms;

	select_find_terms(&terms, x->f, condition);
	for (size_t i = 0; i < terms.count; i++)
		add_term(x, terms.all[i], sees_nulls);
}

/* ---- the table */

/* SQLite still parses the operand of `0 AND`, so it numbers its parameters and reports its syntax errors. */
static void replace(const struct filter *x, const struct remote_table *table)
{
	const struct select_table *at = &x->f->tables[x->table];
	struct buf text = {0};

	sql_put_name(&text, "", table->module);
	if (at->alias.start == at->name.start)
		buf_printf(&text, " AS %.*s", (int)(at->name.end - at->name.start), at->name.start);
	part_replace(x->p, (struct sql_lexer){at->name.start, at->name.end}, &text);
	for (size_t i = 0; i < x->moved.count; i++) {
		const struct sql_lexer term = select_span(x->f, x->moved.all[i]);

		buf_printf(&text, " NOT (0 AND (%.*s ))", (int)(term.end - term.p), term.p);
		part_replace(x->p, term, &text);
	}
	x->p->q->holds_output |= (x->effects & EFFECT_ERROR) != 0;
}

static void add_table(const struct filter *x, const struct named_table *at)
{
	struct remote_schema *schema = remote_schema_copy(at->schema);
	const struct remote_table *table = NULL;

	if (schema != NULL && part_bind(x->p, schema, &schema->filter, &x->text))
		table = part_add_table(x->p, at, schema, REMOTE_PART_FILTER);
	if (table != NULL)
		replace(x, table);
	remote_schema_release(schema);
}

void filter_push(struct pushdown *p, struct outer_scope *outer, size_t table)
{
	const struct select_form *f = &outer->scope.f;
	const struct named_table *at = part_find_table(p, &f->tables[table].name);
	const bool is_nullable = f->tables[table].is_left_joined;
	struct filter x = {.p = p, .outer = outer, .f = f, .table = table};

	if (at == NULL || at->schema->is_virtual || f->tables[table].has_arguments ||
	    !part_has_local_encoding(p, at->schema))
		return;
	for (size_t i = table; i < f->table_count; i++)
		if (i == table || !f->tables[i].is_left_joined)
			add_terms(&x, select_find_on(f, i), is_nullable && i != table);
	add_terms(&x, f->clauses[CLAUSE_WHERE], is_nullable);
	if (x.count > 0)
		add_table(&x, at);
	buf_fini(&x.text);
}
