/* tie_breakers.c - see tie_breakers.h. */
#include "engine/locks/tie_breakers.h"

#include <stdlib.h>

#include "common/sql/literal.h"

#define SELECTS_MAX 64 /* that are examined, because each needs a pass over the statement */

struct tie_search {
	const struct tie_context *context;
	struct sql_lexer plain;      /* the statement with spaces in place of its clauses */
	struct lock_clauses clauses; /* their `select` and `text.p` point into that */
	struct insertion {
		const char *select, *at;
		struct buf terms; /* empty if the SELECT needs none */
	} insertions[SELECTS_MAX];
	size_t count;
	bool has_ties_left;
};

/* ---- one SELECT */

/* Each index ends with the rowid, so SQLite seldom has to sort by it. A router needs the key instead, and also
 * the partition key, because two partitions may have the same id. */
static void put_table_terms(struct buf *out, const struct locked_table *t, const struct catalog *catalog)
{
	const struct catalog_table *shared = catalog != NULL ? catalog_find_table(catalog, t->table->sql.name) : NULL;

	key_query_put_columns(out, t,
			      catalog == NULL && t->table->rowid >= 0 ? COLUMN_BIT(t->table->rowid) : t->table->key);
	if (shared != NULL && shared->kind == TABLE_PARTITIONED &&
	    !(t->table->key & COLUMN_BIT(claim_table_column(t->table, shared->key_cid)))) {
		buf_printf(out, ", %.*s", (int)(t->alias.end - t->alias.start), t->alias.start);
		sql_put_name(out, ".", shared->key);
	}
}

/* The terms take the direction of the last one before them, because an index is usually read backward for DESC. */
static void put_terms(struct buf *out, const struct key_query *q, const struct tie_context *context)
{
	struct sql_lexer order = q->order;
	struct sql_token last = {0};

	sql_take_until(&order, STOP_AT(CLAUSE_ORDER));
	for (struct sql_token t; sql_token_next_outer(&order, &t);)
		last = t;
	for (size_t i = 0; i < q->table_count; i++) {
		buf_puts(out, i > 0 || last.kind != SQL_TOKEN_END ? ", " : " ORDER BY ");
		put_table_terms(out, &q->tables[i], context->catalog);
		buf_puts(out, context->catalog == NULL && sql_token_is_word(&last, "DESC") ? " DESC" : "");
	}
	buf_puts(out, " ");
}

static bool has_ambiguous_alias(const struct key_query *q)
{
	for (struct sql_lexer from = q->from; !clause_is_empty(from); sql_take_join(&from)) {
		const struct sql_token alias = sql_take_from_item(&from).alias;

		for (size_t i = 0; sql_token_is_name(&alias) && i < q->table_count; i++)
			if (q->tables[i].alias.start != alias.start && sql_token_same_name(&q->tables[i].alias, &alias))
				return true;
	}
	return false;
}

/* NULL: the SELECT has been examined before, or there are too many. */
static struct insertion *add_insertion(struct tie_search *s, const char *select)
{
	for (size_t i = 0; i < s->count; i++)
		if (s->insertions[i].select == select)
			return NULL;
	if (s->count == SELECTS_MAX) {
		s->has_ties_left = true;
		return NULL;
	}
	s->insertions[s->count] = (struct insertion){.select = select, .at = select};
	return &s->insertions[s->count++];
}

static struct lock_clause clause_of(const struct tie_search *s, const char *select)
{
	for (size_t i = 0; i < s->clauses.count; i++)
		if (s->clauses.at[i].select == select)
			return s->clauses.at[i];
	return (struct lock_clause){.select = select, .text.p = s->plain.end};
}

/* A compound that begins without a table is usually a recursive CTE that counts. */
static bool is_limited(const struct key_query *q, struct sql_lexer select)
{
	sql_take_until(&select, STOP_AT(CLAUSE_LIMIT));
	return !clause_is_empty(q->from) && sql_comes_next(select, "LIMIT");
}

static void break_ties(struct tie_search *s, const char *select)
{
	const struct lock_clause clause = clause_of(s, select);
	struct insertion *insertion;
	struct key_query q;

	if (clause.policy == LOCK_SKIP || (insertion = add_insertion(s, select)) == NULL)
		return;
	key_query_read(&q, s->plain, &clause, s->context->schema, s->context->db);
	if (!is_limited(&q, (struct sql_lexer){select, s->plain.end}))
		return;
	if (q.form != KEYS_OF_RESULT || has_ambiguous_alias(&q)) {
		s->has_ties_left = true;
		return;
	}
	insertion->at = clause.text.p < q.order.end ? clause.text.p : q.order.end; /* A clause may precede LIMIT. */
	put_terms(&insertion->terms, &q, s->context);
}

/* ---- the SELECTs on which a clause depends */

/* EXISTS does not show which row it has found. */
static void break_inner_ties(struct tie_search *s, struct sql_lexer span)
{
	struct sql_token before = {0};

	s->has_ties_left |= claim_schema_views_have(s->context->schema, span, "LIMIT");
	if (!sql_has_token(span.p, span.end, "LIMIT"))
		return;
	for (struct sql_token t; sql_token_next(&span, &t); before = t) {
		if (!sql_token_is_mark(&t, '(') || sql_token_is_word(&before, "EXISTS"))
			continue;
		if (sql_comes_next(span, "SELECT"))
			break_ties(s, sql_skip_space(span.p, span.end));
		s->has_ties_left |= sql_comes_next(span, "WITH");
	}
}

static bool reads_only_tables(const struct tie_search *s, const struct key_query *q)
{
	for (struct sql_lexer from = q->from; !clause_is_empty(from); sql_take_join(&from)) {
		const struct from_item item = sql_take_from_item(&from);
		const struct schema_object *o = claim_schema_find_token(s->context->schema, &item.name);

		if (!item.has_arguments && (o == NULL || o->type == OBJECT_VIEW || with_defines(q->with, &item.name)))
			return false;
	}
	return true;
}

/* SQLite plans a subquery in an expression without regard to the SELECT around it, but a router does not.
 * SKIP LOCKED returns only locked rows in any case, so a poll need not pay for that sort. */
static void break_ties_of_clause(struct tie_search *s, const struct lock_clause *clause)
{
	const bool is_routed = s->context->catalog != NULL && clause->policy != LOCK_SKIP;
	bool has_other_plan;
	struct key_query q;

	key_query_read(&q, s->plain, clause, s->context->schema, s->context->db);
	if (q.form == KEYS_UNKNOWN || q.table_count == 0)
		return;
	has_other_plan = is_routed || !q.is_main || !reads_only_tables(s, &q);
	if (has_other_plan && q.form == KEYS_OF_RESULT)
		break_ties(s, clause->select);
	if (has_other_plan)
		break_inner_ties(s, (struct sql_lexer){q.from.p, is_routed ? q.order.end : q.from.end});
	if (!clause_is_empty(q.with) && key_query_reads_cte(&q))
		break_inner_ties(s, q.with);
}

/* ---- the statement */

static void find_insertions(struct tie_search *s, struct sql_lexer statement)
{
	struct lock_clauses *all = &s->clauses;

	sql_find_lock_clauses(all, statement.p, statement.end);
	for (struct lock_clause *c = all->at; c < all->at + all->count; c++) {
		c->select = s->plain.p + (c->select - statement.p);
		c->text.p = s->plain.p + (c->text.p - statement.p);
		if (s->context->is_advisory)
			c->policy = LOCK_WAIT;
	}
	for (const struct lock_clause *c = all->at; c < all->at + all->count; c++)
		break_ties_of_clause(s, c);
}

static int compare_positions(const void *a, const void *b)
{
	const struct insertion *x = a, *y = b;

	return (x->at > y->at) - (x->at < y->at);
}

bool tie_breakers_add(struct buf *out, struct sql_lexer statement, const struct tie_context *context)
{
	struct tie_search s = {.context = context};
	const char *rest = statement.p;
	struct buf plain = {0};

	sql_put_without_locks(&plain, statement.p, statement.end);
	if (!plain.failed) {
		s.plain = sql_span(&plain);
		find_insertions(&s, statement);
	}
	qsort(s.insertions, s.count, sizeof(s.insertions[0]), compare_positions);
	for (struct insertion *i = s.insertions; i < s.insertions + s.count; i++) {
		const char *at = statement.p + (i->at - s.plain.p);

		buf_put(out, rest, (size_t)(at - rest));
		buf_put(out, i->terms.data, i->terms.len);
		out->failed |= i->terms.failed;
		buf_fini(&i->terms);
		rest = at;
	}
	buf_put(out, rest, (size_t)(statement.end - rest));
	out->failed |= plain.failed;
	buf_fini(&plain);
	return !s.has_ties_left;
}
