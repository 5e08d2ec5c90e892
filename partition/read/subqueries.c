/* subqueries.c - see subqueries.h. */
#include "partition/read/subqueries.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/api/known_messages.h"
#include "common/sql/literal.h"
#include "common/sql/table_walk.h"
#include "partition/plan/planner.h"

#define SELECTS_MAX     100    /* that are tried in one text */
#define INLINED_MAX     64     /* views and CTEs, in one SELECT */
#define TRIED_BYTES_MAX 262144 /* of all those SELECTs, after inlining */
#define VIEW_SQL        "SELECT substr(sql, 13) FROM sqlite_schema WHERE type = 'view' AND name = %Q COLLATE NOCASE"

struct pushdown {
	struct planner *planner;
	struct select_context context;
	struct general *g;
	const char *whole; /* where the statement's own SELECT begins; NULL in a view */
	size_t id;         /* tells its tables from those of other texts */
	unsigned tried, inlined;
	size_t tried_bytes, cte_count;
	struct cte {
		struct sql_token name;
		struct sql_lexer rest; /* of the text, after the name */
	} ctes[TABLE_WALK_CTES_MAX];
};

/* ---- inlining */

static const struct cte *find_cte(const struct pushdown *p, const struct sql_token *name)
{
	for (size_t i = 0; i < p->cte_count; i++)
		if (sql_token_same_name(&p->ctes[i].name, name))
			return &p->ctes[i];
	return NULL;
}

static bool defines_cte(struct sql_lexer l, const struct sql_token *name)
{
	for (struct sql_token defined; select_find_definition(&l, &defined);)
		if (sql_token_same_name(&defined, name))
			return true;
	return false;
}

/* False: a CTE has the name of a table or of another CTE, so moving a text could change what it reads. */
static bool read_ctes(struct pushdown *p, struct sql_lexer l)
{
	for (struct sql_token name; select_find_definition(&l, &name);) {
		struct sql_cursor table;

		table = sql_open(p->context.db, "SELECT 1 FROM %.*s", (int)(name.end - name.start), name.start);
		if (sql_close(&table) != SQLITE_ERROR ||
		    !message_is(sqlite3_errmsg(p->context.db), MESSAGE_NO_SUCH_TABLE) || find_cte(p, &name) != NULL ||
		    p->cte_count == TABLE_WALK_CTES_MAX)
			return false;
		p->ctes[p->cte_count++] = (struct cte){name, {name.end, l.end}};
	}
	return true;
}

/* Finds the SELECT of a CTE or a view, unless that names its columns or is MATERIALIZED. It is in *view if it is
 * that of a view. */
static bool find_body(const struct pushdown *p, const struct sql_token *name, struct sql_lexer *body, struct buf *view)
{
	const struct cte *cte = find_cte(p, name);
	struct sql_lexer l;
	char *text, *sql = NULL;

	if (cte != NULL) {
		l = cte->rest;
		return (sql_take(&l, "AS NOT MATERIALIZED") || sql_take(&l, "AS")) && sql_take_inside(&l, body);
	}
	if ((text = sql_token_name(name)) != NULL && catalog_find_table(p->context.catalog, text) == NULL)
		sql = sqlite3_mprintf(VIEW_SQL, text);
	if (sql != NULL && read_cache_put_rows(p->context.cache, p->context.db, sql, view) != SQLITE_OK)
		view->len = 0;
	sqlite3_free(sql);
	sqlite3_free(text);
	if (view->len == 0)
		return false;
	view->len--; /* its NUL */
	*body = sql_span(view);
	sql_token_take(body);
	return sql_take(body, "AS");
}

/* False: the text grows too much. Or a name may mean a CTE of the text itself, which the walk
 * does not recognize before its definition. */
static bool put_inlined(struct buf *out, struct pushdown *p, struct sql_lexer select, unsigned depth)
{
	const struct sql_lexer whole = select;
	struct table_walk w = {.lexer = select};
	bool ok = depth <= SCOPE_DEPTH_MAX;
	struct sql_token name;

	while (ok && table_walk_next(&w, USE_FROM, &name)) {
		struct sql_lexer body;
		struct buf view = {0};

		if (find_body(p, &name, &body, &view)) {
			buf_printf(out, "%.*s(", (int)(w.token.start - select.p), select.p);
			ok = ++p->inlined <= INLINED_MAX && out->len < TRIED_BYTES_MAX &&
			     (w.cte_count == 0 || !defines_cte(whole, &name)) &&
			     put_inlined(out, p, sql_take_until(&body, 0), depth + 1);
			sql_take_alias(&w.lexer, &name);
			buf_puts(out, ") AS ");
			select.p = name.start;
		}
		buf_fini(&view);
	}
	buf_put(out, select.p, (size_t)(select.end - select.p));
	return table_walk_end(&w) && ok && !out->failed;
}

/* ---- one SELECT */

/* One SELECT that is offered to split.c. */
struct offer {
	struct sql_lexer select;
	const char *gathered_name;
	enum split_subqueries subqueries;
};

static void free_split(void *split)
{
	split_fini(split);
	free(split);
}

/* A SELECT that is not split is kept as an empty split. */
static void keep_split(struct read_cache *cache, struct read_cache_key key, const struct split *split)
{
	struct split *copy = calloc(1, sizeof(*copy));
	size_t bytes = sizeof(*copy);

	if (copy == NULL)
		return;
	if (split != NULL && !split_copy(copy, split)) {
		free_split(copy);
		return;
	}
	if (split != NULL)
		bytes += copy->partial.cap + copy->final.cap + remote_schema_bytes(copy->gathered);
	read_cache_add(cache, key, (struct read_cache_value){copy, bytes, free_split});
}

static bool split_and_prove(struct split *out, struct pushdown *p, const struct offer *offer)
{
	struct footprint *f = &p->planner->footprint;

	return split_select(out, &p->context, offer->select, offer->gathered_name, offer->subqueries) &&
	       footprint_follows_root(f, (const char *)out->probed.data, out->probed.len);
}

static bool split_or_recall(struct split *out, struct pushdown *p, const struct offer *offer)
{
	struct read_cache_key key = {.kind = CACHED_SPLIT};
	const struct split *kept;
	struct buf text = {0};
	bool is_split;

	buf_printf(&text, "%u %d %s ", p->context.depth, (int)offer->subqueries, offer->gathered_name);
	rooted_put_limit_values(&text, &p->context, offer->select);
	buf_put(&text, offer->select.p, (size_t)(offer->select.end - offer->select.p));
	key.text = sql_span(&text);
	kept = text.failed ? NULL : read_cache_find(p->context.cache, key);
	if (kept != NULL) {
		is_split = kept->gathered != NULL && split_copy(out, kept);
	} else {
		is_split = split_and_prove(out, p, offer);
		if (!text.failed)
			keep_split(p->context.cache, key, is_split ? out : NULL);
	}
	buf_fini(&text);
	return is_split;
}

static bool try_split(struct split *out, struct pushdown *p, struct sql_lexer select, const char *gathered_name,
		      enum split_subqueries subqueries)
{
	struct buf text = {0};
	bool is_split;

	p->inlined = 0;
	split_fini(out);
	is_split = p->tried_bytes < TRIED_BYTES_MAX && put_inlined(&text, p, select, 0) &&
		   split_or_recall(out, p, &(struct offer){sql_span(&text), gathered_name, subqueries});
	p->tried_bytes += text.len;
	buf_fini(&text);
	return is_split;
}

struct select_context subqueries_context(const struct planner *planner, const struct query_statement *select)
{
	return (struct select_context){.db = planner_conn(planner)->db,
				       .catalog = planner_catalog(planner),
				       .params = select->params,
				       .cache = planner->reads,
				       .extensions = planner_conn(planner)->options.extensions};
}

bool subqueries_split_whole(struct split *out, struct planner *planner, const struct query_statement *select,
			    const char *gathered_name)
{
	struct query_conn *c = planner_conn(planner);
	struct pushdown p = {.planner = planner, .context = subqueries_context(planner, select)};
	struct sql_lexer all = {select->sql, select->sql + select->sql_len}, l = all;
	bool is_split;

	sql_take_with(&l);
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	is_split = read_ctes(&p, all) && try_split(out, &p, l, gathered_name, SPLIT_SEND_SUBQUERIES) && out->has_root;
	c->authorizer.phase = AUTHORIZER_STEP;
	return is_split;
}

/* Equal SELECTs get one name, and so share their rows: `sum = (SELECT max(sum) …)` needs equal rounding. */
static uint64_t hash_tokens(const char *text, size_t len)
{
	struct sql_lexer l = {text, text + len};
	uint64_t hash = 0;

	for (struct sql_token t; sql_token_next(&l, &t);)
		hash = XXH3_64bits_withSeed(t.start, (size_t)(t.end - t.start), hash);
	return hash;
}

bool subqueries_bind(struct remote_schema *partial, const struct query_param *params)
{
	buf_clear(&partial->params);
	for (size_t i = 0; i < partial->param_count; i++) {
		buf_puts(&partial->params, i > 0 ? "," : "");
		json_put_value(&partial->params, &params[i].value);
	}
	return !partial->params.failed;
}

/* Scans read from the partial SELECT, so an outer query's conditions on the groups still reach the partitions. */
static bool add_gathered(struct pushdown *p, const struct split *split, const char *name)
{
	struct remote_schema *schema = split->gathered;
	const struct remote_table *same = remote_table_find(p->g->q, name);
	struct general *g = p->g;
	struct buf from = {0};

	for (size_t i = 0; i < schema->column_count; i++)
		sql_put_name(&from, i == 0 ? "(WITH _grizzly_partial(" : ", ", schema->columns[i].name);
	buf_printf(&from, ") AS (%s) SELECT * FROM _grizzly_partial)%c", split->partial.data, '\0');
	schema->param_count = split->partial_params;
	if (subqueries_bind(schema, p->context.params))
		schema->from = (char *)buf_take(&from, &(size_t){0});
	buf_fini(&from);
	if (same != NULL && schema->from != NULL) /* other spacing can give it other columns */
		return hash_tokens(schema->from, strlen(schema->from)) ==
		       hash_tokens(same->schema->from, strlen(same->schema->from));
	schema->is_partial = true;
	schema->keeps_rows = split->reduces;
	return schema->from != NULL &&
	       general_add_table(g->q, name, remote_schema_hold(schema),
				 split->has_root ? g->partitions : general_choose(g, p->context.catalog->self)) != NULL;
}

/* ---- a text */

static void put_pushed(struct buf *out, struct pushdown *p, struct sql_lexer text);

/* Appends the final SELECT, if there is one. A plain selection is replaced only if is_read_whole, because elsewhere
 * SQLite merges it with the outer query, and may need few of its rows. */
static bool put_final(struct buf *out, struct pushdown *p, struct sql_lexer select, bool is_read_whole)
{
	struct split split = {0};
	bool is_split;
	char name[64];

	snprintf(name, sizeof(name), "_grizzly_subquery_%zu_%" PRIx64, p->id,
		 hash_tokens(select.p, (size_t)(select.end - select.p)));
	is_split = (p->context.depth > 0 && try_split(&split, p, select, name, SPLIT_SEND_SUBQUERIES)) ||
		   (sql_has_token(select.p + 1, select.end, "SELECT") &&
		    try_split(&split, p, select, name, SPLIT_KEEP_SUBQUERIES));
	is_split = is_split && (is_read_whole || split.reduces) && add_gathered(p, &split, name);
	if (is_split)
		put_pushed(out, p, sql_span(&split.final));
	split_fini(&split);
	return is_split;
}

static void put_pushed(struct buf *out, struct pushdown *p, struct sql_lexer text)
{
	const bool is_statement = p->whole != NULL && p->tried == 0;
	struct sql_token earlier = {0}, before = {0}, t;
	struct sql_lexer l = text, select;
	int depth = 0;

	if (p->tried > 0)
		sql_token_take(&l); /* it is a final SELECT */
	for (; p->tried < SELECTS_MAX && sql_token_next(&l, &t); earlier = before, before = t) {
		struct sql_lexer rest = {t.start, l.end};

		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		if (!sql_token_is_word(&t, "SELECT"))
			continue;
		p->tried++;
		select = sql_take_until(&rest, STOP_AT(CLAUSE_COMPOUND));
		buf_put(out, text.p, (size_t)(t.start - text.p));
		text.p = t.start;
		p->context.depth = t.start != p->whole || sql_skip_blank(rest.p, rest.end) < rest.end;
		if (put_final(out, p, select, (is_statement && depth == 0) || sql_token_is_word(&earlier, "IN"))) {
			buf_put_u8(out, ' ');
			text.p = l.p = select.end;
		}
	}
	buf_put(out, text.p, (size_t)(text.end - text.p));
}

void subqueries_push_down(struct buf *out, struct general *g, const struct query_statement *text, bool is_view)
{
	struct pushdown p = {g->planner, subqueries_context(g->planner, text), .g = g};
	struct sql_lexer all = {text->sql, text->sql + text->sql_len}, l = all;

	sql_take_with(&l);
	p.id = g->q->table_count;
	p.whole = is_view ? NULL : sql_skip_space(l.p, l.end);
	authorizer_enter(&g->schema->authorizer, AUTHORIZER_TRUSTED);
	/* Once a view is inlined, its names may mean temporary tables. */
	if (!g->q->is_general && !g->schema->scope.temporary && read_ctes(&p, all))
		put_pushed(out, &p, all);
	else
		buf_put(out, text->sql, text->sql_len);
	g->schema->authorizer.phase = AUTHORIZER_STEP;
}
