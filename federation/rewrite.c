/* rewrite.c - see rewrite.h. */
#include "federation/rewrite.h"

#include <stdlib.h>
#include <string.h>

#include "common/sql/literal.h"
#include "common/sql/result_names.h"
#include "engine/query/functions/sql_functions.h"
#include "federation/pushdown/pushdown.h"
#include "federation/pushdown/subquery.h"

/* Rewriting one text. */
struct rewrite {
	struct remote_query *q;
	struct named_tables *named;
	const struct federated_text *text;
	const struct query_statement *from;
	char *plain;  /* its SQL without the remote tables' hints */
	size_t taken; /* of its positional values */
	bool is_only_text;
	struct query_error *error;
	struct buf out;
	enum query_code code;
};

/* ---- from references to quoted names */

static enum query_code fetch_schema(const struct rewrite *w, struct named_table *table)
{
	if (named_table_fetch(table, w->q) != QUERY_OK)
		*w->error = table->error;
	return table->error.code;
}

/* SQLite refuses INDEXED BY when there is no such index. */
static enum query_code check_hint(const struct rewrite *w, struct named_table *table, const struct federated_ref *ref)
{
	struct sql_lexer lexer = {w->from->sql + ref->hint, w->from->sql + ref->hint_end};
	const struct buf *names;
	struct sql_token t;

	if (ref->hint_end == 0 || !sql_take(&lexer, "INDEXED BY"))
		return QUERY_OK;
	if (fetch_schema(w, table) != QUERY_OK)
		return w->error->code;
	names = &table->schema->index_names;
	t = sql_token_take(&lexer);
	for (size_t at = 0; at < names->len; at += strlen((const char *)names->data + at) + 1)
		if (sql_token_is_named(&t, (const char *)names->data + at))
			return QUERY_OK;
	return query_error_set(w->error, QUERY_SQL_ERROR, "%s: no such index: %.*s", table->name,
			       sql_shown_len(t.start, t.end), t.start);
}

static void put_name(void *arg, struct buf *out, const struct federated_ref *ref)
{
	struct rewrite *w = arg;
	struct named_table *table = named_tables_add(w->named, ref);

	out->failed |= table == NULL;
	if (table == NULL || w->code != QUERY_OK || (w->code = check_hint(w, table, ref)) != QUERY_OK)
		return;
	if (ref->has_arguments) /* No alias may precede them. */
		sql_put_name(out, "", table->module);
	else
		federated_ref_put_local(NULL, out, ref);
}

/* SQLite names a result column by its text, so one that is going to change gets the client's text as its alias. */
static void put_with_names(struct buf *out, struct rewrite *w, const struct federated_statement *s)
{
	const struct federated_ref *ref = w->text->refs + s->first_ref, *refs_end = ref + s->ref_count;
	struct sql_lexer l = {w->plain + s->body, w->plain + s->end};
	size_t copied = s->body;

	for (struct sql_token t; sql_token_next(&l, &t);) {
		if (!sql_token_is_any(&t, "SELECT RETURNING"))
			continue;
		if (!sql_take_keyword(&l, "DISTINCT"))
			sql_take_keyword(&l, "ALL");
		for (struct sql_lexer list = sql_take_until(&l, STOP_AT_ANY_CLAUSE), item;
		     sql_take_item(&list, &item);) {
			const size_t start = (size_t)(item.p - w->plain), end = (size_t)(item.end - w->plain);

			while (ref < refs_end && ref->start < start)
				ref++;
			if (ref == refs_end || ref->end > end || sql_column_has_alias(item))
				continue;
			federated_text_rewrite(out, w->text, w->plain, copied, end, put_name, w);
			buf_puts(out, " AS ");
			sql_put_identifier(out, w->from->sql + start, end - start);
			copied = end;
		}
	}
	federated_text_rewrite(out, w->text, w->plain, copied, s->end, put_name, w);
}

/* ---- from the remaining names to virtual tables */

static bool has_expression(const struct remote_table *table)
{
	size_t i;

	for (i = 0; i < table->schema->column_count; i++)
		if (table->schema->columns[i].affinity == REMOTE_NONE)
			return true;
	return false;
}

/* `after` follows the name. NULL: it names a local table, or w->code is an error. */
static struct remote_table *get_table(struct rewrite *w, const struct sql_token *name, struct sql_lexer after)
{
	struct named_table *named = named_tables_find(w->named, name);
	struct remote_table *table = NULL;

	for (size_t i = 0; named == NULL && i < w->q->table_count; i++)
		if (sql_token_is_named(name, w->q->tables[i]->module))
			return w->q->tables[i];
	if (named == NULL)
		return NULL;
	if (sql_take_parentheses(&after) && !sql_take_alias(&after, &(struct sql_token){0}))
		query_error_set(w->error, QUERY_SQL_ERROR, "%s: with arguments it needs an alias here: %s(…) AS x",
				named->name, named->name);
	else if (fetch_schema(w, named) == QUERY_OK)
		table = named_table_register(named, w->q, named->module, named->schema, w->error);
	if (table == NULL)
		w->code = w->error->code;
	return table;
}

/* A view that has expressions as columns becomes a subquery that keeps them so. */
static void put_with_tables(struct rewrite *w, const struct numbered_text *statement, struct sql_lexer text)
{
	struct table_walk walk = {.lexer = text};

	for (struct sql_token name; w->code == QUERY_OK && table_walk_next(&walk, USE_READ | USE_WRITE, &name);) {
		struct remote_table *table = get_table(w, &name, walk.lexer);
		struct sql_lexer after = walk.lexer;

		if (table == NULL || table->schema->is_query || !has_expression(table))
			continue;
		numbered_text_restore(&w->out, statement, (struct sql_lexer){text.p, name.start});
		text.p = name.end;
		buf_puts(&w->out, "(");
		subquery_put_results(&w->out, table);
		sql_put_name(&w->out, " FROM ", table->module);
		buf_puts(&w->out, ")");
		/* Directly after a parenthesis, the alias "over" would be a keyword. */
		if (walk.use == USE_FROM && !sql_comes_next(after, "AS") && sql_take_alias(&after, &name))
			buf_puts(&w->out, " AS ");
	}
	numbered_text_restore(&w->out, statement, text);
	w->out.failed |= !table_walk_end(&walk);
}

static void push_down(struct rewrite *w, const struct federated_statement *s, const struct numbered_text *statement)
{
	struct pushdown p = {.q = w->q,
			     .named = w->named,
			     .statement = statement,
			     .describe_query = named_table_describe_query,
			     .is_explained = s->verb == FEDERATED_PLAN,
			     .may_guess =
				 w->q->may_guess && w->is_only_text && w->text->statement_count == 1 &&
				 (s->verb == FEDERATED_READ || (s->verb == FEDERATED_PLAN && !s->writes_local)),
			     .error.statement = -1};
	struct buf pushed = {0};

	if (pushdown_run(&p, &pushed) == QUERY_OK && !pushed.failed)
		put_with_tables(w, statement, sql_span(&pushed));
	if (p.error.code != QUERY_OK) {
		*w->error = p.error;
		w->code = p.error.code;
	} else if (pushed.failed) {
		w->code = query_error_set_memory(w->error);
	}
	pushdown_fini(&p);
	buf_fini(&pushed);
}

/* A statement without references is read too, because it takes positional values. */
static void rewrite_statement(struct rewrite *w, const struct federated_statement *s)
{
	struct numbered_text statement = {0};
	struct buf named = {0};

	if (s->ref_count > 0)
		put_with_names(&named, w, s);
	else
		buf_put(&named, w->plain + s->body, s->end - s->body);
	if (w->code == QUERY_OK &&
	    (named.failed || !numbered_text_read(&statement, sql_span(&named), w->from, &w->taken)))
		w->code = query_error_set_memory(w->error);
	if (w->code == QUERY_OK && s->ref_count > 0)
		push_down(w, s, &statement);
	else
		buf_put(&w->out, named.data, named.len);
	numbered_text_fini(&statement);
	buf_fini(&named);
}

/* ---- the text */

/* Whether what follows IN is a subquery or a table. */
static bool is_subquery_list(struct sql_lexer text)
{
	bool is_enclosed = false;

	while (sql_take_mark(&text, '('))
		is_enclosed = true;
	return !is_enclosed || sql_begins_select(text);
}

/* Anything with a comma in parentheses before IN counts as a row value, be it a function. */
void remote_note_traits(struct remote_traits *traits, const char *sql, size_t len)
{
	bool comma[FEDERATED_DEPTH_MAX + 1] = {false}, closed = false;
	struct sql_lexer lexer = {sql, sql + len};
	size_t depth = 0;

	traits->is_random |= sql_text_calls(lexer, CALLS_RANDOM);
	for (struct sql_token t; sql_token_next(&lexer, &t);) {
		traits->row_lists |= closed && sql_token_is_word(&t, "IN");
		traits->subquery_lists |= sql_token_is_word(&t, "IN") && is_subquery_list(lexer);
		traits->collates |= sql_token_is_word(&t, "COLLATE");
		traits->rowids |= sql_token_is_word(&t, "OR") || sql_token_names_rowid(&t);
		traits->left_joins |= sql_token_is_word(&t, "LEFT");
		traits->outer_joins |= sql_token_is_any(&t, "RIGHT FULL");
		traits->where |= sql_token_is_word(&t, "WHERE");
		if (sql_token_is_word(&t, "NOT"))
			continue;
		closed = sql_token_is_mark(&t, ')') && comma[depth];
		if (sql_token_is_mark(&t, '(') && depth < FEDERATED_DEPTH_MAX)
			comma[++depth] = false;
		else if (sql_token_is_mark(&t, ')') && depth > 0)
			depth--;
		else if (sql_token_is_mark(&t, ','))
			comma[depth] = true;
	}
}

static enum query_code rewrite_text(struct rewrite *w, size_t len)
{
	const struct federated_text *text = w->text;
	size_t i;
	size_t at = text->statements[0].verb == FEDERATED_PLAN ? text->statements[0].body : 0;
	char *plain = malloc(len);

	if (plain == NULL)
		return query_error_set(w->error, QUERY_INTERNAL, "out of memory");
	/* INDEXED BY and NOT INDEXED are dropped, because a table's own node chooses how to search it. */
	memcpy(plain, w->from->sql, len);
	for (i = 0; i < text->ref_count; i++)
		memset(plain + text->refs[i].hint, ' ', text->refs[i].hint_end - text->refs[i].hint);
	remote_note_traits(&w->q->traits, w->from->sql, len);
	w->plain = plain;
	for (i = 0; i < text->statement_count && w->code == QUERY_OK; i++) {
		buf_put(&w->out, plain + at, text->statements[i].body - at);
		rewrite_statement(w, &text->statements[i]);
		at = text->statements[i].end;
	}
	buf_put(&w->out, plain + at, len - at);
	free(plain);
	return w->code;
}

bool remote_statement_take(struct query_statement *s, struct buf *sql)
{
	s->sql_len = sql->len;
	buf_put_u8(sql, '\0');
	s->sql = (const char *)buf_take(sql, &(size_t){0});
	buf_fini(sql);
	return s->sql != NULL;
}

enum query_code remote_rewrite(struct remote_query *q, const struct federated_request *fr, struct query_request *out,
			       struct query_error *error)
{
	const struct query_request *from = fr->request;
	struct named_tables named = {0};
	enum query_code code = QUERY_OK;
	size_t i;

	*out = *from;
	out->reports_positions = false;
	out->statements = calloc(from->statement_count, sizeof(*out->statements));
	if (out->statements == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	for (i = 0; i < from->statement_count && code == QUERY_OK; i++) {
		struct rewrite w = {.q = q,
				    .named = &named,
				    .text = fr->texts[i],
				    .from = &from->statements[i],
				    .is_only_text = from->statement_count == 1,
				    .error = error};

		out->statements[i] = from->statements[i];
		if (w.text != NULL)
			code = rewrite_text(&w, from->statements[i].sql_len);
		else
			buf_put(&w.out, w.from->sql, from->statements[i].sql_len);
		if (!remote_statement_take(&out->statements[i], &w.out) && code == QUERY_OK)
			code = query_error_set(error, QUERY_INTERNAL, "out of memory");
		if (code != QUERY_OK && from->statement_count > 1)
			error->statement = (int)i;
	}
	named_tables_free(&named);
	return code;
}

void remote_rewrite_fini(struct query_request *out)
{
	size_t i;

	for (i = 0; out->statements != NULL && i < out->statement_count; i++)
		free((char *)out->statements[i].sql);
	free(out->statements);
	out->statements = NULL;
}
