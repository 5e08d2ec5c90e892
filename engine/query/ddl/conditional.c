/* conditional.c - see conditional.h. */
#include "engine/query/ddl/conditional.h"

#include <string.h>

#include "common/sql/outline.h"
#include "engine/query/ddl/schema_edit.h"

/* SQLite looks for a table and for a view among both. l is at the statement's verb. */
static const char *searched_types(struct sql_lexer l)
{
	sql_token_take(&l);
	sql_take(&l, "UNIQUE");
	if (sql_take(&l, "INDEX"))
		return "'index'";
	return sql_take(&l, "TRIGGER") ? "'trigger'" : "'table', 'view'";
}

bool conditional_ddl_is_no_op(struct query_conn *c, const char *sql, struct query_error *error)
{
	static const char find[] = "SELECT 1 FROM main.sqlite_schema WHERE name = %Q COLLATE NOCASE AND type IN (%s)";
	const struct sql_outline head = sql_outline_head(sql, sql + strlen(sql));
	const bool is_temporary = head.schema != NULL && strcmp(head.schema, "temp") == 0;
	char *name = sql_token_name(&head.name);
	bool exists;

	if (name == NULL) {
		query_error_set_memory(error);
		return false;
	}
	error->code = QUERY_OK;
	exists = !is_temporary && schema_has(c, error, find, name, searched_types(head.head));
	sqlite3_free(name);
	return error->code == QUERY_OK && exists == head.if_not_exists;
}
