/* subquery.c - see subquery.h. */
#include "federation/pushdown/subquery.h"

#include <sys/param.h>

#include "common/api/known_messages.h"
#include "common/sql/json_tables.h"
#include "common/sql/literal.h"
#include "common/sql/result_names.h"
#include "federation/pushdown/effects.h"
#include "federation/select/select_page.h"

/* A subquery while it is examined. */
struct candidate {
	struct pushdown *p;
	const struct subquery *s;
	struct select_scope scope;
	bool is_simple; /* the scope has its form */
	bool has_terms; /* also, each result column has its own term: there is no star */
	bool reduces;   /* by a clause; an aggregate alone is not seen */
	unsigned effects;
	struct remote_schema *schema;
	sqlite3 *shadow; /* NULL: the remote cluster has described it */
};

/* ---- whether to send it */

static bool has_reducing_clause(struct sql_lexer text)
{
	for (struct sql_token before = {0}, t; sql_token_next(&text, &t); before = t) {
		const enum sql_clause clause = sql_clause_at(&before, &t, text.end);

		if (clause == CLAUSE_GROUP || clause == CLAUSE_HAVING || clause == CLAUSE_LIMIT ||
		    (sql_token_is_word(&before, "SELECT") && sql_token_is_word(&t, "DISTINCT")))
			return true;
	}
	return false;
}

/* SQLite merges only a subquery in FROM with the outer query. A function in the results may be an aggregate, or shorten
 * a large value. filter.c sends most others. */
static bool is_plain_selection(const struct candidate *c)
{
	const struct select_form *f = &c->scope.f;

	if (c->p->q->is_batch && (sql_has_parameter(c->s->text.p, c->s->text.end) || c->s->place == PLACE_STATEMENT))
		return true;
	if (c->p->q->is_batch && c->is_simple && f->table_count == 1 && !c->reduces && !(c->effects & EFFECT_CALL) &&
	    c->s->place == PLACE_SCALAR)
		return true;
	if (c->reduces || (c->s->place != PLACE_TABLE && !c->s->is_operand))
		return false;
	if (!c->is_simple)
		return false;
	if (f->table_count == 1 && f->tables[0].subquery.p != NULL)
		return c->s->sources.count == 1 && !(c->effects & EFFECT_CALL);
	if (f->table_count > 1 || select_has_subquery(f, (struct token_range){1, f->count}))
		return false;
	if (c->scope.tables[0] == NULL || f->tables[0].has_arguments || (c->effects & EFFECT_VOLATILE))
		return false;
	if (c->scope.tables[0]->is_virtual || !part_has_local_encoding(c->p, c->scope.tables[0]))
		return range_is_empty(f->clauses[CLAUSE_WHERE]) && !(c->effects & EFFECT_CALL);
	return !(effects_of(c->p, select_span(f, f->clauses[CLAUSE_SELECT])) & EFFECT_CALL);
}

bool subquery_needs_subtype(const struct pushdown *p, const struct subquery *s)
{
	struct sql_lexer rest = s->text;

	if (s->place != PLACE_TABLE && (s->place != PLACE_SCALAR || s->is_outermost))
		return false;
	if (p->subtype_readers == effects_count_subtype_readers(s->text))
		return false;
	do {
		if (sql_may_use_json(sql_take_until(&rest, STOP_AT(CLAUSE_WHERE))))
			return true;
		sql_take_until(&rest, STOP_AT(CLAUSE_COMPOUND));
	} while (sql_token_take(&rest).kind != SQL_TOKEN_END);
	return false;
}

/* Outside FROM, a virtual table cannot imitate a COLLATE, or the affinities of a compound. */
static bool has_simple_results(const struct subquery *s)
{
	struct sql_lexer rest = s->text;

	sql_take_until(&rest, STOP_AT(CLAUSE_COMPOUND));
	return (s->place == PLACE_TABLE && !s->is_operand) ||
	       (clause_is_empty(rest) && !sql_has_token(s->text.p, s->text.end, "COLLATE"));
}

/* ---- its description */

/* The name of an expression is its text, which is spelled differently in a request. */
static bool has_plain_names(const struct remote_schema *schema)
{
	for (size_t i = 0; i < schema->column_count; i++) {
		const char *name = schema->columns[i].name, *end = name + strlen(name);

		if (*name == '$' || sql_skip_word(name, end) != end)
			return false;
	}
	return true;
}

static void describe_remotely(struct candidate *c)
{
	struct buf unbound = {0}, renamed = {0}, source = {0};

	numbered_text_put_unbound(&unbound, c->s->text);
	if (!unbound.failed)
		part_put_remote(&renamed, c->p, sql_span(&unbound));
	if (!unbound.failed && !renamed.failed) {
		buf_put_u8(&source, '(');
		select_put_strict(&source, sql_span(&renamed));
		buf_printf(&source, ")%c", '\0');
		if (!source.failed)
			c->schema =
			    c->p->describe_query(c->s->sources.first, c->p->q, (const char *)source.data, &c->p->error);
	}
	buf_fini(&unbound);
	buf_fini(&renamed);
	buf_fini(&source);
}

/* Whether the remote cluster has named the columns after the client's own text. */
static bool keeps_names(const struct candidate *c)
{
	struct sql_lexer rest = c->s->text, results = sql_take_until(&rest, STOP_AT(CLAUSE_FROM));

	if (c->shadow != NULL || has_plain_names(c->schema) ||
	    (c->s->place != PLACE_STATEMENT && c->s->place != PLACE_TABLE))
		return true;
	for (struct sql_token t; sql_token_next(&results, &t);)
		if (t.kind == SQL_TOKEN_VARIABLE || *t.start == '"')
			return false;
	return true;
}

static bool describe(struct candidate *c)
{
	sqlite3 *db = part_may_try(c->p) || c->p->is_general ? part_shadow(c->p, c->s->text) : NULL;

	if (db != NULL && select_is_uncorrelated(db, c->s->text)) {
		c->shadow = db;
		c->schema = c->p->is_general ? NULL : part_describe(c->p, c->s->sources.first, c->s->text);
	} else if (c->p->error.code == QUERY_OK &&
		   (db == NULL || !message_is(sqlite3_errmsg(db), MESSAGE_NO_SUCH_COLUMN))) {
		describe_remotely(c);
	}
	return c->schema != NULL;
}

/* The remote cluster can look up the keys of a local join in a subquery's tables, unless that has a LIMIT or one group.
 * So such a subquery gets their size and indexes. */
static void inherit_indexes(struct candidate *c)
{
	const struct sql_lexer all = sql_span(&c->p->statement->text);
	const struct select_form *f = &c->scope.f;
	struct token_range list = f->clauses[CLAUSE_SELECT], term;
	uint64_t rows = 0;

	if (c->s->place != PLACE_TABLE || !c->is_simple || c->reduces || c->shadow == NULL ||
	    (c->effects & EFFECT_VOLATILE))
		return;
	if (!select_is_per_row(c->shadow, f, select_span(f, list), c->schema->column_count))
		return;
	/* SQLite may combine two scans for an OR. That needs rowids, so the query would restart. */
	c->p->q->holds_output |=
	    sql_has_token(all.p, c->s->text.p, "OR") || sql_has_token(c->s->text.end, all.end, "OR");
	for (size_t i = 0; i < c->schema->column_count; i++) {
		struct remote_column *column = &c->schema->columns[i];
		const struct sql_token name = {
		    .kind = SQL_TOKEN_WORD, .start = column->name, .end = strchr(column->name, '\0')};
		struct column_ref ref;

		if (c->has_terms ? select_take_term(f, &list, &term) &&
				       scope_is_column(&c->scope, select_without_alias(f, term), &ref)
				 : scope_find_column(&c->scope, NULL, &name, &ref)) {
			const uint64_t of_table = atomic_load(&c->scope.tables[ref.table]->rows);

			column->indexed = ref.column->indexed;
			column->unique = ref.column->unique;
			atomic_store(&column->rows_per_value, atomic_load(&ref.column->rows_per_value));
			rows = MAX(rows, of_table);
		}
	}
	if (rows > 0)
		atomic_store(&c->schema->rows, rows);
}

bool subquery_bind(const struct pushdown *p, struct remote_schema *schema, struct sql_lexer select)
{
	const bool renames = !has_plain_names(schema);
	struct buf from = {0};
	bool ok;

	for (size_t i = 0; renames && i < schema->column_count; i++)
		sql_put_name(&from, i > 0 ? "," : "(WITH named(", schema->columns[i].name);
	buf_printf(&from, renames ? ") AS (%.*s) SELECT * FROM named)" : "(%.*s)", (int)(select.end - select.p),
		   select.p);
	ok = part_bind(p, schema, &schema->from, &from);
	buf_fini(&from);
	return ok;
}

static bool bind_for_place(const struct candidate *c)
{
	const enum subquery_place place = c->s->place;
	struct buf sent = {0};
	bool ok;

	buf_put(&sent, c->s->text.p, (size_t)(c->s->text.end - c->s->text.p));
	if ((place == PLACE_SCALAR || place == PLACE_EXISTS) && !c->s->is_operand && c->is_simple &&
	    range_is_empty(c->scope.f.clauses[CLAUSE_LIMIT]))
		buf_puts(&sent, " LIMIT 1");
	ok = !sent.failed && subquery_bind(c->p, c->schema, sql_span(&sent));
	buf_fini(&sent);
	return ok;
}

/* ---- its replacement */

static void put_column(struct buf *out, const struct remote_column *column)
{
	sql_put_name(out, column->affinity == REMOTE_NONE ? "+" : "", column->name);
}

void subquery_put_results(struct buf *out, const struct remote_table *table)
{
	for (size_t i = 0; i < table->schema->column_count; i++) {
		buf_puts(out, i > 0 ? ", " : "SELECT ");
		put_column(out, &table->schema->columns[i]);
		sql_put_name(out, " AS ", table->schema->columns[i].name);
	}
}

/* A function takes away the column's collation, and a CAST its declared type. */
static void put_like_term(struct buf *out, const struct remote_column *column, const struct select_form *f,
			  struct token_range term)
{
	if (column->affinity == REMOTE_NONE && select_is_computed(f, term)) {
		sql_put_name(out, "ifnull(", column->name);
		buf_puts(out, ", NULL)");
	} else if (select_is_word(f, term.from, "CAST") && select_is_mark(f, term.from + 1, '(') &&
		   f->tokens[term.from + 1].next == term.to && column->affinity != REMOTE_NONE) {
		sql_put_name(out, "CAST(", column->name);
		buf_printf(out, " AS %s)", column->plain_type);
	} else {
		put_column(out, column);
	}
}

/* A statement names its columns by other rules than a subquery does. For example, its names may repeat. */
static struct sql_cursor prepare_names(const struct candidate *c)
{
	struct sql_cursor names = {.rc = SQLITE_NOMEM};
	struct buf sql = {0};

	if (c->s->place != PLACE_STATEMENT || c->shadow == NULL)
		return (struct sql_cursor){0};
	numbered_text_restore(&sql, c->p->statement, c->s->text);
	if (!sql.failed)
		names = sql_open(c->shadow, "%.*s", (int)sql.len, sql.data);
	buf_fini(&sql);
	return names;
}

/* A sorted or limited source is fetched once for all its uses. The OFFSET keeps SQLite from merging it into a join, and
 * the LIMIT tells its size. A subquery of its own has those, because an operand of a compound can have none. */
static void put_from(struct buf *out, const struct candidate *c, struct remote_table *table)
{
	const struct select_form *f = &c->scope.f;
	struct sql_lexer rest = c->s->text;
	uint64_t limit = 0;

	if (c->is_simple)
		sql_take_until(&rest, STOP_AT(CLAUSE_FROM));
	if (c->s->place != PLACE_TABLE || !(c->p->is_general || sql_has_token(rest.p, rest.end, "ORDER LIMIT"))) {
		sql_put_name(out, " FROM ", table->module);
		return;
	}
	if (c->is_simple && !range_is_empty(f->clauses[CLAUSE_LIMIT]))
		limit = page_read_limit(select_limit(f).count, NULL);
	table->numbered = true;
	sql_put_name(out, " FROM (SELECT * FROM ", table->module);
	buf_printf(out, " LIMIT %lld OFFSET 0)", limit > 0 ? (long long)limit : -1);
}

static void replace(const struct candidate *c, struct remote_table *table)
{
	const struct select_form *f = &c->scope.f;
	struct token_range list = f->clauses[CLAUSE_SELECT], term;
	struct sql_cursor names = prepare_names(c);
	struct buf out = {0};

	for (size_t i = 0; i < c->schema->column_count; i++) {
		const struct remote_column *column = &c->schema->columns[i];
		const char *name = names.stmt != NULL ? sqlite3_column_name(names.stmt, (int)i) : NULL;

		buf_puts(&out, i > 0 ? ", " : "SELECT ");
		if (c->has_terms && select_take_term(f, &list, &term))
			put_like_term(&out, column, f, select_without_alias(f, term));
		else
			put_column(&out, column);
		sql_put_name(&out, " AS ", name != NULL ? name : column->name);
	}
	put_from(&out, c, table);
	if (!numbered_text_put_placeholder(&out, " WHERE", c->s->text) && c->s->place == PLACE_STATEMENT)
		buf_puts(&out, " WHERE 1 "); /* An ON CONFLICT needs a WHERE before it. */
	out.failed |= sql_close(&names) != SQLITE_OK;
	part_replace(c->p, c->s->text, &out);
}

static bool push(struct candidate *c)
{
	const struct subquery *s = c->s;
	struct remote_table *table;

	if ((c->effects & EFFECT_SESSION) || (s->is_operand && (c->effects & EFFECT_VOLATILE)))
		return false;
	if (is_plain_selection(c) || subquery_needs_subtype(c->p, s) || !has_simple_results(s) ||
	    !part_can_bind(c->p, s->text))
		return false;
	if (!describe(c) || !keeps_names(c))
		return false;
	if ((c->effects & EFFECT_ENCODING) && !part_has_local_encoding(c->p, c->schema))
		return false;
	if (!bind_for_place(c))
		return false;
	inherit_indexes(c);
	table = part_add_table(c->p, s->sources.first, c->schema,
			       c->shadow != NULL ? REMOTE_PART_SUBQUERY : REMOTE_PART_NONE);
	if (table != NULL)
		replace(c, table);
	return table != NULL;
}

bool subquery_push(struct pushdown *p, const struct subquery *s)
{
	struct candidate c = {
	    .p = p, .s = s, .reduces = has_reducing_clause(s->text), .effects = effects_of(p, s->text)};
	struct token_range list, term;
	bool is_pushed;

	c.is_simple = c.has_terms = select_form_read_any(&c.scope.f, s->text);
	if (c.is_simple)
		part_read_remote_tables(p, &c.scope);
	for (list = c.scope.f.clauses[CLAUSE_SELECT]; c.has_terms && select_take_term(&c.scope.f, &list, &term);)
		c.has_terms = !select_is_mark(&c.scope.f, term.to - 1, '*');
	is_pushed = push(&c);
	remote_schema_release(c.schema);
	scope_fini(&c.scope);
	return is_pushed;
}
