/* check.c - see check.h. */
#include "engine/rights/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <xxhash.h>

#include "common/base/known_texts.h"
#include "common/sql/json_tables.h"
#include "common/sql/lock_clause.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table.h"
#include "common/sql/table_walk.h"
#include "engine/query/functions/django/django_functions.h"
#include "engine/query/functions/sql_functions.h"
#include "engine/query/pragmas.h"
#include "engine/rights/needs.h"
#include "engine/rights/view_barrier.h"

#define PRAGMA_PREFIX "pragma_"
#define REMOTE_TABLES "tables of other clusters"
#define SCHEMA_TABLES "sqlite_schema sqlite_master sqlite_temp_schema sqlite_temp_master"
#define OWN_PREFIX    "grizzly_" /* of the functions and modules that the node's own SQL uses */

#define VIEW_SOURCES_MAX 200 /* names in a view and in its views; a cycle also ends there */

/* Of the modules of SQLite that engine/query/authorizer.c allows: full-text tables and R*Trees. */
#define SHADOW_SUFFIXES "config content data docsize idx node parent rowid segdir segments stat"

enum query_code rights_refuse_table(struct query_error *error, const struct table_role *role, enum table_right right,
				    const char *table)
{
	return query_error_deny(error, ROLE_NAMED "\"%s\" lacks the right %s on \"%.200s\"", table_role_name(role),
				table_right_name(right), table);
}

static bool refuse(struct rights_check *c, const char *before, const char *name, const char *after)
{
	query_error_deny(c->error, ROLE_NAMED "\"%s\" does not allow %s%.200s%s", table_role_name(c->role), before,
			 name, after);
	return false;
}

/* ---- names */

static bool has_prefix(const char *name, const char *prefix)
{
	return strncasecmp(name, prefix, strlen(prefix)) == 0;
}

/* Valid until the next call. */
static const char *unquote(struct rights_check *c, const struct sql_token *t)
{
	if (!buf_reserve(&c->name, (size_t)(t->end - t->start) + 1)) {
		query_error_set_memory(&c->failure);
		return "";
	}
	sql_unquote((char *)c->name.data, t->start, t->end);
	return (const char *)c->name.data;
}

static const struct schema_names *schema_of(struct rights_check *c)
{
	if (!c->is_schema_fresh)
		schema_names_refresh(&c->cache->names, c->conn, &c->failure);
	c->is_schema_fresh = true;
	c->has_used_schema = true;
	return &c->cache->names;
}

static enum table_type type_of(struct rights_check *c, const char *name)
{
	return schema_names_find_table(schema_of(c), name);
}

/* A table hides the module of its name. SQLite and the node register those with a prefix only when they need them. The
 * others never change, so an old list will do. */
static bool is_module(struct rights_check *c, const char *name)
{
	if (!has_prefix(name, PRAGMA_PREFIX) && !has_prefix(name, OWN_PREFIX) &&
	    !schema_names_has_module(c->cache->names.is_loaded ? &c->cache->names : schema_of(c), name))
		return false;
	return type_of(c, name) == TYPE_MISSING;
}

/* Looking at the schema would cost a short read a sixth of its speed, so the end of the name is tested first. */
static bool may_be_shadow(const struct rights_check *c, const char *name)
{
	const char *underscore = strrchr(name, '_');

	return underscore != NULL &&
	       (c->conn->options.extensions != NULL || sql_name_is_any(underscore + 1, SHADOW_SUFFIXES));
}

static bool is_shadow(struct rights_check *c, const char *name)
{
	return may_be_shadow(c, name) && type_of(c, name) == TYPE_SHADOW;
}

/* A snapshot still has the shadow tables of a virtual table that was dropped after it. */
static bool is_shadow_in_snapshot(struct rights_check *c, const char *name)
{
	if (c->snapshot == NULL || !may_be_shadow(c, name))
		return false;
	if (!c->has_snapshot_names) {
		store_read_at(c->conn->db, c->snapshot);
		schema_names_refresh(&c->cache->snapshot_names, c->conn, &c->failure);
		store_read_at(c->conn->db, NULL);
		c->has_snapshot_names = true;
	}
	return schema_names_find_table(&c->cache->snapshot_names, name) == TYPE_SHADOW;
}

/* These have other tables' rows or statistics, so no wildcard matches them. */
static bool is_system_name(struct rights_check *c, const char *name)
{
	return sql_name_is_internal(name) || is_shadow(c, name) || is_module(c, name);
}

static bool has_right(struct rights_check *c, enum table_right right, const char *name)
{
	const enum table_match match = table_role_match(c->role, right, name, strlen(name));

	return match == TABLE_BY_NAME || (match == TABLE_BY_WILDCARD && !is_system_name(c, name));
}

/* For the walk. SQLite's check ignores the snapshot, because its verdicts are cached for all requests. */
static bool require_right(struct rights_check *c, enum table_right right, const char *name)
{
	const enum table_match match = table_role_match(c->role, right, name, strlen(name));

	if (match == TABLE_BY_NAME ||
	    (match == TABLE_BY_WILDCARD && !is_system_name(c, name) && !is_shadow_in_snapshot(c, name)))
		return true;
	rights_refuse_table(c->error, c->role, right, name);
	return false;
}

/* ---- tables */

/* The node answers the PRAGMAs from PRAGMA_SETTLED on itself, and refuses the switches that need an admin. */
static bool is_harmless(const struct pragma *pragma)
{
	return pragma != NULL && (pragma->describes_schema || pragma->rule >= PRAGMA_SETTLED);
}

static bool is_public_module(struct rights_check *c, const char *name)
{
	if (has_prefix(name, PRAGMA_PREFIX) ? !is_harmless(pragma_find(name + strlen(PRAGMA_PREFIX)))
					    : !sql_name_is_json_table(name))
		return false;
	return type_of(c, name) == TYPE_MISSING;
}

/* Whether the name is a table that the role may read, or a view that has only such tables. */
static bool can_read_sources(struct rights_check *c, const char *name, unsigned *count)
{
	const char *view = schema_names_find_view(schema_of(c), name);
	struct table_walk *w;
	bool can = true;

	if (view == NULL)
		return has_right(c, RIGHT_SELECT, name) ||
		       (type_of(c, name) == TYPE_MISSING && !is_system_name(c, name)) || is_public_module(c, name);
	if ((w = calloc(1, sizeof(*w))) == NULL)
		return false;
	w->lexer = (struct sql_lexer){view, view + strlen(view)};
	for (const char *source; can && table_walk_next_name(w, USE_READ, &source);)
		can = ++*count <= VIEW_SOURCES_MAX && can_read_sources(c, source, count);
	can &= table_walk_end(w);
	free(w);
	return can;
}

static bool hides_rows(void *arg, const char *view)
{
	struct rights_check *c = arg;

	return c->role == NULL || !can_read_sources(c, view, &(unsigned){0});
}

/* A view's past has the rows that it hides now. */
static bool allows_past(struct rights_check *c, const char *name)
{
	if (!c->reads_past || schema_names_find_view(schema_of(c), name) == NULL || !hides_rows(c, name))
		return true;
	return refuse(c, "\"as_of\" on the view \"", name,
		      "\", because it lacks the right select on that view's tables");
}

/* Any other argument than a string could name any index. */
static bool allows_vector_search(struct rights_check *c, const struct need *need)
{
	struct sql_lexer l = {need->name.end, need->end};
	const struct sql_token argument = sql_take_mark(&l, '(') ? sql_token_take(&l) : (struct sql_token){0};
	const char *index, *table;

	if (argument.kind != SQL_TOKEN_QUOTED || *argument.start != '\'' || !sql_take_mark(&l, ','))
		return refuse(c, "vector_top_k()", "", ", unless its first argument is a string literal");
	c->has_vector_search = true;
	index = unquote(c, &argument);
	table = schema_names_find_index(schema_of(c), index);
	if (has_prefix(index, "main.")) { /* The search takes whichever of the two names it finds first. */
		const char *other = schema_names_find_index(schema_of(c), index + strlen("main."));

		if (table == NULL)
			table = other;
		else if (other != NULL && !require_right(c, RIGHT_SELECT, other))
			return false;
	}
	return table != NULL ? require_right(c, RIGHT_SELECT, table)
			     : refuse(c, "vector_top_k() on \"", index, "\", which is no index");
}

/* FOR UPDATE locks no rows of a table-valued function. */
static bool allows_table(struct rights_check *c, const struct need *need, const char *name)
{
	const bool may_read = need->right == RIGHT_SELECT || need->right == RIGHT_UPDATE;

	if (sql_token_is_quoted_ref(&need->name) && type_of(c, name) == TYPE_MISSING)
		return refuse(c, REMOTE_TABLES, "", "");
	if (may_read && sql_name_is_any(name, "vector_top_k") && is_module(c, name))
		return allows_vector_search(c, need);
	if (need->right == RIGHT_SELECT && sql_name_is_any(name, SCHEMA_TABLES))
		return true;
	return (may_read && is_public_module(c, name)) || (require_right(c, need->right, name) && allows_past(c, name));
}

/* SQLite might find the table where the walk has seen the CTE, so the two must not have one name. */
static bool allows_cte(struct rights_check *c, const char *name)
{
	if (has_right(c, RIGHT_SELECT, name) || (type_of(c, name) == TYPE_MISSING && !is_system_name(c, name)) ||
	    is_public_module(c, name))
		return allows_past(c, name);
	rights_refuse_table(c->error, c->role, RIGHT_SELECT, name);
	snprintf(strchr(c->error->message, '\0'), sizeof(c->error->message) - strlen(c->error->message),
		 "; give the common table expression another name");
	return false;
}

/* ---- functions and PRAGMAs */

/* An extension may also define functions after it was loaded. One that replaces a built-in function counts as that. */
static bool is_of_extension(const struct extensions *extensions, const char *name)
{
	if (extensions_define(extensions, name))
		return !sql_function_allowed(name) || django_function_find(name) != NULL;
	return extensions != NULL && !sql_function_allowed(name) && !sqlite3_keyword_check(name, (int)strlen(name));
}

/* rtreecheck() and the functions of extensions and of the node read tables by name; optimize() writes its table. */
static bool allows_function(struct rights_check *c, const char *name)
{
	if (is_of_extension(c->conn->options.extensions, name) || has_prefix(name, OWN_PREFIX) ||
	    sql_name_is_any(name, "rtreecheck optimize"))
		return refuse(c, "the function ", name, "()");
	return true;
}

static bool allows_pragma(struct rights_check *c, const struct need *need)
{
	struct sql_lexer l = {need->name.end, need->end}, before_name = l;
	const struct pragma *pragma = pragma_take(&l);
	struct sql_token schema, name;

	if (is_harmless(pragma) && (pragma->rule != PRAGMA_GET_SET || sql_skip_space(l.p, l.end) == l.end))
		return true;
	name = sql_take_qualified(&before_name, &schema);
	return refuse(c, is_harmless(pragma) ? "setting PRAGMA " : "PRAGMA ", unquote(c, &name), "");
}

/* ---- statements */

static bool allows(void *arg, const struct need *need)
{
	struct rights_check *c = arg;
	const char *name = unquote(c, &need->name);

	switch (need->kind) {
	case NEED_TABLE:
		return allows_table(c, need, name);
	case NEED_CTE:
		return allows_cte(c, name);
	case NEED_COMMAND:
		return has_right(c, RIGHT_DELETE, name) || type_of(c, name) == TYPE_ORDINARY ||
		       require_right(c, RIGHT_DELETE, name);
	case NEED_FUNCTION:
		return allows_function(c, name);
	case NEED_PRAGMA:
		return allows_pragma(c, need);
	case NEED_STATEMENT:
		return refuse(c, "a statement that begins with ", name, "");
	case NEED_REMOTE:
		return refuse(c, REMOTE_TABLES, "", "");
	case NEED_UNKNOWN:
		break;
	}
	return refuse(c, "a statement whose rights cannot be checked, near \"", name, "\"");
}

enum query_code rights_check_by_walk(struct rights_check *c, const char *sql, size_t len, struct query_error *error)
{
	const struct need_handler handler = {allows, c};
	struct sql_lexer text = {sql_skip_blank(sql, sql + len), sql + len};
	struct query_error refusal = {0};
	bool is_allowed = true;

	c->error = &refusal;
	c->has_vector_search = false;
	while (is_allowed && text.p < text.end) {
		c->offset = (size_t)(text.p - sql);
		is_allowed = needs_take_statement(&text, &handler);
		c->statement += is_allowed;
	}
	c->error = NULL;
	if (is_allowed && c->failure.code == QUERY_OK)
		return QUERY_OK;
	*error = c->failure.code != QUERY_OK ? c->failure : refusal;
	error->statement = c->statement;
	return error->code;
}

/* ---- SQLite's check */

/* Only the walk knows which index vector_top_k() searches. */
static bool allows_use(void *arg, enum table_right right, const char *name)
{
	struct rights_check *c = arg;

	if (has_right(c, right, name))
		return true;
	return right == RIGHT_SELECT && (sql_name_is_any(name, SCHEMA_TABLES) || is_public_module(c, name) ||
					 (c->has_vector_search && sql_name_is_any(name, "vector_top_k")));
}

static bool always_allows_read(void *arg, const char *name)
{
	struct rights_check *c = arg;
	const bool had_used_schema = c->has_used_schema;
	bool is_allowed;

	c->has_used_schema = false;
	is_allowed = has_right(c, RIGHT_SELECT, name) && !c->has_used_schema;
	c->has_used_schema |= had_used_schema;
	return is_allowed;
}

static uint64_t hash_rights(const struct table_role *role)
{
	uint64_t hashes[RIGHT_COUNT];

	for (enum table_right right = 0; right < RIGHT_COUNT; right++)
		hashes[right] = table_role_hash(role, right);
	return XXH3_64bits(hashes, sizeof(hashes));
}

/* A node that cannot read its schema may still forward the statement. Otherwise the executor reports that error. */
static bool can_read_schema(struct rights_check *c)
{
	struct query_error error;

	if (!c->is_schema_fresh)
		c->is_schema_fresh = schema_names_refresh(&c->cache->names, c->conn, &error) == QUERY_OK;
	return c->cache->names.is_loaded;
}

static enum query_code leave_undecided(struct rights_check *c, unsigned statements)
{
	if (statements > 0)
		atomic_fetch_add_explicit(&c->cache->undecided, statements, memory_order_relaxed);
	return QUERY_OK;
}

/* The names that a text uses as tables do not depend on the schema, but the rights on a name may. */
static enum query_code check_new_text(struct rights_check *c, struct verdict_key key, struct query_error *error)
{
	struct copy_check k = {.conn = c->conn,
			       .copies = &c->cache->copies,
			       .rights = key.rights,
			       .schema_version = c->cache->names.version,
			       .allows = allows_use,
			       .always_allows_read = always_allows_read,
			       .arg = c,
			       .budget = &c->budget};

	c->has_used_schema = false;
	if (!copy_check_run(&k, key.sql, key.len)) {
		error->statement = 0;
		return query_error_set_memory(error);
	}
	if (k.is_refused) {
		rights_refuse_table(error, c->role, k.refusal.right, k.refusal.table);
		error->statement = k.refusal.statement;
		c->offset = k.refusal.offset;
		return error->code;
	}
	if (k.is_too_large) {
		query_error_set(error, QUERY_TOO_LARGE,
				"the request has too much new SQL to check the rights of the role \"%s\"; send "
				"smaller requests, or repeat one text with parameters",
				table_role_name(c->role));
		error->statement = k.refusal.statement;
		return error->code;
	}
	if (k.undecided == 0)
		verdicts_put(&c->cache->verdicts, key, (struct verdict){c->has_used_schema ? k.schema_version : 0, 0});
	else
		verdicts_put(&c->cache->verdicts, key, (struct verdict){k.schema_version, k.undecided});
	return leave_undecided(c, k.undecided);
}

enum query_code rights_check_by_sqlite(struct rights_check *c, const char *sql, size_t len, struct query_error *error)
{
	const struct verdict_key key = {hash_rights(c->role), sql, len};
	const struct verdict *known = verdicts_find(&c->cache->verdicts, key);

	if (known != NULL && known->schema_version == 0)
		return QUERY_OK;
	if (memchr(sql, ';', len) == NULL && sql_is_control(sql_kind_of(sql, sql + len)))
		return QUERY_OK; /* Many drivers give each savepoint a new name. */
	if (!can_read_schema(c))
		return leave_undecided(c, 1);
	if (known != NULL && known->schema_version == c->cache->names.version)
		return leave_undecided(c, known->undecided);
	return check_new_text(c, key, error);
}

/* ---- views */

/* The LSN saves a short read the look at the schema. */
static const struct schema_names *get_names(void *arg)
{
	struct rights_check *c = arg;
	struct rights_cache *cache = c->cache;

	c->is_schema_fresh |= c->visible_lsn != 0 && c->visible_lsn == cache->names_lsn && cache->names.is_loaded;
	if (!can_read_schema(c))
		return NULL;
	cache->names_lsn = c->visible_lsn;
	return &cache->names;
}

static const struct view_columns *get_columns(void *arg, const char *view)
{
	struct rights_check *c = arg;

	return schema_names_get_columns(&c->cache->names, c->conn, view);
}

enum query_code rights_add_barriers(struct rights_check *c, const char *sql, size_t len, struct buf *out,
				    struct query_error *error)
{
	const struct barrier_schema schema = {get_names, get_columns, hides_rows, c};
	const enum barrier_outcome outcome = view_barrier_add(out, (struct sql_lexer){sql, sql + len}, &schema);

	if (outcome == BARRIER_STOPS_WRITE)
		return query_error_deny(error,
					"a condition that can fail may not choose the rows of a view that is written, "
					"because its error could reveal a hidden row; select their keys first");
	if (outcome == BARRIER_STOPS_SEARCH)
		return query_error_deny(error,
					"a search in a view must be the only condition of a SELECT from that view "
					"alone, and a view with a virtual table's hidden column allows no other "
					"condition that can fail, because an error could reveal a hidden row; select "
					"the keys first, or use a view without that column");
	return out->failed ? query_error_set_memory(error) : QUERY_OK;
}

/* No barrier can be added to the SQL in a comment. */
static enum query_code check_uncommented(struct rights_check *c, const struct buf *text, struct query_error *error)
{
	struct buf changed = {0};
	enum query_code code = rights_check_sql(c, (const char *)text->data, text->len, error);

	if (code == QUERY_OK)
		code = rights_add_barriers(c, (const char *)text->data, text->len, &changed, error);
	if (code == QUERY_OK && changed.len > 0)
		code = query_error_deny(error,
					"a statement with an advisory lock may not give a view a condition that can "
					"fail, because its error could reveal a hidden row; select the keys first");
	buf_fini(&changed);
	return code;
}

/* ---- both checks */

enum query_code rights_check_sql(struct rights_check *c, const char *sql, size_t len, struct query_error *error)
{
	const int first = c->statement;

	if (rights_check_by_walk(c, sql, len, error) != QUERY_OK)
		return error->code;
	if (c->statement == first || rights_check_by_sqlite(c, sql, len, error) == QUERY_OK)
		return QUERY_OK;
	error->statement += first;
	c->statement = error->statement;
	return error->code;
}

enum query_code rights_check_advisory_sql(struct rights_check *c, const char *sql, size_t len,
					  struct query_error *error)
{
	const bool is_dml = sql_main_kind_of(sql, sql + len) == SQL_DML;
	enum query_code code = rights_check_sql(c, sql, len, error);
	struct buf text = {0};

	buf_put(&text, sql, len);
	if (code == QUERY_OK && text.len > 0) {
		sql_uncomment_locks((char *)text.data, (char *)text.data + len);
		code = check_uncommented(c, &text, error);
		if (code == QUERY_OK && sql_spell_advisory_locks(&text, is_dml))
			code = rights_check_sql(c, (char *)text.data, text.len, error);
	}
	if (code == QUERY_OK && text.failed)
		code = query_error_set_memory(error);
	buf_fini(&text);
	return code;
}

void rights_check_fini(struct rights_check *c)
{
	buf_fini(&c->name);
}

void rights_cache_fini(struct rights_cache *cache)
{
	schema_copies_clear(&cache->copies);
	verdicts_clear(&cache->verdicts);
	schema_names_fini(&cache->names);
	schema_names_fini(&cache->snapshot_names);
}
