/* local_tables.c - see local_tables.h. */
#include "engine/query/local_tables.h"

#define HAS_NAME " WHERE type IN ('table', 'view') AND name = ?1 COLLATE NOCASE"

enum query_code local_tables_look_up(struct query_conn *c, const char *name, bool *found, struct query_error *error)
{
	int64_t count = 0;
	enum query_code code = conn_ask(c, "SELECT 1 FROM sqlite_schema" HAS_NAME, name, &count, error);

	if (code == QUERY_OK && count == 0 && c->scope.temporary)
		code = conn_ask(c, "SELECT 1 FROM sqlite_temp_schema" HAS_NAME, name, &count, error);
	*found = count > 0;
	return code;
}

/* The client's budget does not pay for reading the schema. */
static bool exists(void *arg, const struct sql_token *token)
{
	struct query_conn *c = arg;
	const bool was_armed = c->guard.armed;
	char *name = sql_token_name(token);
	struct query_error error;
	bool found;

	c->guard.armed = false;
	if (name == NULL || local_tables_look_up(c, name, &found, &error) != QUERY_OK)
		found = true;
	c->guard.armed = was_armed;
	sqlite3_free(name);
	return found;
}

struct local_names local_names_of(struct query_conn *c)
{
	return (struct local_names){.exists = exists, .arg = c};
}

struct table_refs local_tables_find_refs(struct query_conn *c, const struct query_statement *s)
{
	struct local_names names = local_names_of(c);

	return sql_find_refs(&names, s->sql, s->sql + s->sql_len);
}
