/* lock_texts.c - see row_search.h: the SQL of each task. */
#include "partition/locks/row_search_priv.h"

#include "common/sql/literal.h"
#include "common/sql/outline.h"
#include "engine/locks/locked_rows.h"
#include "engine/probe/parameters.h"

static void put_clause(struct buf *out, const char *before, struct sql_lexer clause, const char *after)
{
	if (!clause_is_empty(clause))
		buf_printf(out, "%s%.*s%s", before, (int)(clause.end - clause.p), clause.p, after);
}

static void put_alias(struct buf *out, const char *before, const struct locked_table *t)
{
	put_clause(out, before, (struct sql_lexer){t->alias.start, t->alias.end}, "");
}

/* The client's columns stay, because its WHERE and ORDER BY may refer to them. */
static void put_select_from(struct buf *out, const struct row_search *s)
{
	const struct key_query *q = &s->numbered.query;

	put_clause(out, "", q->with, " ");
	buf_puts(out, "SELECT ");
	if (q->form == KEYS_OF_RESULT)
		put_clause(out, "", q->columns, ", ");
	if (s->phase == SEARCH_CANDIDATES) {
		buf_puts(out, "CAST(");
		key_query_put_limit(out, q);
		buf_puts(out, " AS INT)");
	} else {
		buf_puts(out, "-1");
	}
	key_layout_put_columns(out, &s->layout);
	put_clause(out, " FROM ", q->from, "");
}

static void put_key_query(struct buf *out, const struct row_search *s)
{
	const struct key_query *q = &s->numbered.query;

	put_select_from(out, s);
	if (s->old_picks.left > 0) {
		buf_puts(out, " WHERE ");
		buf_put(out, s->old_picks.p, s->old_picks.left);
		put_clause(out, " AND (", q->where, ")");
	} else {
		put_clause(out, " WHERE ", q->where, "");
	}
	if (q->form == KEYS_OF_RESULT)
		put_clause(out, " ", q->order, "");
	if (s->policy == LOCK_SKIP) {
		buf_printf(out, " LIMIT %zu", s->window);
	} else if (q->form != KEYS_OF_RESULT || clause_is_empty(q->limit)) {
		buf_printf(out, " LIMIT %d", LOCKED_ROWS_MAX + 1);
	} else {
		put_clause(out, " LIMIT ", q->limit, "");
	}
}

/* The partition applies the client's condition again, because another worker may have finished a candidate. */
static void put_pick(struct buf *out, const struct row_search *s, unsigned partition)
{
	const struct key_query *q = &s->numbered.query;

	put_select_from(out, s);
	buf_puts(out, " WHERE ");
	found_keys_put_condition(out, &s->wanted, &s->layout, partition);
	put_clause(out, " AND (", q->where, ")");
	put_clause(out, " ", q->order, "");
	buf_printf(out, " LIMIT %zu FOR UPDATE", s->quotas[partition]);
	for (size_t i = 0; i < q->table_count; i++)
		put_alias(out, i > 0 ? ", " : " OF ", &q->tables[i]);
	buf_puts(out, " SKIP LOCKED");
}

static void put_lock_clause(struct buf *out, const struct row_search *s)
{
	if (!s->is_advisory)
		buf_puts(out, s->policy == LOCK_NOWAIT ? " FOR UPDATE NOWAIT" : " FOR UPDATE");
}

static void put_row_lock(struct buf *out, const struct row_search *s)
{
	const struct key_layout layout = {s->catalog, s->table, 1};

	buf_puts(out, "SELECT -1");
	key_layout_put_columns(out, &layout);
	sql_put_name(out, " FROM main.", s->table->table->sql.name);
	put_alias(out, " AS ", s->table);
	buf_puts(out, " WHERE ");
	found_keys_put_condition(out, &s->wanted, &layout, s->partition);
	put_lock_clause(out, s);
}

/* With a subquery in FROM, a statement locks the ranges that it reads. */
static void put_table_lock(struct buf *out, const struct row_search *s)
{
	sql_put_name(out, "SELECT * FROM (SELECT count(*) FROM main.", s->schema.objects[s->object].name);
	buf_puts(out, ")");
	put_lock_clause(out, s);
}

void row_search_put_picks(struct buf *out, const struct row_search *s)
{
	if (s->policy == LOCK_SKIP && s->layout.count > 0)
		found_keys_put_condition(out, &s->picks, &s->layout, 0);
}

void row_search_repeat_picks(struct row_search *s, struct rd condition)
{
	if (s->policy == LOCK_SKIP)
		s->old_picks = condition;
}

static void put_statement(struct buf *out, const struct row_search *s)
{
	const struct sql_lexer text = sql_span(&s->spelled.sql);
	struct buf condition = {0};

	if (s->policy == LOCK_SKIP && s->layout.count > 0) {
		row_search_put_picks(&condition, s);
		key_query_put_restricted(out, text, s->spelled.select, &condition);
		buf_fini(&condition);
	} else {
		buf_put(out, text.p, s->spelled.sql.len);
	}
	buf_text(out);
}

static void put_own_query(struct buf *out, const struct row_search *s, unsigned partition)
{
	if (s->phase == SEARCH_AGGREGATE)
		key_query_put_aggregate_test(out, &s->numbered.query);
	else if (s->phase == SEARCH_LOCK_ROWS)
		put_row_lock(out, s);
	else if (s->phase == SEARCH_LOCK_TABLE)
		put_table_lock(out, s);
	else if (s->phase == SEARCH_PROBE || s->phase == SEARCH_PICK)
		put_pick(out, s, partition);
	else
		put_key_query(out, s);
}

struct query_statement *row_search_statement(struct row_search *s, unsigned partition)
{
	buf_clear(&s->sql);
	s->statement = s->given;
	if (s->phase == SEARCH_VERIFIED || s->phase == SEARCH_DONE) {
		put_statement(&s->sql, s);
	} else {
		put_own_query(&s->sql, s, partition);
		s->statement.param_count = parameters_finish(&s->sql);
	}
	s->statement.sql = (const char *)s->sql.data;
	s->statement.sql_len = s->sql.len;
	return s->sql.failed ? NULL : &s->statement;
}
