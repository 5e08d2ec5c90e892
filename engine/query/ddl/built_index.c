/* built_index.c - see built_index.h. On the writer's thread. */
#include "engine/query/ddl/built_index.h"

#include <string.h>

#include "common/sql/lexer.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/feed/capture.h"

void query_use_built_index(struct query_conn *c, const struct built_index *index)
{
	c->built = index;
}

enum query_code built_index_finish(struct query_conn *c, struct query_error *error)
{
	static const char find[] = "SELECT count(*) FROM sqlite_schema WHERE name = ?1 COLLATE NOCASE "
				   "AND type <> 'trigger'";
	static const char update[] = "UPDATE sqlite_schema SET name = %Q, sql = %Q WHERE type = 'index' AND name = %Q";
	const struct built_index *index = c->built;
	int64_t found;

	if (index == NULL)
		return QUERY_OK;
	/* The name may have been taken meanwhile. */
	if (conn_ask(c, index->original, NULL, NULL, error) != QUERY_OK ||
	    conn_ask(c, find, index->name, &found, error) != QUERY_OK)
		return error->code;
	if (found != 0) /* it says IF NOT EXISTS */
		return QUERY_OK;
	/* ANALYZE's figures are of an index by this name: the next one may be another. */
	if (schema_edit(c, error, update, index->name, index->sql, index->from) != QUERY_OK ||
	    conn_ask(c, find, "sqlite_stat1", &found, error) != QUERY_OK ||
	    (found != 0 && schema_edit(c, error, "DELETE FROM sqlite_stat1 WHERE idx = %Q", index->from) != QUERY_OK) ||
	    schema_renew(c, error) != QUERY_OK || c->capture == NULL)
		return error->code;
	return capture_edited_schema(c, strcmp(index->from, BUILT_INDEX_UNFINISHED) == 0 ? index->sql : index->original,
				     error);
}

enum query_code built_index_give_way(struct query_conn *c, const char *sql, struct query_error *error)
{
	static const char find[] = "SELECT 1 FROM main.sqlite_schema WHERE name = %Q AND tbl_name = %Q COLLATE NOCASE";
	struct sql_lexer l = {sql_skip_blank(sql, sql + strlen(sql)), sql + strlen(sql)};
	struct sql_token schema, name;
	bool is_temporary, renames;
	char *table;

	if (!sql_take(&l, "ALTER TABLE"))
		return QUERY_OK;
	name = sql_take_qualified(&l, &schema);
	renames = sql_take(&l, "RENAME");
	if (!renames && !sql_take(&l, "DROP") && !sql_take(&l, "ALTER"))
		return QUERY_OK;
	if ((table = sql_token_name(&name)) == NULL)
		return query_error_set_memory(error);
	error->code = QUERY_OK;
	is_temporary = !sql_token_is_named(&schema, "main") && sql_table_exists(c->db, "temp", table);
	if (!is_temporary && schema_has(c, error, find, BUILT_INDEX_UNFINISHED, table)) {
		if (renames)
			schema_edit(c, error, "UPDATE sqlite_schema SET sql = sql || ' ' WHERE name = %Q",
				    BUILT_INDEX_UNFINISHED);
		else
			schema_run(c, error, "DROP INDEX main." BUILT_INDEX_UNFINISHED);
	}
	sqlite3_free(table);
	return error->code;
}
