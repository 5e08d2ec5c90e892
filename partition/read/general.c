/* general.c - see general.h. */
#include "partition/read/general.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/api/sql_value.h"
#include "common/base/array.h"
#include "common/sql/result_names.h"
#include "common/sql/table_walk.h"
#include "engine/query/ddl/listings.h"
#include "federation/rewrite.h"
#include "partition/plan/checks.h"
#include "engine/probe/parameters.h"
#include "partition/plan/planner.h"
#include "partition/plan/temporaries.h"
#include "partition/plan/write_form.h"
#include "partition/read/subqueries.h"
#include "partition/read/table_size.h"

#define VIEW_BEGIN "CREATE VIEW "
#define VIEWS_SQL  "SELECT name, sql FROM sqlite_schema WHERE type = 'view' AND sql LIKE '" VIEW_BEGIN "%'"
#define MODULE_SQL "SELECT 1 FROM pragma_module_list WHERE name = %Q COLLATE NOCASE"

struct general_view {
	const char *name, *sql; /* in general.view_texts */
	enum { VIEW_UNUSED, VIEW_WANTED, VIEW_CREATED } state;
};

/* ---- tables */

struct partition_set general_choose(const struct general *g, unsigned preferred)
{
	return partition_set_of(partition_set_has(g->partitions, preferred) ? preferred
									    : partition_set_next(g->partitions, 0));
}

struct remote_table *general_add_table(struct remote_query *q, const char *name, struct remote_schema *schema,
				       struct partition_set partitions)
{
	struct remote_table *table = remote_table_add(q, name, "", name, NULL);

	if (table == NULL) {
		remote_schema_release(schema);
		return NULL;
	}
	schema->in_group = true;
	snprintf(schema->encoding, sizeof(schema->encoding), "%s", q->encoding);
	table->schema = schema;
	table->confirmed = true;
	table->key_column = INT_MAX; /* none */
	table->numbered = schema->is_partial && q->number_rows;
	table->partitions = partitions;
	return table;
}

/* A table is registered as a module, which replaces for good any module of the same name, such as dbstat. */
static bool may_be_module(const struct general *g, const char *name)
{
	char *sql = sqlite3_mprintf(MODULE_SQL, name);
	struct buf rows = {0};
	bool is_new = sql != NULL && read_cache_put_rows(g->planner->reads, g->schema->db, sql, &rows) == SQLITE_OK &&
		      rows.len == 0;

	buf_fini(&rows);
	sqlite3_free(sql);
	return !is_new || strncasecmp(name, "_grizzly_", strlen("_grizzly_")) == 0;
}

/* Adds the table or table-valued function `name` as `module`, unless it has no columns. */
static enum query_code add_table(struct general *g, const char *name, const char *module)
{
	const struct catalog *catalog = g->q->group->catalog;
	const struct catalog_table *known = catalog_find_table(catalog, name);
	struct remote_schema *schema;
	struct remote_table *table;
	struct buf filter = {0};
	int rc;

	authorizer_enter(&g->schema->authorizer, AUTHORIZER_TRUSTED);
	rc = table_schema_read(g->planner->reads, g->schema->db, catalog, name, &schema);
	g->has_spoiled |= rc == SQLITE_OK && schema != NULL && may_be_module(g, module);
	g->schema->authorizer.phase = AUTHORIZER_STEP;
	if (rc != SQLITE_OK || schema == NULL) {
		remote_schema_release(schema);
		/* If the statement really read a table that SQLite cannot open, it would not have been planned. */
		return rc == SQLITE_OK || rc == SQLITE_ERROR ? QUERY_OK : conn_error(g->schema, rc, g->error);
	}
	table = general_add_table(g->q, module, schema, general_choose(g, known != NULL ? catalog->self : 1));
	if (table == NULL)
		return query_error_set_memory(g->error);
	if (strcasecmp(name, "pragma_table_list") == 0)
		schema->rowid_name = NULL; /* listings.c has none */
	if (checks_of_function(name) != CHECK_NONE) {
		enum query_code code = checks_put_filter(&filter, g->schema, catalog, name, g->error);

		table->partitions = g->partitions;
		schema->rowid_name = NULL;
		schema->filter = (char *)filter.data;
		return code;
	}
	if (known != NULL && known->kind == TABLE_PARTITIONED) {
		table->partitions = g->partitions;
		table->key_column = known->key_cid;
		if (catalog_is_moving(catalog)) {
			write_form_put_owns(&filter, known, "t", 1);
			buf_put_u8(&filter, '\0');
			if ((schema->filter = (char *)buf_take(&filter, &(size_t){0})) == NULL)
				return query_error_set_memory(g->error);
		}
	}
	return schema->is_virtual ? QUERY_OK : table_size_estimate(g, table);
}

/* Whether it is a table, or a table-valued function that reads the database. The others work on g->here. */
static bool is_table(const struct general *g, const char *name)
{
	return strncasecmp(name, "pragma_", 7) == 0 || strcasecmp(name, "dbstat") == 0 ||
	       strcasecmp(name, "vector_top_k") == 0 || sql_table_exists(g->schema->db, "main", name);
}

/* ---- views */

/* SQL cannot sort the views, because an extension may replace NOCASE. */
static int compare_views(const void *left, const void *right)
{
	const struct general_view *a = left, *b = right;

	return sqlite3_stricmp(a->name, b->name);
}

static enum query_code read_views(struct general *g)
{
	const struct buf *texts = &g->view_texts;
	int rc = read_cache_put_rows(g->planner->reads, g->schema->db, VIEWS_SQL, &g->view_texts);

	if (rc != SQLITE_OK)
		return conn_error(g->schema, rc, g->error);
	g->has_views = true;
	for (size_t at = 0; at < texts->len;) {
		const char *name = (const char *)texts->data + at, *sql = name + strlen(name) + 1;

		if (!ARRAY_RESERVE(g->views, g->view_capacity, g->view_count + 1))
			return query_error_set_memory(g->error);
		g->views[g->view_count++] = (struct general_view){name, sql, VIEW_UNUSED};
		at += strlen(name) + strlen(sql) + 2;
	}
	if (g->view_count > 0)
		qsort(g->views, g->view_count, sizeof(*g->views), compare_views);
	return QUERY_OK;
}

void general_fini(struct general *g)
{
	buf_fini(&g->view_texts);
	free(g->views);
}

/* ---- the text */

struct text {
	struct sql_lexer lexer;
	const char *copied;               /* the text before it is in out */
	const struct query_param *params; /* by index */
	struct buf *out;
	bool expects_table; /* the current token begins a table of a FROM clause */
	const char *start;
};

/* Omits the text from `start` to the lexer's position. */
static void omit(struct text *x, const char *start)
{
	buf_put(x->out, x->copied, (size_t)(start - x->copied));
	buf_put_u8(x->out, ' ');
	x->copied = x->lexer.p;
}

/* Whether the text may name a hidden column of a check's function, or qualifies a column with the function's name. */
static bool needs_function(struct sql_lexer text, const char *function)
{
	for (struct sql_token t; sql_token_next(&text, &t);) {
		if (!sql_token_is_literal(&t) && sql_token_is_named_any(&t, "arg schema"))
			return true;
		if (sql_token_is_named(&t, function) && sql_take_mark(&text, '.'))
			return true;
	}
	return false;
}

/* Replaces an integrity check by a subquery that drops partition 1's "ok" if there are findings. A subquery has no
 * hidden columns, and cannot take its arguments from a joined table. */
static void take_check(struct text *x, const struct sql_token *t, const char *name)
{
	struct sql_lexer behind = x->lexer, arguments = x->lexer;
	struct sql_token argument;

	arguments.end = sql_take_parentheses(&behind) ? behind.p : arguments.p;
	while (sql_token_next(&arguments, &argument))
		if (sql_token_is_name(&argument) && !sql_token_is_literal(&argument))
			return;
	if (needs_function((struct sql_lexer){x->start, x->lexer.end}, name))
		return;
	x->lexer.p = arguments.end;
	omit(x, t->start);
	buf_put_u8(x->out, '(');
	checks_put_verdict(x->out, name + strlen("pragma_"), t->start, (size_t)(arguments.end - t->start), 0);
	buf_put_u8(x->out, ')');
}

/* Replaces sqlite_sequence by a view of each table's largest counter in any partition. */
static enum query_code take_sequence(struct general *g, struct text *x, const struct sql_token *t)
{
	struct remote_table *table = remote_table_find(g->q, "_grizzly_counters");
	enum query_code code = table == NULL ? add_table(g, "sqlite_sequence", "_grizzly_counters") : QUERY_OK;
	int64_t nothing;

	if (code != QUERY_OK || (table = remote_table_find(g->q, "_grizzly_counters")) == NULL)
		return code;
	table->partitions = g->partitions;
	omit(x, t->start);
	buf_puts(x->out, "_grizzly_sequence ");
	return conn_ask(g->here,
			VIEW_BEGIN "IF NOT EXISTS _grizzly_sequence AS "
				   "SELECT name, max(seq) AS seq FROM _grizzly_counters GROUP BY name",
			NULL, &nothing, g->error);
}

/* Adds the table or view that the token may name, and sets *table if it is a table. */
static enum query_code take_name(struct general *g, struct text *x, const struct sql_token *t,
				 struct remote_table **table)
{
	char *name = sql_token_name(t), listing[32];
	const struct general_view key = {.name = name};
	enum query_code code = QUERY_OK;
	struct general_view *view;
	const char *module = name;

	if (name == NULL)
		return query_error_set_memory(g->error);
	view = g->view_count > 0 ? bsearch(&key, g->views, g->view_count, sizeof(*view), compare_views) : NULL;
	/* Under its own name, a listing such as sqlite_schema would be that of g->here. */
	if (view == NULL && listings_named(name, false) != 0 &&
	    (x->expects_table || (*t->start != '\'' && (g->reads_listing || strncasecmp(name, "sqlite_", 7) == 0)))) {
		snprintf(listing, sizeof(listing), "_grizzly_listing_%u", listings_named(name, false));
		module = listing;
		omit(x, t->start);
		buf_printf(x->out, "%s ", listing);
	}
	if (x->expects_table && checks_of_function(name) == CHECK_INTEGRITY)
		take_check(x, t, name);
	if (view != NULL && view->state == VIEW_UNUSED)
		view->state = VIEW_WANTED;
	else if (view == NULL && remote_table_find(g->q, module) == NULL && is_table(g, name))
		code = add_table(g, name, module);
	*table = remote_table_find(g->q, module);
	sqlite3_free(name);
	return code;
}

/* Appends the text with the values of its parameters in their places, and a NUL. */
static void put_with_values(struct buf *out, struct sql_lexer l, const struct query_param *params)
{
	for (struct sql_token t; parameters_copy_to_next(out, &l, &t);) {
		buf_put_u8(out, '(');
		sql_put_value(out, parameters_value(&t, params), 'x', NULL);
		buf_put_u8(out, ')');
	}
	buf_put_u8(out, '\0');
}

static bool is_search_function(const struct sql_token *t)
{
	return sql_token_is_named_any(t, "bm25 highlight snippet offsets matchinfo fts5_get_locale");
}

/* A function such as bm25() works only beside the full-text search itself. So its call becomes a hidden column, which
 * the partition computes. The first argument is the column that has the table's name. */
static enum query_code take_search_call(struct general *g, struct text *x, const struct sql_token *function)
{
	struct sql_lexer arguments = x->lexer, behind = x->lexer;
	struct sql_token first, column;
	struct remote_table *table = NULL;
	struct remote_column *added;
	struct buf call = {0};
	char name[40];

	if (!sql_take_parentheses(&behind) || !sql_take_mark(&arguments, '('))
		return QUERY_OK;
	column = first = sql_token_take(&arguments);
	while (sql_take_mark(&arguments, '.'))
		column = sql_token_take(&arguments);
	if (sql_token_is_name(&column) && take_name(g, x, &column, &table) != QUERY_OK)
		return g->error->code;
	if (table == NULL || !table->schema->is_virtual)
		return QUERY_OK;
	snprintf(name, sizeof(name), "_grizzly_call_%zu", table->schema->column_count);
	if (!table_schema_add(table->schema, name, NULL))
		return query_error_set_memory(g->error);
	buf_printf(&call, "%.*s(t.", (int)(function->end - function->start), function->start);
	put_with_values(&call, (struct sql_lexer){column.start, behind.p}, x->params);
	added = &table->schema->columns[table->schema->column_count - 1];
	added->hidden = true;
	added->expression = (char *)buf_take(&call, &(size_t){0});
	x->lexer = behind;
	omit(x, function->start);
	buf_printf(x->out, "%.*s%s ", (int)(column.start - first.start), first.start, name);
	return added->expression != NULL ? QUERY_OK : query_error_set_memory(g->error);
}

static enum query_code put_text(struct general *g, const char *sql, size_t len, const struct query_param *params,
				struct buf *out)
{
	struct text x = {{sql, sql + len}, sql, params, out, false, sql};
	struct table_walk tables = {.lexer = x.lexer};
	enum query_code code = QUERY_OK;
	struct remote_table *table;

	remote_note_traits(&g->q->traits, sql, len);
	for (struct sql_token before = {0}, t; code == QUERY_OK && sql_token_next(&x.lexer, &t); before = t) {
		struct sql_lexer hint = {t.start, x.lexer.end};

		x.expects_table = table_walk_to(&tables, &t) == USE_FROM;
		/* A virtual table has no indexes. */
		if (sql_token_is_word(&t, "INDEXED") && sql_may_precede_hint(&before) && sql_take_hint(&hint)) {
			x.lexer = hint;
			omit(&x, t.start);
		} else if (g->merges_sequence && sql_token_is_named(&t, "sqlite_sequence") &&
			   (x.expects_table || *t.start != '\'')) {
			code = take_sequence(g, &x, &t);
		} else if (sql_token_is_name(&t)) {
			code = take_name(g, &x, &t, &table);
			if (code == QUERY_OK && is_search_function(&t))
				code = take_search_call(g, &x, &t);
		}
	}
	out->failed |= !table_walk_end(&tables);
	buf_put(out, x.copied, (size_t)(sql + len - x.copied));
	return code;
}

/* Whether put_text() may change a result column. Without an alias, that would change its name too. */
static bool may_change(const char *column, const char *end)
{
	struct sql_lexer l = {column, end};

	for (struct sql_token t; sql_token_next(&l, &t);)
		if (sql_token_is_word(&t, "SELECT") || (is_search_function(&t) && sql_take_mark(&l, '(')))
			return true;
	return false;
}

static enum query_code put_select(struct general *g, const struct query_statement *text, bool is_view, struct buf *out)
{
	struct table_walk w = {.lexer = {text->sql, text->sql + text->sql_len}};
	struct buf pushed = {0}, named = {0};
	enum query_code code;

	while (table_walk_step(&w)) {
		g->has_limit |= w.clause == CLAUSE_LIMIT;
		g->has_join |= w.clause == CLAUSE_FROM &&
			       (sql_token_is_word(&w.token, "JOIN") || sql_token_is_mark(&w.token, ','));
	}
	pushed.failed = !table_walk_end(&w);
	subqueries_push_down(&pushed, g, text, is_view);
	if (!pushed.failed)
		sql_put_with_aliases(&named, sql_span(&pushed), may_change);
	code = pushed.failed || named.failed ? query_error_set_memory(g->error)
					     : put_text(g, (const char *)named.data, named.len, text->params, out);
	buf_fini(&pushed);
	buf_fini(&named);
	return code;
}

/* It exists already if the request has begun again. */
static enum query_code create_view(struct general *g, struct general_view *view)
{
	const char *definition = view->sql + strlen(VIEW_BEGIN);
	enum query_code code;
	struct buf sql = {0};
	int64_t nothing;

	view->state = VIEW_CREATED;
	g->has_created_view = true;
	buf_puts(&sql, VIEW_BEGIN "IF NOT EXISTS ");
	code = put_select(g, &(struct query_statement){.sql = definition, .sql_len = strlen(definition)}, true, &sql);
	if (code == QUERY_OK)
		code = buf_text(&sql) == NULL ? query_error_set_memory(g->error)
					      : conn_ask(g->here, (const char *)sql.data, NULL, &nothing, g->error);
	buf_fini(&sql);
	return code;
}

/* g->here gets only stored tables and views, so it would take a temporary one for the stored one of its name. */
static enum query_code check_temporaries(struct general *g, const struct query_statement *select)
{
	const struct sql_lexer text = {select->sql, select->sql + select->sql_len};
	bool is_read;
	const int rc = temporaries_find_read(g->schema->db, text, &is_read);

	if (rc != SQLITE_OK)
		return conn_error(g->schema, rc, g->error);
	if (is_read)
		return query_error_set(g->error, QUERY_FORBIDDEN,
				       "this statement cannot read a temporary table, because that exists only in "
				       "partition 1; use a separate SELECT");
	return QUERY_OK;
}

enum query_code general_add(struct general *g, const struct query_statement *select, struct buf *out)
{
	enum query_code code = g->has_views ? QUERY_OK : read_views(g);

	if (code == QUERY_OK)
		code = check_temporaries(g, select);
	if (code == QUERY_OK)
		code = put_select(g, select, false, out);
	for (size_t i = 0; i < g->view_count && code == QUERY_OK;) {
		if (g->views[i++].state != VIEW_WANTED)
			continue;
		code = create_view(g, &g->views[i - 1]);
		i = 0; /* it may want others */
	}
	return code;
}

bool general_drop_views(struct query_conn *here)
{
	int rc = SQLITE_OK;
	char *sql = sql_query_text(here->db, &rc,
				   "SELECT group_concat(format('DROP VIEW \"%%w\"', name), ';') FROM sqlite_schema");

	if (sql != NULL)
		rc = conn_run(here, sql);
	sqlite3_free(sql);
	return rc == SQLITE_OK;
}
