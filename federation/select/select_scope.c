/* select_scope.c - see select_scope.h. */
#include "federation/select/select_scope.h"

#include <stdlib.h>

#include "common/sql/backticks.h"
#include "common/sql/literal.h"
#include "engine/probe/parameters.h"

void scope_fini(struct select_scope *s)
{
	free(s->f.tokens);
	for (size_t i = 0; i < SELECT_TABLES_MAX; i++)
		remote_schema_release(s->tables[i]);
}

/* ---- columns */

bool scope_find_column(const struct select_scope *s, const struct sql_token *alias, const struct sql_token *name,
		       struct column_ref *ref)
{
	for (ref->table = 0; ref->table < s->f.table_count; ref->table++) {
		const struct remote_schema *schema = s->tables[ref->table];

		if (alias != NULL && !sql_token_same_name(alias, &s->f.tables[ref->table].alias))
			continue;
		if (schema == NULL)
			return false;
		for (ref->column = schema->columns; ref->column < schema->columns + schema->column_count; ref->column++)
			if (sql_token_is_named(name, ref->column->name))
				return true;
	}
	return false;
}

bool scope_column_at(const struct select_scope *s, size_t i, struct column_ref *ref)
{
	const struct select_form *f = &s->f;
	const size_t last = i + select_name_length(f, i) - 1;

	if (select_is_mark(f, i - 1, '.') || select_is_word(f, i - 1, "AS") || !sql_token_is_name(select_token(f, i)))
		return false;
	ref->to = last + 1;
	if (last > i)
		return scope_find_column(s, select_token(f, last - 2), select_token(f, last), ref);
	return select_may_be_column(select_token(f, i)) && !select_is_mark(f, i + 1, '(') &&
	       scope_find_column(s, NULL, select_token(f, i), ref);
}

bool scope_is_column(const struct select_scope *s, struct token_range r, struct column_ref *ref)
{
	return scope_column_at(s, r.from, ref) && ref->to == r.to;
}

void scope_put_column(struct buf *out, const struct select_scope *s, const struct column_ref *ref)
{
	const struct sql_token *alias = &s->f.tables[ref->table].alias;

	if (alias->kind != SQL_TOKEN_END)
		buf_printf(out, "%.*s.", (int)(alias->end - alias->start), alias->start);
	sql_put_name(out, "", ref->column->name);
}

bool scope_is_in_earlier_table(const struct select_scope *s, const struct column_ref *ref)
{
	for (size_t i = 0; i < ref->table; i++)
		if (remote_schema_column(s->tables[i], ref->column->name) >= 0)
			return true;
	return false;
}

bool scope_is_joined(const struct select_scope *s, const struct column_ref *ref)
{
	if (sql_list_position(s->f.tables[ref->table].using, ref->column->name) >= 0)
		return true;
	return s->f.tables[ref->table].is_natural && scope_is_in_earlier_table(s, ref);
}

/* ---- asking SQLite */

void select_put_strict(struct buf *out, struct sql_lexer text)
{
	const char *copied = text.p;

	for (struct sql_token t; sql_token_next(&text, &t);) {
		if (*t.start != '"' || t.end - t.start < 2)
			continue;
		buf_printf(out, "%.*s ", (int)(t.start - copied), copied);
		sql_put_backticked(out, &t);
		buf_put_u8(out, ' ');
		copied = t.end;
	}
	buf_put(out, copied, (size_t)(text.end - copied));
}

bool select_is_uncorrelated(sqlite3 *db, struct sql_lexer select)
{
	struct sql_cursor q = {.rc = SQLITE_NOMEM};
	struct buf strict = {0};

	select_put_strict(&strict, select);
	parameters_finish(&strict);
	if (!strict.failed)
		q = sql_open(db, "%s", strict.data);
	buf_fini(&strict);
	return sql_close(&q) == SQLITE_OK;
}

/* SQLite refuses to group by an aggregate, even by one inside a subquery, as in (SELECT max(outer_column)). */
bool select_is_per_row(sqlite3 *db, const struct select_form *f, struct sql_lexer list, size_t count)
{
	struct buf sql = {0};
	bool is_valid;

	buf_printf(&sql, "SELECT %.*s FROM ", (int)(list.end - list.p), list.p);
	select_put(&sql, f, f->clauses[CLAUSE_FROM]);
	for (size_t i = 1; i <= count; i++)
		buf_printf(&sql, "%s %zu", i == 1 ? " GROUP BY" : ",", i);
	is_valid = !sql.failed && select_is_uncorrelated(db, sql_span(&sql));
	buf_fini(&sql);
	return is_valid;
}
