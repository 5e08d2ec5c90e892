/* rooted_select.c - see rooted_select.h. */
#include "partition/read/rooted_select.h"

#include <stdlib.h>

#include "common/sql/json_tables.h"
#include "common/sql/literal.h"
#include "engine/probe/probe_text.h"
#include "federation/select/select_page.h"
#include "federation/select/select_terms.h"

bool rooted_groups_by_key(const struct rooted_select *s)
{
	struct column_ref ref;

	for (struct token_range groups = s->scope.f.clauses[CLAUSE_GROUP], term;
	     select_take_term(&s->scope.f, &groups, &term);) {
		struct token_range list = s->scope.f.clauses[CLAUSE_SELECT], result;
		const struct sql_token *t = select_token(&s->scope.f, term.from);

		if (term.to == term.from + 1 && t->start + strspn(t->start, "0123456789") == t->end)
			for (size_t n = strtoul(t->start, NULL, 10);
			     n > 0 && select_take_term(&s->scope.f, &list, &result); n--)
				term = select_without_alias(&s->scope.f, result);
		if (scope_is_column(&s->scope, term, &ref) && ref.column == s->key)
			return true;
	}
	return false;
}

bool rooted_ends_condition(const struct rooted_select *s, size_t i)
{
	const struct select_form *f = &s->scope.f;

	return i == f->clauses[CLAUSE_WHERE].to || select_is_mark(f, i, ')') ||
	       sql_token_is_any(select_token(f, i), "AND OR");
}

/* ---- partition-wise subqueries */

/* Takes the number, or a parameter that has it as its value. */
static bool take_number(const struct select_context *context, struct sql_lexer *l, int number)
{
	int64_t taken;

	return page_take_integer(l, context->params, &taken) && taken == number;
}

bool rooted_has_limit(const struct rooted_select *s)
{
	struct sql_lexer l = select_span(&s->scope.f, s->scope.f.clauses[CLAUSE_LIMIT]);

	return !clause_is_empty(l) &&
	       !(take_number(&s->context, &l, -1) && (!sql_take(&l, "OFFSET") || take_number(&s->context, &l, 0)) &&
		 clause_is_empty(l));
}

void rooted_put_limit_values(struct buf *out, const struct select_context *context, struct sql_lexer select)
{
	for (struct sql_token t; sql_token_next(&select, &t);) {
		struct sql_lexer value = select;

		if (sql_token_is_named(&t, "LIMIT"))
			buf_put_u8(out, take_number(context, &value, -1));
		else if (sql_token_is_named(&t, "OFFSET"))
			buf_put_u8(out, take_number(context, &value, 0));
	}
}

static bool is_partition_wise(const struct rooted_select *s, size_t columns)
{
	const struct select_form *f = &s->scope.f;
	const struct token_range results = f->clauses[CLAUSE_SELECT];

	if (f->is_distinct || rooted_has_limit(s))
		return false;
	if (!range_is_empty(f->clauses[CLAUSE_GROUP]))
		return rooted_groups_by_key(s);
	return select_is_per_row(s->context.db, f, select_span(f, results), columns);
}

/* Finds the affinity and collation of a result column. False: they are not certain. */
static bool describe(struct rooted_select *s, struct token_range r, struct remote_column *like)
{
	const struct select_form *f = &s->scope.f;
	const char *type = NULL;
	struct column_ref ref;

	*like = (struct remote_column){.plain_type = "BLOB", .collation = "BINARY", .lacks_affinity = true};
	while (select_is_mark(f, r.from, '(') && f->tokens[r.from].next == r.to && !select_subquery_at(f, r.from))
		r = (struct token_range){r.from + 1, r.to - 1};
	if (select_is_word(f, r.from, "CAST") && f->tokens[r.from + 1].next == r.to &&
	    select_is_word(f, r.to - 3, "AS")) {
		type = select_is_word(f, r.to - 2, "TEXT")   ? "TEXT"
		       : select_is_word(f, r.to - 2, "REAL") ? "REAL"
							     : "INT";
		if (!sql_token_is_any(select_token(f, r.to - 2), "TEXT REAL INT INTEGER"))
			return false;
		r = (struct token_range){r.from + 2, r.to - 3};
	}
	if (scope_is_column(&s->scope, r, &ref))
		*like = *ref.column;
	else if (!select_is_computed(f, r))
		return false;
	else
		s->has_json = s->has_json || sql_may_use_json(select_span(f, r));
	if (type != NULL)
		*like = (struct remote_column){.plain_type = type, .collation = like->collation};
	return true;
}

/* SQLite renames the columns of a subquery whose names repeat, or are TRUE or FALSE. */
static bool keeps_name(const struct remote_schema *earlier, const char *name)
{
	return remote_schema_column(earlier, name) < 0 && sqlite3_stricmp(name, "true") != 0 &&
	       sqlite3_stricmp(name, "false") != 0;
}

/* Adds the result columns to the schema, and sets *key to the index of the first that is the root's key. */
static bool describe_results(struct rooted_select *s, struct remote_schema *schema, int *key)
{
	struct token_range list = s->scope.f.clauses[CLAUSE_SELECT], term;
	bool ok = true;

	while (ok && select_take_term(&s->scope.f, &list, &term)) {
		const bool is_named = select_is_word(&s->scope.f, term.to - 2, "AS") || term.to == term.from + 1;
		char *name = is_named ? sql_token_name(select_token(&s->scope.f, term.to - 1)) : NULL;
		struct remote_column like;
		struct column_ref ref;

		term = select_without_alias(&s->scope.f, term);
		if (*key < 0 && scope_is_column(&s->scope, term, &ref) && ref.column == s->key)
			*key = (int)schema->column_count;
		ok = name != NULL && keeps_name(schema, name) && describe(s, term, &like) &&
		     table_schema_add(schema, name, &like);
		sqlite3_free(name);
	}
	return ok;
}

/* Describes a partition-wise subquery as a table, and appends its roots to those of s. NULL: it is not one. */
static struct remote_schema *read_subquery(struct rooted_select *s, struct sql_lexer select, int *key)
{
	struct remote_schema *schema = remote_schema_create("", "");
	struct rooted_select *inner = calloc(1, sizeof(*inner));
	struct select_context context = s->context;

	if (schema != NULL && inner != NULL && ++context.depth <= SCOPE_DEPTH_MAX &&
	    rooted_read(inner, &context, select) && describe_results(inner, schema, key) &&
	    is_partition_wise(inner, schema->column_count)) {
		for (size_t i = 0; i < inner->root_count && s->root_count < SCOPE_ROOTS_MAX; i++)
			s->roots[s->root_count++] = inner->roots[i];
		s->has_order =
		    s->has_order || inner->has_order || !range_is_empty(inner->scope.f.clauses[CLAUSE_ORDER]);
		if (s->scope.tables[0] == NULL)
			s->has_group_order =
			    inner->has_group_order || !range_is_empty(inner->scope.f.clauses[CLAUSE_GROUP]);
		s->has_json = s->has_json || inner->has_json;
	} else {
		remote_schema_release(schema);
		schema = NULL;
	}
	if (inner != NULL)
		rooted_fini(inner);
	free(inner);
	return schema;
}

/* Whether there is a root at that index, whose key is a column that compares with s->key without any conversion. */
static bool matches_root(const struct rooted_select *s, size_t index, int key)
{
	return index < s->root_count && key >= 0 && s->key != NULL &&
	       s->roots[index].table->affinity == s->roots[0].table->affinity;
}

/* A key can be NULL if it is outside the primary key. The answer is yes if the lookup fails. */
static bool may_have_null_key(const struct rooted_select *s, size_t root)
{
	const struct catalog_table *t = s->roots[root].table;
	int is_not_null = 0, is_primary = 0;

	return sqlite3_table_column_metadata(s->context.db, "main", t->name, t->key, NULL, NULL, &is_not_null,
					     &is_primary, NULL) != SQLITE_OK ||
	       !(is_not_null || is_primary);
}

/* In `key [NOT] IN (SELECT key …)`, only rows of the same partition can match. So the subquery may have a root of its
 * own. But with a NULL key, the rows of other partitions decide between false and NULL. That is harmless only if both
 * reject the row. */
static void read_semijoins(struct rooted_select *s)
{
	const struct select_form *f = &s->scope.f;
	const struct token_range where = f->clauses[CLAUSE_WHERE];
	size_t betweens = 0, operand = where.from; /* the AND of a BETWEEN begins no condition */
	size_t tested_to = 0;                      /* the end of the parentheses whose value an operator takes */
	struct column_ref ref;

	for (size_t i = where.from; i < where.to && s->root_count < SCOPE_ROOTS_MAX; i++) {
		const size_t roots = s->root_count;
		int key = -1;

		betweens += select_is_word(f, i, "BETWEEN");
		if (select_is_word(f, i, "AND") && betweens > 0)
			betweens--;
		else if (select_is_word(f, i, "AND") || select_is_word(f, i, "OR"))
			operand = i + 1;
		if (select_is_word(f, i, "CASE"))
			return;
		if (!select_is_mark(f, i, '('))
			continue;
		if (f->tokens[i].next > tested_to && !rooted_ends_condition(s, f->tokens[i].next))
			tested_to = f->tokens[i].next;
		if (operand == i && !select_subquery_at(f, i)) {
			operand++;
			continue;
		}
		if (select_is_word(f, i - 1, "IN") &&
		    scope_is_column(&s->scope, (struct token_range){operand, i - 1 - select_is_word(f, i - 2, "NOT")},
				    &ref) &&
		    ref.column == s->key && select_subquery_at(f, i))
			remote_schema_release(
			    read_subquery(s, select_span(f, (struct token_range){i + 1, f->tokens[i].next - 1}), &key));
		if (!matches_root(s, roots, key) || ((i < tested_to || select_is_word(f, i - 2, "NOT")) &&
						     (may_have_null_key(s, 0) || may_have_null_key(s, roots))))
			s->root_count = roots;
		i = f->tokens[i].next - 1;
	}
}

/* Whether the table is joined by USING, or by an ON that is only `a = b`, on this column and the root's key. */
static bool joins_root(const struct rooted_select *s, const struct column_ref *key)
{
	struct column_ref a, b;
	size_t left, right;

	if (scope_is_joined(&s->scope, key))
		return key->table == 1 && sqlite3_stricmp(key->column->name, s->key->name) == 0;
	return select_joins_by_equality(&s->scope.f, key->table, &left, &right) &&
	       scope_column_at(&s->scope, left, &a) && scope_column_at(&s->scope, right, &b) &&
	       ((a.column == s->key && b.column == key->column) || (b.column == s->key && a.column == key->column));
}

/* ---- reading */

static bool read_table(struct rooted_select *s, size_t i, struct sql_lexer where)
{
	const struct select_table *at = &s->scope.f.tables[i];
	const size_t roots = s->root_count;
	int key = -1, rc = SQLITE_OK;

	if (at->subquery.p != NULL) {
		s->scope.tables[i] = read_subquery(s, at->subquery, &key);
	} else {
		char *name = sql_token_name(&at->name);
		const struct catalog_table *table = name != NULL ? catalog_find_table(s->context.catalog, name) : NULL;

		if (table != NULL)
			rc = table_schema_read(s->context.cache, s->context.db, s->context.catalog, name,
					       &s->scope.tables[i]);
		sqlite3_free(name);
		if (table != NULL && table->kind == TABLE_PARTITIONED && roots < SCOPE_ROOTS_MAX) {
			s->roots[s->root_count++] = (struct select_root){*at, table, where};
			key = table->key_cid;
		}
	}
	if (rc != SQLITE_OK || s->scope.tables[i] == NULL || s->scope.tables[i]->is_virtual)
		return false;
	/* The probe cannot follow a key through GROUP BY, so a table that joins the root by its key is a root too. */
	if (roots > 0 && !(matches_root(s, roots, key) &&
			   joins_root(s, &(struct column_ref){i, 0, &s->scope.tables[i]->columns[key]})))
		s->root_count = roots;
	if (roots == 0 && key >= 0)
		s->key = &s->scope.tables[i]->columns[key];
	return roots > 0 || s->root_count == 0 || !at->is_outer;
}

/* Appends the columns of * or t.*, and counts them. SQLite treats their names as aliases. */
static bool put_star(struct rooted_select *s, struct token_range term, int *count)
{
	const bool is_qualified = term.to > term.from + 1;

	for (struct column_ref ref = {0}; ref.table < s->scope.f.table_count; ref.table++) {
		const struct sql_token *alias = &s->scope.f.tables[ref.table].alias;
		const struct remote_schema *schema = s->scope.tables[ref.table];

		for (ref.column = schema->columns; ref.column < schema->columns + schema->column_count; ref.column++) {
			if (is_qualified ? !sql_token_same_name(select_token(&s->scope.f, term.from), alias)
					 : scope_is_joined(&s->scope, &ref))
				continue;
			if (alias->kind == SQL_TOKEN_END && scope_is_in_earlier_table(&s->scope, &ref))
				return false;
			buf_puts(&s->text, (*count)++ > 0 ? ", " : " ");
			scope_put_column(&s->text, &s->scope, &ref);
			sql_put_name(&s->text, " AS ", ref.column->name);
		}
	}
	return true;
}

/* A gathered column may have another name, so a qualified column gets its own as an alias. False: ORDER BY could
 * mistake that for the other column of a USING. */
static bool put_name(struct rooted_select *s, struct token_range term)
{
	struct column_ref ref;

	if (term.to == term.from + 1 || !scope_is_column(&s->scope, term, &ref))
		return true;
	sql_put_name(&s->text, " AS ", ref.column->name);
	return !scope_is_joined(&s->scope, &ref);
}

/* Makes s->text. */
static bool expand(struct rooted_select *s)
{
	struct token_range list = s->scope.f.clauses[CLAUSE_SELECT], term;
	bool ok = true;
	int count = 0;

	select_put(&s->text, &s->scope.f, (struct token_range){0, list.from});
	while (ok && select_take_term(&s->scope.f, &list, &term)) {
		if (select_is_mark(&s->scope.f, term.to - 1, '*')) {
			ok = put_star(s, term, &count);
			continue;
		}
		buf_puts(&s->text, count++ > 0 ? ", " : " ");
		select_put(&s->text, &s->scope.f, term);
		ok = s->context.depth == 0 || put_name(s, term);
	}
	buf_put_u8(&s->text, ' ');
	select_put(&s->text, &s->scope.f, (struct token_range){list.to, s->scope.f.count});
	buf_put_u8(&s->text, '\0');
	return ok && !s->text.failed;
}

bool rooted_read(struct rooted_select *s, const struct select_context *context, struct sql_lexer select)
{
	struct sql_lexer where;

	*s = (struct rooted_select){.context = *context};
	if (!select_form_read(&s->scope.f, select.p, (size_t)(select.end - select.p)) ||
	    (context->depth > 0 && (text_may_read_clock(select_span(&s->scope.f, s->scope.f.clauses[CLAUSE_SELECT])) ||
				    !select_is_uncorrelated(context->db, select))))
		return false;
	s->source = select_span(&s->scope.f, s->scope.f.clauses[CLAUSE_FROM]);
	where = select_span(&s->scope.f, s->scope.f.clauses[CLAUSE_WHERE]);
	if (clause_is_empty(where))
		where.p = where.end = s->source.end;
	s->source.end = where.end;
	for (size_t i = 0; i < s->scope.f.table_count; i++)
		if (!read_table(s, i, where))
			return false;
	read_semijoins(s);
	if (!expand(s))
		return false;
	free(s->scope.f.tokens);
	return select_form_read(&s->scope.f, (const char *)s->text.data, s->text.len - 1);
}

void rooted_fini(struct rooted_select *s)
{
	scope_fini(&s->scope);
	buf_fini(&s->text);
}
