/* part.c - see part.h. */
#include "federation/pushdown/part.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/sql/json_tables.h"
#include "common/sql/literal.h"
#include "engine/probe/parameters.h"
#include "engine/query/conn.h"
#include "federation/schema/schema_local.h"

#define TRIES_MAX       4
#define PARAMS_MAX      2000                /* SQLite allows 32,766, and keys may take 30,000 */
#define PARAM_BYTES_MAX ((size_t)256 << 10) /* each request repeats them */

bool part_may_try(const struct pushdown *p)
{
	return p->q->beginnings < TRIES_MAX && p->error.code == QUERY_OK;
}

/* ---- tables */

static bool may_be_cte(const struct pushdown *p, const struct sql_token *name)
{
	for (size_t i = 0; i < p->cte_count; i++)
		if (sql_token_same_name(&p->ctes[i], name))
			return true;
	return false;
}

static struct named_table *find_named(const struct pushdown *p, const struct sql_token *name)
{
	struct named_table *t = named_tables_find(p->named, name);

	return t != NULL && !may_be_cte(p, name) ? t : NULL;
}

/* Skips the text's own CTEs, and the functions that see only their arguments. */
static bool next_table(struct table_walk *w, struct sql_token *name)
{
	while (table_walk_next(w, USE_READ, name)) {
		struct sql_lexer ahead = w->lexer;

		if (!sql_take_mark(&ahead, '(') || !sql_is_portable_json_table(name))
			return true;
	}
	return false;
}

struct part_sources part_find_sources(const struct pushdown *p, struct sql_lexer text)
{
	struct table_walk w = {.lexer = text};
	struct part_sources sources = {0};

	for (struct sql_token name; next_table(&w, &name);) {
		struct named_table *t = find_named(p, &name);

		if (t != NULL && sources.count++ == 0)
			sources.first = t;
		sources.has_cte |= may_be_cte(p, &name);
		sources.is_mixed |= t == NULL || strcmp(t->ref->address, sources.first->ref->address) != 0;
	}
	sources.is_mixed |= !table_walk_end(&w);
	return sources;
}

struct named_table *part_find_table(struct pushdown *p, const struct sql_token *name)
{
	struct named_table *t = p->error.code == QUERY_OK ? find_named(p, name) : NULL;

	if (t == NULL || named_table_fetch(t, p->q) == QUERY_OK)
		return t;
	if (!t->is_refused)
		p->error = t->error;
	return NULL;
}

bool part_has_local_encoding(const struct pushdown *p, const struct remote_schema *schema)
{
	return strcmp(schema->encoding, p->q->encoding) == 0;
}

void part_read_remote_tables(struct pushdown *p, struct select_scope *scope)
{
	for (size_t i = 0; i < scope->f.table_count; i++) {
		const struct named_table *t = part_find_table(p, &scope->f.tables[i].name);

		if (t != NULL)
			scope->tables[i] = remote_schema_hold(t->schema);
	}
}

static struct remote_schema *read_local(struct pushdown *p, const struct sql_token *token)
{
	struct query_conn *c = p->q->local;
	struct remote_schema *schema = NULL;
	int rc = SQLITE_OK;
	char *name;

	if (p->q->has_own_schema || !sql_token_is_name(token) || may_be_cte(p, token) ||
	    (name = sql_token_name(token)) == NULL)
		return NULL;
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	if (sql_query_int(c->db, &rc,
			  "SELECT rootpage FROM sqlite_schema WHERE type = 'table' AND name = %Q COLLATE NOCASE",
			  name) > 0)
		rc = local_schema_read(c->db, name, false, &schema);
	c->authorizer.phase = AUTHORIZER_STEP;
	sqlite3_free(name);
	if (rc == SQLITE_OK)
		return schema;
	conn_error(c, rc, &p->error);
	remote_schema_release(schema);
	return NULL;
}

void part_read_local_tables(struct pushdown *p, struct outer_scope *outer)
{
	struct select_scope *scope = &outer->scope;

	for (size_t i = 0; i < scope->f.table_count && !outer->has_local_tables; i++)
		if (scope->tables[i] == NULL)
			scope->tables[i] = read_local(p, &scope->f.tables[i].name);
	outer->has_local_tables = true;
}

/* A part is checked against the version of one of its tables, so the others must have the same. */
static bool has_common_version(const struct pushdown *p, const struct remote_schema *schema)
{
	const struct named_table *t;

	SLIST_FOREACH(t, p->named, link)
	if (t->schema != NULL && t->schema->version != schema->version &&
	    strcmp(t->schema->address, schema->address) == 0)
		return false;
	return true;
}

static bool add_to_shadow(struct pushdown *p, const struct sql_token *token)
{
	const struct named_table *remote = part_find_table(p, token);
	struct remote_schema *schema = remote != NULL ? remote_schema_hold(remote->schema) : read_local(p, token);
	char *name = sql_token_name(token);
	const bool ok = name != NULL && schema != NULL && !schema->is_virtual && has_common_version(p, schema) &&
			remote_shadow_add(p->shadow, name, schema);

	sqlite3_free(name);
	remote_schema_release(schema);
	return ok;
}

sqlite3 *part_shadow(struct pushdown *p, struct sql_lexer text)
{
	struct table_walk w = {.lexer = text};
	bool ok = p->shadow != NULL || (p->shadow = remote_shadow_create()) != NULL;

	for (struct sql_token name; ok && next_table(&w, &name);)
		ok = add_to_shadow(p, &name);
	ok &= table_walk_end(&w);
	return ok ? remote_shadow_db(p->shadow) : NULL;
}

struct remote_schema *part_describe(struct pushdown *p, const struct named_table *at, struct sql_lexer select)
{
	struct buf source = {0}, spelled = {0};
	struct remote_schema *schema = NULL;

	buf_put_u8(&source, '(');
	numbered_text_put_unbound(&source, select);
	buf_printf(&source, ")%c", '\0');
	numbered_text_restore(&spelled, p->statement, select);
	buf_put_u8(&spelled, '\0');
	if (!source.failed && !spelled.failed)
		schema = remote_schema_create(at->ref->address, (const char *)source.data);
	if (schema != NULL && remote_shadow_describe(p->shadow, schema, (const char *)spelled.data)) {
		schema->is_query = true;
		schema->version = at->schema->version;
		schema->version_form = at->schema->version_form;
		memcpy(schema->encoding, at->schema->encoding, sizeof(schema->encoding));
	} else {
		remote_schema_release(schema);
		schema = NULL;
	}
	buf_fini(&source);
	buf_fini(&spelled);
	return schema;
}

/* ---- sending */

void part_put_remote(struct buf *out, const struct pushdown *p, struct sql_lexer text)
{
	struct table_walk w = {.lexer = text};

	for (struct sql_token name; next_table(&w, &name);) {
		const struct named_table *t = find_named(p, &name);

		if (t == NULL)
			continue;
		buf_put(out, text.p, (size_t)(name.start - text.p));
		sql_put_name(out, sql_skip_word(name.start - 1, name.start) == name.start ? " main." : "main.",
			     t->ref->table);
		text.p = name.end;
	}
	buf_put(out, text.p, (size_t)(text.end - text.p));
	out->failed |= !table_walk_end(&w);
}

bool part_can_bind(const struct pushdown *p, struct sql_lexer text)
{
	size_t count = 0, bytes = 0;

	for (struct sql_token t; sql_next_parameter(&text, &t);) {
		const struct query_value *v = numbered_text_value(p->statement, &t);

		bytes += v->type == QUERY_TEXT || v->type == QUERY_BLOB ? v->data.len : 0;
		if (++count > PARAMS_MAX || bytes > PARAM_BYTES_MAX || remote_text_is_odd(v))
			return false;
	}
	return count == 0 || !p->statement->lacks_values || p->is_explained;
}

bool part_bind(const struct pushdown *p, struct remote_schema *schema, char **sql, const struct buf *text)
{
	struct sql_lexer l = sql_span(text);
	struct buf bound = {0}, sent = {0};

	if (text->failed || !part_can_bind(p, l))
		return false;
	for (struct sql_token t; parameters_copy_to_next(&bound, &l, &t);) {
		buf_printf(&bound, "?%zu", schema->param_count + 1);
		buf_puts(&schema->params, schema->param_count++ > 0 ? "," : "");
		json_put_value(&schema->params, numbered_text_value(p->statement, &t));
	}
	if (!bound.failed) {
		part_put_remote(&sent, p, sql_span(&bound));
		buf_put_u8(&sent, '\0');
	}
	free(*sql);
	*sql = (char *)buf_take(&sent, &(size_t){0});
	buf_fini(&bound);
	buf_fini(&sent);
	return *sql != NULL && !schema->params.failed;
}

static uint64_t hash_form(const struct remote_schema *schema)
{
	const char *const texts[] = {schema->address, schema->from, schema->filter != NULL ? schema->filter : ""};
	uint64_t hash = (uint64_t)schema->version;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		hash = XXH3_64bits_withSeed(texts[i], strlen(texts[i]), hash);
	return hash;
}

static bool is_same_request(const struct remote_schema *a, const struct remote_schema *b)
{
	return strcmp(a->address, b->address) == 0 && strcmp(a->from, b->from) == 0 &&
	       (a->filter == NULL || strcmp(a->filter, b->filter) == 0) && a->params.len == b->params.len &&
	       (a->params.len == 0 || memcmp(a->params.data, b->params.data, a->params.len) == 0);
}

struct remote_table *part_add_table(struct pushdown *p, const struct named_table *at, struct remote_schema *schema,
				    enum remote_part kind)
{
	const uint64_t form = hash_form(schema), use = form ^ p->hash;
	char module[FEDERATED_NAME_MAX];
	struct remote_query *q = p->q;
	struct remote_table *table;

	if (kind != REMOTE_PART_NONE &&
	    (remote_schemas_avoids(q->schemas, form) || remote_schemas_avoids(q->schemas, use)))
		return NULL;
	/* ORMs repeat an expression in several clauses. These kinds are deterministic, so they can share their rows. */
	for (size_t i = 0; i < q->table_count && (kind == REMOTE_PART_FILTER || kind == REMOTE_PART_CORRELATED); i++)
		if (q->tables[i]->part == kind && q->tables[i]->use_hash == use &&
		    is_same_request(schema, q->tables[i]->schema))
			return q->tables[i];
	snprintf(module, sizeof(module), "%s (part %zu)", at->ref->address, q->table_count + 1);
	table = named_table_register(at, q, module, schema, &p->error);
	if (table != NULL) {
		table->part = kind;
		table->form_hash = form;
		table->use_hash = use;
	}
	return table;
}

void part_replace(struct pushdown *p, struct sql_lexer replaced, struct buf *text)
{
	if (text->failed || !ARRAY_RESERVE(p->edits, p->edit_room, p->edit_count + 1)) {
		query_error_set_memory(&p->error);
		buf_fini(text);
		return;
	}
	p->edits[p->edit_count++] = (struct edit){replaced, *text};
	*text = (struct buf){0};
}
