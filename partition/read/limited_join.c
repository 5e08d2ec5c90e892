/* limited_join.c - see limited_join.h. */
#include "partition/read/limited_join.h"

/* A subquery is in no schema, so main.t.x becomes t.x. Other subqueries stay as they are, because t may have another
 * meaning there. */
static void put_without_schema(struct buf *out, const struct select_form *f, struct token_range r)
{
	size_t copied = r.from;

	for (size_t i = r.from; i < r.to; i = select_subquery_at(f, i) ? f->tokens[i].next : i + 1) {
		if (!sql_token_is_named(select_token(f, i), "main") || select_name_length(f, i) != 5 ||
		    !sql_token_same_name(select_token(f, i + 2), &f->tables[0].alias))
			continue;
		select_put(out, f, (struct token_range){copied, i});
		buf_put_u8(out, ' ');
		copied = i + 2;
	}
	select_put(out, f, (struct token_range){copied, r.to});
}

/* SQLite does not know how few rows the subquery has, and might begin with another table unless it is told not to. */
static void put_joins(struct buf *out, const struct select_form *f, struct token_range joins)
{
	for (size_t i = joins.from; i < joins.to; i = f->tokens[i].next) {
		if (!select_is_word(f, i, "JOIN") || sql_token_is_any(select_token(f, i - 1), "LEFT OUTER CROSS"))
			continue;
		put_without_schema(out, f, (struct token_range){joins.from, i - select_is_word(f, i - 1, "INNER")});
		buf_puts(out, " CROSS ");
		joins.from = i;
	}
	put_without_schema(out, f, joins);
}

static void put_select(struct buf *out, const struct select_form *f, struct sql_lexer subquery)
{
	const struct sql_token *alias = &f->tables[0].alias;
	const struct token_range where = f->clauses[CLAUSE_WHERE];
	struct token_range joins = f->clauses[CLAUSE_FROM];

	put_without_schema(out, f, (struct token_range){0, joins.from});
	buf_printf(out, " (%.*s) AS %.*s ", (int)(subquery.end - subquery.p), subquery.p,
		   (int)(alias->end - alias->start), alias->start);
	while (joins.from < joins.to && select_token(f, joins.from)->start < f->tables[0].end)
		joins.from++;
	put_joins(out, f, joins);
	buf_put_u8(out, ' ');
	put_without_schema(out, f, (struct token_range){range_is_empty(where) ? joins.to : where.to, f->count});
}

/* False: the first table is not partitioned. */
static bool read_tables(struct select_scope *s, const struct select_context *context)
{
	bool ok = true;

	for (size_t i = 0; ok && i < s->f.table_count; i++) {
		const struct catalog_table *table;
		char *name;

		if (s->f.tables[i].subquery.p != NULL)
			continue;
		name = sql_token_name(&s->f.tables[i].name);
		table = name != NULL ? catalog_find_table(context->catalog, name) : NULL;
		ok = i > 0 || (table != NULL && table->kind == TABLE_PARTITIONED);
		if (ok && table != NULL)
			ok = table_schema_read(context->cache, context->db, context->catalog, name, &s->tables[i]) ==
			     SQLITE_OK;
		sqlite3_free(name);
	}
	return ok && s->tables[0] != NULL;
}

/* Appends the LIMIT of a guess, a NUL, and the new text. */
static bool compose(struct buf *out, const struct select_context *context, struct sql_lexer select)
{
	struct buf subquery = {0}, text = {0};
	struct select_scope s = {0};
	bool ok = select_form_read(&s.f, select.p, (size_t)(select.end - select.p)) && s.f.table_count > 1 &&
		  page_has_form(&s.f) && read_tables(&s, context) &&
		  page_put_subquery(&subquery, context->db, &s, PAGE_TIES_VARY);

	if (ok)
		put_select(&text, &s.f, sql_span(&subquery));
	ok = ok && !text.failed && select_is_uncorrelated(context->db, sql_span(&text));
	if (ok && page_is_guess(&s.f))
		buf_printf(out, "%.*s", SPAN(select_limit(&s.f).count));
	buf_put_u8(out, '\0');
	buf_put(out, text.data, text.len);
	buf_fini(&subquery);
	buf_fini(&text);
	scope_fini(&s);
	return ok;
}

bool limited_join_rewrite(struct buf *out, uint64_t *rows_needed, const struct select_context *context,
			  struct sql_lexer select)
{
	const struct read_cache_key key = {CACHED_LIMITED_JOIN, select};
	struct buf composed = {0};

	if (!read_cache_find_bytes(context->cache, key, &composed)) {
		if (!compose(&composed, context, select))
			composed.len = 0;
		read_cache_add_bytes(context->cache, key, &composed);
	}
	*rows_needed = 0;
	if (composed.len > 0 && !composed.failed) {
		const char *limit = (const char *)composed.data, *text = limit + strlen(limit) + 1;

		*rows_needed = page_read_limit((struct sql_lexer){limit, text - 1}, context->params);
		if (*limit == '\0' || *rows_needed > 0)
			buf_put(out, text, composed.len - (size_t)(text - limit));
	}
	buf_fini(&composed);
	return out->len > 0 && !out->failed;
}
