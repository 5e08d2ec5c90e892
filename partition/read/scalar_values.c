/* scalar_values.c - see scalar_values.h. */
#include "partition/read/scalar_values.h"

#include <stdlib.h>

struct search {
	struct rooted_select rooted;
	struct scalar_values *out;
	size_t param_count, value_count;
	size_t copied; /* the tokens before this one are in out->select */
};

/* Sets *affinity if the subquery at token i is uncorrelated, and returns one column of a table as it is. */
static bool returns_column(const struct search *s, size_t i, enum remote_affinity *affinity)
{
	const struct select_form *f = &s->rooted.scope.f;
	struct rooted_select *inner = malloc(sizeof(*inner));
	struct select_context context = s->rooted.context;
	struct column_ref ref;
	bool ok;

	if (inner == NULL)
		return false;
	context.depth++;
	ok = rooted_read(inner, &context, select_span(f, (struct token_range){i + 1, f->tokens[i].next - 1})) &&
	     scope_is_column(&inner->scope,
			     select_without_alias(&inner->scope.f, inner->scope.f.clauses[CLAUSE_SELECT]), &ref) &&
	     inner->scope.f.tables[ref.table].subquery.p == NULL && !ref.column->lacks_affinity;
	if (ok)
		*affinity = ref.column->affinity;
	rooted_fini(inner);
	free(inner);
	return ok && *affinity != REMOTE_NONE;
}

/* Whether the condition at token i is `(subquery) IS [NOT] NULL`. */
static bool is_null_test(const struct search *s, size_t i)
{
	const struct select_form *f = &s->rooted.scope.f;
	const size_t is = f->tokens[i].next, null = is + 1 + select_is_word(f, is + 1, "NOT");
	enum remote_affinity affinity;

	return select_subquery_at(f, i) && select_is_word(f, is, "IS") && select_is_word(f, null, "NULL") &&
	       rooted_ends_condition(&s->rooted, null + 1) && returns_column(s, i, &affinity);
}

/* Returns the first token of the subquery if the condition at token i is `column >= (subquery)`, and otherwise 0. */
static size_t find_compared(const struct search *s, size_t i)
{
	const struct select_form *f = &s->rooted.scope.f;
	enum remote_affinity affinity;
	struct column_ref ref;
	size_t subquery;

	if (!scope_column_at(&s->rooted.scope, i, &ref) || f->tables[ref.table].subquery.p != NULL)
		return 0;
	subquery = ref.to + 1;
	if (!sql_token_is_operator(select_token(f, ref.to), "= == < <= > >=") || !select_subquery_at(f, subquery) ||
	    !rooted_ends_condition(&s->rooted, f->tokens[subquery].next))
		return 0;
	return returns_column(s, subquery, &affinity) && affinity == ref.column->affinity ? subquery : 0;
}

static void replace(struct search *s, size_t i)
{
	const struct select_form *f = &s->rooted.scope.f;

	select_put(&s->out->select, f, (struct token_range){s->copied, i});
	s->copied = f->tokens[i].next;
	buf_puts(&s->out->values, s->value_count++ > 0 ? ", " : "SELECT ");
	select_put(&s->out->values, f, (struct token_range){i, s->copied});
	buf_printf(&s->out->select, " ?%zu ", s->param_count + s->value_count);
}

static void replace_all(struct search *s)
{
	const struct select_form *f = &s->rooted.scope.f;
	const struct token_range where = f->clauses[CLAUSE_WHERE];

	/* The loop would take the AND of a BETWEEN for the start of a condition. */
	if (range_is_empty(f->clauses[CLAUSE_LIMIT]) || select_has_word(f, where, "BETWEEN"))
		return;
	for (size_t i = where.from; i < where.to && s->value_count < SCALAR_VALUES_MAX;) {
		const bool begins_condition = i == where.from || select_is_mark(f, i - 1, '(') ||
					      sql_token_is_any(select_token(f, i - 1), "AND OR");
		const size_t compared = begins_condition ? find_compared(s, i) : 0;

		if (compared != 0)
			replace(s, compared);
		else if (begins_condition && is_null_test(s, i))
			replace(s, i);
		i = select_subquery_at(f, i) ? f->tokens[i].next : i + 1;
	}
	if (s->value_count > 0)
		select_put(&s->out->select, f, (struct token_range){s->copied, f->count});
}

bool scalar_values_find(struct scalar_values *out, const struct select_context *context, struct sql_lexer select,
			size_t param_count)
{
	const struct read_cache_key values = {CACHED_SCALAR_VALUES, select}, rest = {CACHED_SCALAR_SELECT, select};

	if (param_count + SCALAR_VALUES_MAX > (size_t)sqlite3_limit(context->db, SQLITE_LIMIT_VARIABLE_NUMBER, -1))
		return false;
	if (!read_cache_find_bytes(context->cache, values, &out->values) ||
	    !read_cache_find_bytes(context->cache, rest, &out->select)) {
		struct search s = {.out = out, .param_count = param_count};

		out->values.len = 0;
		if (rooted_read(&s.rooted, context, select))
			replace_all(&s); /* sets both texts, or neither */
		rooted_fini(&s.rooted);
		read_cache_add_bytes(context->cache, values, &out->values);
		read_cache_add_bytes(context->cache, rest, &out->select);
	}
	return out->values.len > 0 && !out->values.failed && !out->select.failed;
}

void scalar_values_fini(struct scalar_values *v)
{
	buf_fini(&v->values);
	buf_fini(&v->select);
}
