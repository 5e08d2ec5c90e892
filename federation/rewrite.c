/* rewrite.c - see rewrite.h. */
#include "federation/rewrite.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/sql/lexer.h"
#include "common/sql/literal.h"
#include "engine/probe/probe_text.h"
#include "engine/query/functions/sql_functions.h"

/* Rewriting one text. */
struct rewrite {
	struct remote_query *q;
	const struct federated_text *text;
	const char *sql;
	struct query_error *error;
	struct buf out;
	enum query_code code;
};

/* ---- tables */

/* Whether one of the words, which are separated by spaces, occurs anywhere, even in quotes. */
static bool has_word(const char *text, size_t len, const char *words)
{
	for (size_t n; (n = strcspn(words, " ")) > 0; words += n + (words[n] == ' '))
		for (size_t i = 0; i + n <= len; i++)
			if (strncasecmp(text + i, words, n) == 0 && (i == 0 || !isalnum((unsigned char)text[i - 1])) &&
			    (i + n == len || !isalnum((unsigned char)text[i + n])))
				return true;
	return false;
}

/* Adds the table with its schema, or finds it. Frees module and source, which are NULL if memory ran out. */
static enum query_code get_table(struct remote_query *q, struct remote_table **out, char *module, char *source,
				 struct remote_lookup *l)
{
	struct remote_table *t =
	    module != NULL && source != NULL ? remote_table_add(q, module, l->address, l->name, l->table) : NULL;
	enum query_code code = t != NULL ? QUERY_OK : query_error_set(l->error, QUERY_INTERNAL, "out of memory");

	if (t != NULL && t->schema == NULL) {
		code = remote_schemas_get(q->schemas, &t->schema, l, source, &t->cached);
		if (code == QUERY_OK && !t->cached)
			code = remote_table_note_version(t, t->schema->version, l->error);
	}
	/* RIGHT and FULL JOIN remember by their rowids which rows have found another. */
	if (t != NULL && code == QUERY_OK && (q->traits.outer_joins || q->number_rows))
		t->numbered = t->schema->rowid_name == NULL && !t->schema->without_rowid;
	sqlite3_free(module);
	sqlite3_free(source);
	*out = t;
	return code;
}

/* SQLite refuses INDEXED BY when there is no such index. */
static enum query_code check_hint(const struct rewrite *w, const struct remote_table *table,
				  const struct federated_ref *ref)
{
	const struct buf *names = &table->schema->index_names;
	struct sql_lexer lexer = {w->sql + ref->hint, w->sql + ref->hint_end};
	struct sql_token t;

	if (ref->hint_end == 0 || !sql_take(&lexer, "INDEXED BY"))
		return QUERY_OK;
	t = sql_token_take(&lexer);
	for (size_t at = 0; at < names->len; at += strlen((const char *)names->data + at) + 1)
		if (sql_token_is_named(&t, (const char *)names->data + at))
			return QUERY_OK;
	return query_error_set(w->error, QUERY_SQL_ERROR, "%s: no such index: %.*s", table->name,
			       sql_shown_len(t.start, t.end), t.start);
}

static enum query_code add_table(struct rewrite *w, const struct federated_ref *ref, struct remote_table **table)
{
	char name[FEDERATED_NAME_MAX];
	struct remote_lookup l = {w->q->asker, ref->address, name, ref->table, w->error, QUERY_OK};
	enum query_code code;

	federated_ref_name(name, sizeof(name), ref);
	if (ref->has_arguments && !ref->has_alias)
		return query_error_set(w->error, QUERY_SQL_ERROR,
				       "%s: with arguments it needs an alias here: %s(…) AS x", name, name);
	code = get_table(w->q, table, sqlite3_mprintf("%s@%s", ref->address, ref->table),
			 sqlite3_mprintf("main.\"%w\"", ref->table), &l);
	return code == QUERY_OK ? check_hint(w, *table, ref) : code;
}

/* Columns that are expressions are so here, too: a plus takes the affinity that a column would have. */
static void put_select(struct buf *out, const struct remote_table *table)
{
	size_t i;

	buf_puts(out, "SELECT ");
	for (i = 0; i < table->schema->column_count; i++) {
		const struct remote_column *c = &table->schema->columns[i];

		buf_puts(out, i > 0 ? ", " : "");
		if (c->affinity == REMOTE_NONE)
			buf_puts(out, "+");
		sql_put_name(out, "", c->name);
		if (c->affinity == REMOTE_NONE)
			sql_put_name(out, " AS ", c->name);
	}
	sql_put_name(out, " FROM ", table->module);
}

static bool has_expression(const struct remote_table *table)
{
	size_t i;

	for (i = 0; i < table->schema->column_count; i++)
		if (table->schema->columns[i].affinity == REMOTE_NONE)
			return true;
	return false;
}

/* A reference becomes the name of its virtual table; one to a view, some of whose columns are expressions, a subquery
 * that keeps them so. */
static void put_table(void *arg, struct buf *out, const struct federated_ref *ref)
{
	struct rewrite *w = arg;
	struct remote_table *table = NULL;

	if (w->code != QUERY_OK || (w->code = add_table(w, ref, &table)) != QUERY_OK)
		return;
	if (!has_expression(table)) {
		federated_ref_put_local(NULL, out, ref);
		return;
	}
	buf_puts(out, "(");
	put_select(out, table);
	buf_puts(out, ref->has_bare_alias ? ") AS " : ")"); /* directly after a parenthesis, "over" is a keyword */
	if (ref->has_alias || ref->is_operand)
		return;
	buf_puts(out, " AS ");
	sql_put_identifier(out, ref->table, ref->table_len);
}

/* ---- subqueries */

/*
 * Whether a subquery had better be sent as a whole. Not with parameters, whose numbers would change here; nor with
 * names in double quotes, which the other node would take for texts when it does not know them. A plain selection is
 * left to SQLite, which pushes the outer query's conditions into it.
 */
static bool is_worth_sending(const struct remote_query *q, const struct federated_text *text,
			     const struct federated_query *query, const char *sql)
{
	const char *body = sql + query->start;
	size_t len = query->end - query->start, i, at = query->start;

	if (query->has_params)
		return false;
	for (i = query->first_ref; i < query->first_ref + query->ref_count; i++) {
		if (memchr(sql + at, '"', text->refs[i].start - at) != NULL)
			return false;
		at = text->refs[i].end;
	}
	if (memchr(sql + at, '"', query->end - at) != NULL)
		return false;
	if (sql_text_calls((struct sql_lexer){body, body + len}, CALLS_COUNTER)) /* Only this node has their values. */
		return false;
	if (q->for_writer) /* fewer rows come than of its tables */
		return true;
	return has_word(body, len, "GROUP DISTINCT LIMIT UNION EXCEPT INTERSECT HAVING") || query->ref_count > 1 ||
	       memchr(body, '(', len) != NULL;
}

/* Whether the result may depend on the database's encoding: on which of two texts is the smaller one, or on their
 * bytes. */
static bool depends_on_encoding(const char *text, size_t len)
{
	return sql_has_token(text, text + len, "ORDER BETWEEN OVER CAST") ||
	       has_word(text, len, "MIN MAX HEX OCTET_LENGTH") || memchr(text, '<', len) != NULL ||
	       memchr(text, '>', len) != NULL;
}

/* False: it is to be taken apart (or w->code is an error). */
static bool add_query(struct rewrite *w, const struct federated_query *query)
{
	const struct federated_ref *ref = &w->text->refs[query->first_ref];
	char name[FEDERATED_NAME_MAX];
	struct query_error error = {.statement = -1};
	struct remote_lookup l = {w->q->asker, ref->address, name, NULL, &error, QUERY_OK};
	struct remote_table *table;
	struct buf source = {0};
	enum query_code code;

	federated_ref_name(name, sizeof(name), ref);
	federated_text_rewrite(&source, w->text, w->sql, query->start, query->end, federated_ref_put_shipped, NULL);
	buf_put_u8(&source, '\n'); /* it may end in a comment */
	code = get_table(w->q, &table, sqlite3_mprintf("%s@(subquery %d)", ref->address, (int)w->q->table_count + 1),
			 source.failed ? NULL : sqlite3_mprintf("(%.*s)", (int)source.len, source.data), &l);
	buf_fini(&source);
	if (code == QUERY_OK && (strcmp(table->schema->encoding, w->q->encoding) == 0 ||
				 !depends_on_encoding(w->sql + query->start, query->end - query->start))) {
		put_select(&w->out, table);
		return true;
	}
	if (table != NULL)
		remote_table_drop(w->q, table);
	if (l.refused != QUERY_SQL_ERROR && code != QUERY_OK) {
		*w->error = error;
		w->code = code;
	}
	return false;
}

/* ---- the text */

/* Whether (a, b) IN … may stand in it: something with a comma in parentheses before IN, be it a function. */
static bool has_row_list(const char *sql, size_t len)
{
	bool comma[FEDERATED_DEPTH_MAX + 1] = {false}, closed = false;
	struct sql_lexer lexer = {sql, sql + len};
	struct sql_token t;
	size_t depth = 0;

	while (sql_token_next(&lexer, &t)) {
		if (closed && sql_token_is_word(&t, "IN"))
			return true;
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
	return false;
}

static bool may_use_rowids(const char *sql, size_t len)
{
	struct sql_lexer lexer = {sql, sql + len};
	struct sql_token t;

	while (sql_token_next(&lexer, &t))
		if (sql_token_is_word(&t, "OR") || token_names_rowid(&t))
			return true;
	return false;
}

void remote_note_traits(struct remote_traits *traits, const char *sql, size_t len)
{
	traits->row_lists = traits->row_lists || has_row_list(sql, len);
	traits->collates = traits->collates || sql_has_token(sql, sql + len, "COLLATE");
	traits->rowids = traits->rowids || may_use_rowids(sql, len);
	traits->left_joins = traits->left_joins || sql_has_token(sql, sql + len, "LEFT");
	traits->where = traits->where || sql_has_token(sql, sql + len, "WHERE");
	traits->outer_joins = traits->outer_joins || sql_has_token(sql, sql + len, "RIGHT FULL");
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
	memcpy(plain, w->sql, len);
	for (i = 0; i < text->ref_count; i++)
		memset(plain + text->refs[i].hint, ' ', text->refs[i].hint_end - text->refs[i].hint);
	remote_note_traits(&w->q->traits, w->sql, len);
	for (i = 0; i < text->query_count && w->code == QUERY_OK; i++) {
		const struct federated_query *query = &text->queries[i];

		if (!is_worth_sending(w->q, text, query, w->sql))
			continue;
		federated_text_rewrite(&w->out, text, plain, at, query->start, put_table, w);
		at = query->start;
		if (w->code == QUERY_OK && add_query(w, query))
			at = query->end;
	}
	federated_text_rewrite(&w->out, text, plain, at, len, put_table, w);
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
	enum query_code code = QUERY_OK;
	size_t i;

	*out = *from;
	out->reports_positions = false;
	out->statements = calloc(from->statement_count, sizeof(*out->statements));
	if (out->statements == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	for (i = 0; i < from->statement_count && code == QUERY_OK; i++) {
		struct rewrite w = {.q = q, .text = fr->texts[i], .sql = from->statements[i].sql, .error = error};

		out->statements[i] = from->statements[i];
		if (w.text != NULL)
			code = rewrite_text(&w, from->statements[i].sql_len);
		else
			buf_put(&w.out, w.sql, from->statements[i].sql_len);
		if (!remote_statement_take(&out->statements[i], &w.out) && code == QUERY_OK)
			code = query_error_set(error, QUERY_INTERNAL, "out of memory");
		if (code != QUERY_OK && from->statement_count > 1)
			error->statement = (int)i;
	}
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
