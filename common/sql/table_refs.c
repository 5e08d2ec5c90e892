/* table_refs.c - see table_refs.h. */
#include "common/sql/table_refs.h"

#include "common/sql/json_tables.h"
#include "common/sql/statement_kind.h"

static void declare(struct local_names *names, const struct sql_token *name, struct sql_lexer scope)
{
	if (sql_token_is_quoted_ref(name) && names->declared_count++ < LOCAL_NAMES_DECLARED_MAX)
		names->declared[names->declared_count - 1] = (struct declared_name){*name, scope};
}

/* A CTE can be used before its definition, so its scope is taken to begin with the statement. */
static void declare_cte(struct local_names *names, const struct table_walk *w, const char *statement)
{
	struct sql_lexer rest = w->lexer;

	declare(names, &w->token, (struct sql_lexer){statement, sql_take_until(&rest, 0).end});
}

void local_names_declare(struct local_names *names, const char *sql, const char *end)
{
	struct table_walk w = {.lexer = {sql, end}};
	const char *statement = sql;

	while (names->declared_count <= LOCAL_NAMES_DECLARED_MAX && table_walk_step(&w)) {
		if (sql_token_is_mark(&w.token, ';')) {
			statement = w.token.end;
		} else if (sql_token_is_any(&w.token, "CREATE ALTER")) {
			const struct sql_outline head = sql_outline_head(w.token.start, end);

			declare(names, head.verb == VERB_RENAME_TABLE ? &head.new_name : &head.name,
				(struct sql_lexer){0});
		} else if (w.clause == CLAUSE_WITH && w.use == USE_NONE && sql_token_is_quoted_ref(&w.token)) {
			declare_cte(names, &w, statement);
		}
	}
	table_walk_end(&w);
}

static bool is_declared(const struct local_names *names, const struct sql_token *name)
{
	if (names->declared_count > LOCAL_NAMES_DECLARED_MAX)
		return true;
	for (const struct declared_name *d = names->declared; d < names->declared + names->declared_count; d++)
		if (sql_token_same_name(&d->name, name) &&
		    (clause_is_empty(d->scope) || (d->scope.p <= name->start && name->start < d->scope.end)))
			return true;
	return false;
}

static bool is_at_quoted_ref(const struct table_walk *w)
{
	struct sql_lexer ahead = w->lexer;

	return (w->use & (USE_READ | USE_WRITE)) != 0 && sql_token_is_quoted_ref(&w->token) &&
	       !sql_take_mark(&ahead, '.');
}

bool local_names_lack(struct local_names *names, const struct table_walk *w)
{
	if (!is_at_quoted_ref(w) || is_declared(names, &w->token))
		return false;
	if (names->last_name.kind == SQL_TOKEN_END || !sql_token_same_name(&names->last_name, &w->token)) {
		names->last_name = w->token;
		names->last_exists = names->exists(names->arg, &w->token);
	}
	return !names->last_exists;
}

bool table_walk_is_at_pure_function(const struct table_walk *w)
{
	struct sql_lexer ahead = w->lexer;

	return w->use != USE_WRITE && sql_take_mark(&ahead, '(') && sql_is_portable_json_table(&w->token);
}

struct table_refs sql_find_refs(struct local_names *names, const char *sql, const char *end)
{
	struct table_walk w = {.lexer = {sql_skip_blank(sql, end), end}};
	const bool is_ddl = sql_may_change_schema(sql_kind_of(w.lexer.p, end));
	const bool allows_quoted = !is_ddl || sql_outline_head(w.lexer.p, end).selects;
	struct table_refs refs = {.has_local = is_ddl, .writes_local = is_ddl};

	local_names_declare(names, sql, end);
	while (table_walk_step(&w)) {
		refs.optimizes |= sql_token_is_mark(&w.token, '(') && sql_token_is_named(&w.before, "optimize");
		if (w.token.kind == SQL_TOKEN_REF || (allows_quoted && local_names_lack(names, &w))) {
			refs.has_remote = true;
			refs.writes_remote |= w.use == USE_WRITE;
		} else if (w.use != USE_NONE && table_walk_cte(&w) == NULL && !table_walk_is_at_pure_function(&w)) {
			refs.has_local = true;
			refs.writes_local |= w.use == USE_WRITE;
		}
	}
	table_walk_end(&w);
	return refs;
}

static bool find_quoted_ref(const char *sql, const char *end)
{
	struct table_walk w = {.lexer = {sql, end}};
	bool found = false;

	while (!found && table_walk_step(&w))
		found = is_at_quoted_ref(&w);
	table_walk_end(&w);
	return found;
}

/* Most texts with an @ have only e-mail addresses or parameters, so this first looks for a port. */
bool sql_has_quoted_ref(const char *sql, const char *end)
{
	for (const char *at = sql; (at = memchr(at, '@', (size_t)(end - at))) != NULL; at++) {
		const char *port = at;

		while (port > sql && port[-1] >= '0' && port[-1] <= '9')
			port--;
		if (port < at && port > sql && port[-1] == ':')
			return find_quoted_ref(sql, end);
	}
	return false;
}
