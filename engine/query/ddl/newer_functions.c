/* newer_functions.c - see newer_functions.h. */
#include "engine/query/ddl/newer_functions.h"

#include "common/sql/outline.h"
#include "engine/query/conn.h"
#include "engine/query/functions/django/calls.h"
#include "engine/query/partition_rules/group_priv.h"

/* CREATE TABLE … AS stores only the results. */
static bool stores_expressions(const char *sql, size_t len)
{
	const struct sql_outline head = sql_outline_head(sql, sql + len);

	if (head.schema != NULL && strcmp(head.schema, "temp") == 0)
		return false;
	return head.verb == VERB_ALTER_OTHER || head.verb == VERB_CREATE_TRIGGER || head.verb == VERB_CREATE_OTHER ||
	       (head.verb == VERB_CREATE_TABLE && !head.selects);
}

const char *newer_functions_find(const struct query_conn *c, const char *sql, size_t len)
{
	struct call_walk calls = call_walk_of((struct sql_lexer){sql_skip_blank(sql, sql + len), sql + len});
	const struct django_function *f;

	if (!stores_expressions(sql, len))
		return NULL;
	while ((f = django_calls_next(&calls)) != NULL)
		if (!extensions_define(c->options.extensions, f->name))
			return f->name;
	return NULL;
}

enum query_code newer_functions_check(const struct query_conn *c, const char *sql, size_t len,
				      struct query_error *error)
{
	const struct group_hooks *hooks = &c->group->hooks;
	const char *name;

	if (hooks->check_functions == NULL || c->commits_prepared)
		return QUERY_OK;
	name = newer_functions_find(c, sql, len);
	return name != NULL ? hooks->check_functions(hooks->arg, name, error) : QUERY_OK;
}
