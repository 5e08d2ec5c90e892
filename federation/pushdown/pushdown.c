/* pushdown.c - see pushdown.h. */
#include "federation/pushdown/pushdown.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/sql/explain_prefix.h"
#include "common/sql/statement_kind.h"
#include "engine/query/conn.h"
#include "engine/query/plain_schema.h"
#include "federation/pushdown/correlated.h"
#include "federation/pushdown/effects.h"
#include "federation/pushdown/filter.h"
#include "federation/pushdown/page.h"

#define DEPTH_MAX 20 /* each level reads its text again */

static void visit_query(struct pushdown *p, struct subquery s, struct outer_scope *outer);

/* `before` precedes the subquery's parentheses, of which there may be several. */
static enum subquery_place place_after(const struct sql_token *before, enum sql_clause clause)
{
	if (sql_token_is_word(before, "EXISTS"))
		return PLACE_EXISTS;
	if (sql_token_is_word(before, "IN"))
		return PLACE_LIST;
	if (sql_token_is_any(before, "FROM JOIN AS MATERIALIZED") ||
	    (clause == CLAUSE_FROM && sql_token_is_mark(before, ',')))
		return PLACE_TABLE;
	return PLACE_SCALAR;
}

/* Visits the outermost subqueries in a text. One in FROM or WITH does not see the tables beside it. */
static void visit_text(struct pushdown *p, struct sql_lexer text, struct outer_scope *outer)
{
	enum sql_clause clause = CLAUSE_NONE, next;
	struct sql_token before = {0}, t;
	ptrdiff_t depth = 0;

	while (sql_token_next(&text, &t)) {
		if (!sql_token_is_mark(&t, '(')) {
			depth -= sql_token_is_mark(&t, ')');
			if (depth == 0 && (next = sql_clause_at(&before, &t, text.end)) != CLAUSE_NONE)
				clause = next;
			if (!sql_token_is_word(&before, "DISTINCT") || !sql_token_is_word(&t, "FROM")) /* an operator */
				before = t;
			continue;
		}
		if (sql_begins_select(text)) {
			const struct subquery s = {.text = sql_take_until(&text, 0),
						   .place = place_after(&before, clause),
						   .is_outermost = p->depth == 0 && depth == 0};

			p->depth++;
			visit_query(p, s, s.place != PLACE_TABLE ? outer : NULL);
			p->depth--;
		}
		depth++;
	}
}

/* Visits a simple SELECT, an UPDATE or a DELETE that runs locally. */
static void visit_local(struct pushdown *p, struct sql_lexer text, struct outer_scope *parent, bool may_guess)
{
	struct outer_scope *own = calloc(1, sizeof(*own));
	const struct select_form *f;
	bool is_page;

	if (own == NULL) {
		query_error_set_memory(&p->error);
		return;
	}
	f = &own->scope.f;
	own->parent = parent;
	if (part_may_try(p) && !p->q->is_batch && select_form_read_any(&own->scope.f, text)) {
		const struct sql_lexer where = select_span(f, f->clauses[CLAUSE_WHERE]);

		part_read_remote_tables(p, &own->scope);
		is_page = !p->is_general && page_push(p, own, may_guess);
		for (size_t i = 0; i < f->table_count && !is_page; i++)
			filter_push(p, own, i);
		if (is_page && !clause_is_empty(where)) {
			visit_text(p, (struct sql_lexer){text.p, where.p}, own);
			text.p = where.end;
		}
		visit_text(p, text, own);
	} else {
		visit_text(p, text, NULL);
	}
	scope_fini(&own->scope);
	free(own);
}

/* Whether it has been sent, or has nothing to send. */
static bool send_whole(struct pushdown *p, struct subquery *s, struct outer_scope *outer)
{
	s->sources = part_find_sources(p, s->text);
	if ((s->sources.count == 0 && !s->sources.has_cte) || p->error.code != QUERY_OK)
		return true;
	if (s->sources.is_mixed)
		return false;
	p->q->is_batch |= p->q->keeps_rows && p->q->table_count > REMOTE_BATCH_MIN; /* Each needs its own request. */
	if (outer != NULL && !p->is_general && (s->place == PLACE_SCALAR || s->place == PLACE_EXISTS) &&
	    correlated_push(p, s, outer))
		return true;
	return subquery_push(p, s);
}

static void visit_compound(struct pushdown *p, struct subquery s, struct outer_scope *outer)
{
	struct sql_lexer rest = s.text;

	s.is_operand = true;
	while (select_take_operand(&rest, &s.text))
		if (!send_whole(p, &s, outer))
			visit_local(p, s.text, outer, false);
	visit_text(p, rest, NULL);
}

static void visit_query(struct pushdown *p, struct subquery s, struct outer_scope *outer)
{
	struct sql_lexer with = s.text, rest;

	if (p->depth > DEPTH_MAX || send_whole(p, &s, outer))
		return;
	if (sql_comes_next(s.text, "WITH"))
		sql_take_with(&s.text);
	with.end = s.text.p = sql_skip_space(s.text.p, s.text.end);
	visit_text(p, with, NULL);
	rest = s.text;
	sql_take_until(&rest, STOP_AT(CLAUSE_COMPOUND));
	if (clause_is_empty(rest))
		visit_local(p, s.text, outer, p->may_guess && s.place == PLACE_STATEMENT);
	else
		visit_compound(p, s, outer);
}

static void visit_statement(struct pushdown *p, struct sql_lexer text)
{
	struct sql_outline o;

	if (sql_outline_write(&o, text.p, (size_t)(text.end - text.p))) {
		const bool has_source = o.verb != VERB_UPDATE && o.verb != VERB_DELETE;
		const struct sql_lexer body = has_source ? o.source : (struct sql_lexer){o.head.p, o.where.end};

		visit_text(p, (struct sql_lexer){text.p, body.p}, NULL);
		if (!has_source)
			visit_local(p, body, NULL, false);
		else if (sql_comes_next(body, "SELECT") || sql_comes_next(body, "WITH"))
			visit_query(p, (struct subquery){.text = body, .place = PLACE_STATEMENT}, NULL);
		else
			visit_text(p, body, NULL);
		visit_text(p, (struct sql_lexer){body.end, text.end}, NULL);
	} else if (o.verb == VERB_OTHER && sql_begins_select(text)) {
		visit_query(p, (struct subquery){.text = text, .place = PLACE_STATEMENT}, NULL);
	} else {
		visit_text(p, text, NULL);
	}
}

/* An unterminated quote would turn the quoted text that is appended to it into SQL. It can only be the last token. */
static bool has_open_quote(struct sql_lexer text)
{
	struct sql_token last = {0};
	size_t closers = 0;

	for (struct sql_token t; sql_token_next(&text, &t);)
		last = t;
	if (last.kind != SQL_TOKEN_QUOTED && last.kind != SQL_TOKEN_BLOB)
		return false;
	last.start += last.kind == SQL_TOKEN_BLOB;
	for (const char *at = last.start + 1; at < last.end; at++)
		closers += *at == *sql_closer(last.start, last.end);
	return closers % 2 == 0;
}

static void read_ctes(struct pushdown *p, struct sql_lexer text)
{
	for (struct sql_token name; select_find_definition(&text, &name);) {
		if (!ARRAY_RESERVE(p->ctes, p->cte_room, p->cte_count + 1)) {
			query_error_set_memory(&p->error);
			return;
		}
		p->ctes[p->cte_count++] = name;
	}
}

static uint64_t hash_statement(const struct numbered_text *n)
{
	uint64_t hash = XXH3_64bits(n->text.data, n->text.len);

	for (size_t i = 0; i < n->count; i++) {
		const struct query_value *v = &n->values[i].value;

		if (v->type == QUERY_TEXT || v->type == QUERY_BLOB)
			hash = XXH3_64bits_withSeed(v->data.bytes, v->data.len, hash);
		else if (v->type != QUERY_NULL) /* A real has the same bits in the union. */
			hash = XXH3_64bits_withSeed(&v->integer, sizeof(v->integer), hash);
	}
	return hash;
}

static int compare_edits(const void *a, const void *b)
{
	const struct edit *x = a, *y = b;

	return (x->replaced.p > y->replaced.p) - (x->replaced.p < y->replaced.p);
}

/* ---- the list of plain statements */

struct visible_tables {
	struct remote_query *q;
	struct query_conn *local;
	const struct named_tables *named; /* NULL: the text has been rewritten, and names the tables of q */
	bool sees_temp;
};

static bool describe_remote(struct plain_check *check, const struct remote_schema *schema, const struct extensions *x)
{
	for (size_t i = 0; i < schema->column_count; i++) {
		const struct remote_column *c = &schema->columns[i];
		const bool is_textual = c->affinity == REMOTE_TEXT || c->affinity == REMOTE_BLOB;

		plain_add_column(check, c->name,
				 PLAIN_DISTANT | (is_textual ? PLAIN_TEXTUAL : 0) |
				     (c->affinity == REMOTE_NUMERIC ? PLAIN_NUMERIC : 0) |
				     (c->hidden ? PLAIN_HIDDEN : 0) |
				     ((int)i == schema->rowid_column ? PLAIN_ROWID : 0) |
				     (c->may_be_json ? PLAIN_JSON : 0) | plain_collation_traits(x, c->collation));
	}
	return !schema->is_general;
}

/* A temporary table hides one in main, except from the views there. */
static bool describe_local(struct plain_check *check, struct visible_tables *v, const struct plain_table *table)
{
	static const char temp[] = "temp";
	const struct plain_table in_temp = {{.kind = SQL_TOKEN_WORD, .start = temp, .end = temp + strlen(temp)},
					    .name = table->name};
	const bool saw_temp = v->sees_temp;
	bool is_known;

	if (saw_temp && !table->has_arguments && !sql_token_is_named(&table->schema, "main") &&
	    plain_describe_stored(v->local->db, v->q->extensions, check, &in_temp, 0))
		return true;
	v->sees_temp = false;
	is_known = plain_describe_stored(v->local->db, v->q->extensions, check, table, 0);
	v->sees_temp = saw_temp;
	return is_known;
}

static bool describe(void *arg, struct plain_check *check, const struct plain_table *table)
{
	struct visible_tables *v = arg;
	struct named_table *remote = v->named != NULL ? named_tables_find(v->named, &table->name) : NULL;
	struct remote_query *q = v->q;

	if (remote != NULL)
		return named_table_fetch(remote, q) == QUERY_OK &&
		       describe_remote(check, remote->schema, q->extensions);
	for (size_t i = 0; v->named == NULL && i < q->table_count; i++)
		if (sql_token_is_named(&table->name, q->tables[i]->module))
			return describe_remote(check, q->tables[i]->schema, q->extensions);
	/* What only the statement's own connection has is left to pushdown_check_again(). */
	return describe_local(check, v, table) || (v->named != NULL && q->has_own_schema);
}

/* The statements of a request share their scans, so one general statement makes those general. */
static struct plain_verdict check_statement(struct visible_tables v, struct sql_lexer text)
{
	struct remote_query *q = v.q;
	struct plain_verdict verdict;

	authorizer_enter(&v.local->authorizer, AUTHORIZER_TRUSTED);
	verdict = plain_check(text, &(struct plain_schema){describe, &v, sql_function_classify, q->extensions, NULL});
	v.local->authorizer.phase = AUTHORIZER_STEP;
	q->is_general |= !verdict.is_plain;
	if (!verdict.is_plain && verdict.obstacle.start != NULL)
		snprintf(q->obstacle, sizeof(q->obstacle), "%.*s", (int)(verdict.obstacle.end - verdict.obstacle.start),
			 verdict.obstacle.start);
	return verdict;
}

enum query_code pushdown_check_again(struct remote_query *q, struct query_conn *c, const char *sql,
				     struct query_error *error)
{
	struct sql_lexer text = {sql, sql + strlen(sql)};
	const bool was_general = q->is_general;
	const struct plain_verdict verdict =
	    check_statement((struct visible_tables){q, c, NULL, c->scope.temporary}, sql_take_until(&text, 0));

	q->stale |= q->is_general && !was_general;
	return plain_refusal(&verdict, error);
}

enum query_code pushdown_run(struct pushdown *p, struct buf *out)
{
	struct sql_lexer text = sql_span(&p->statement->text), body = text;
	struct plain_verdict verdict;

	p->hash = hash_statement(p->statement);
	p->subtype_readers = effects_count_subtype_readers(text);
	read_ctes(p, text);
	sql_take_explain(&body);
	body = sql_take_until(&body, 0);
	verdict = check_statement((struct visible_tables){p->q, p->q->local, p->named, false}, body);
	p->is_general = p->q->has_own_schema ? p->q->is_general : !verdict.is_plain;
	if (!has_open_quote(text) && plain_refusal(&verdict, &p->error) == QUERY_OK)
		visit_statement(p, body);
	if (p->edit_count > 0)
		qsort(p->edits, p->edit_count, sizeof(*p->edits), compare_edits);
	for (size_t i = 0; i < p->edit_count; i++) {
		struct edit *e = &p->edits[i];

		assert(e->replaced.p >= text.p);
		buf_put(out, text.p, (size_t)(e->replaced.p - text.p));
		buf_put(out, e->text.data, e->text.len);
		buf_fini(&e->text);
		text.p = e->replaced.end;
	}
	buf_put(out, text.p, (size_t)(text.end - text.p));
	return p->error.code;
}

void pushdown_fini(struct pushdown *p)
{
	free(p->edits);
	free(p->ctes);
	remote_shadow_free(p->shadow);
}
