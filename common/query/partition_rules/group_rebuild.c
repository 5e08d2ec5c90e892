/*
 * group_rebuild.c - recognises the copy that a migration makes of a partitioned or reference table, and remembers the
 * names that such tables have had (see group.h and group_priv.h). partition/write/rewrite_rebuild.c fills the copy.
 */
#include "common/query/partition_rules/group_priv.h"

#include "common/query/ddl/schema_edit.h"

bool group_is_copy(struct query_conn *c, const char *copy, const char *table, bool is_migration,
		   struct query_error *error)
{
	const bool has_former_name = sql_table_exists(c->db, "main", FORMER_TABLES) &&
				     schema_has(c, error, "SELECT 1 FROM " FORMER_TABLES " WHERE name = %Q", copy);

	return schema_has(
	    c, error,
	    "SELECT 1 FROM (SELECT lower(%Q) AS copy, lower(%Q) AS old) WHERE copy <> old AND (%d OR "
	    "(%d OR copy GLOB '_*' OR instr(copy, old) AND instr(copy, 'new')) AND "
	    "(copy GLOB '*[^0-9][0-9]' AND substr(copy, 1, length(copy) - 1) IN (old, old || '_', old || '_v') OR "
	    "EXISTS (SELECT 1 FROM (VALUES ('new'), ('next'), ('tmp'), ('temp'), ('temporary'), ('rebuil[dt]')) "
	    "  WHERE '_' || copy || '_' GLOB '*[^a-z]' || column1 || '[^a-z]*' AND NOT instr(old, column1) "
	    "  OR replace(copy, '_', '') IN (replace(old || column1, '_', ''), replace(column1 || old, '_', ''))))) "
	    "AND (SELECT 2 * sum(name COLLATE NOCASE IN (SELECT name FROM pragma_table_info(%Q))) >= count(*) "
	    "  AND (max(pk) = 0 OR (SELECT max(pk) FROM pragma_table_info(copy))) FROM pragma_table_info(old))",
	    copy, table, has_former_name, is_migration, copy);
}

void group_adopt_copies(struct query_conn *c, struct query_error *error)
{
	struct sql_cursor q = conn_open_cursor(
	    c, "SELECT DISTINCT s.name, t.name, t.key FROM main.sqlite_schema s CROSS JOIN "
	       "pragma_foreign_key_list(s.name, 'main') f JOIN _grizzly_tables p ON p.name = f.\"table\" "
	       "JOIN _grizzly_tables t ON t.key = f.\"from\" COLLATE NOCASE WHERE s.type = 'table' AND p.key NOT NULL "
	       "AND s.name COLLATE NOCASE NOT IN (SELECT name FROM _grizzly_tables) ORDER BY 1, 2");

	while (error->code == QUERY_OK && sql_next(&q)) {
		if (group_is_copy(c, sql_text(&q, 0), sql_text(&q, 1), true, error) &&
		    !schema_has(c, error, "SELECT 1 FROM main.\"%w\"", sql_text(&q, 0)))
			group_store_table(c, sql_text(&q, 0), sql_text(&q, 2), error);
		c->authorizer.phase = AUTHORIZER_TRUSTED;
	}
	conn_close_cursor(c, &q, error);
}

void group_track_names(struct query_conn *c, const struct sql_outline *head, const char *table,
		       struct query_error *error)
{
	static const char mark[] = "UPDATE " FORMER_TABLES " SET is_refilled = %d WHERE name = %Q";
	const struct counter_values counters = counters_get(&c->counters);
	const bool leaves = head->verb >= VERB_RENAME_TABLE;

	if ((!leaves && !head->selects) || !sql_table_exists(c->db, "main", FORMER_TABLES) ||
	    (!leaves && c->group->is_known && catalog_find_table(c->group->catalog, table) != NULL))
		return;
	if (leaves)
		schema_has(c, error,
			   "REPLACE INTO " FORMER_TABLES " SELECT name, 0 FROM _grizzly_tables WHERE name = %Q", table);
	schema_has(c, error, mark, !leaves, table);
	if (head->verb == VERB_RENAME_TABLE) {
		char *name = sql_token_name(&head->new_name);

		if (name == NULL)
			query_error_set_memory(error);
		schema_has(c, error, mark, true, name);
		sqlite3_free(name);
	}
	counters_set(&c->counters, &counters);
}
