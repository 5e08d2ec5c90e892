/* child_tables.c - see child_tables.h. */
#include "engine/query/ddl/child_tables.h"

#include <stdlib.h>

#include "engine/query/conn.h"

/* The columns of the foreign keys to the table %Q. The search in the text saves a PRAGMA for most tables. */
#define FOREIGN_KEYS_IN(schema)                                                                                        \
	"(SELECT s.name AS child, parent, k.* FROM (SELECT %Q AS parent) CROSS JOIN " schema ".sqlite_schema s "       \
	"CROSS JOIN pragma_foreign_key_list(s.name, '" schema "') k WHERE s.type = 'table' AND s.rootpage > 0 "        \
	"AND (instr(lower(s.sql), lower(parent)) OR parent GLOB '*[\"''`]*') AND k.\"table\" = parent COLLATE NOCASE)"
#define FOREIGN_KEYS FOREIGN_KEYS_IN("main")

bool children_exist(struct query_conn *c, const char *parent, const char *which, struct query_error *error)
{
	return schema_has(c, error, "SELECT child FROM " FOREIGN_KEYS " GROUP BY child, id HAVING min(%s)", parent,
			  which);
}

char *children_find_filled(struct query_conn *c, const char *schema, const char *parent, const char *which,
			   struct query_error *error)
{
	char *cases = schema_ask(c, error,
				 "SELECT group_concat(test, ' ') FROM (SELECT format("
				 "'WHEN EXISTS (SELECT 1 FROM %s.\"%%w\" WHERE %%s) THEN %%Q', child, "
				 "group_concat(format('\"%%w\" NOT NULL', \"from\"), ' AND '), child) AS test "
				 "FROM " FOREIGN_KEYS_IN("%s") " GROUP BY child, id HAVING min(%s))",
				 schema, parent, schema, schema, which);
	char *child = cases != NULL ? schema_ask(c, error, "SELECT CASE %s END", cases) : NULL;

	sqlite3_free(cases);
	return child;
}

static bool has_mismatch(struct query_conn *c, const char *child, struct query_error *error)
{
	sqlite3_free(schema_ask(c, error, "EXPLAIN PRAGMA main.foreign_key_check(%Q)", child));
	if (error->code != QUERY_SQL_ERROR)
		return false;
	error->code = QUERY_OK;
	return true;
}

char *children_list_mismatched(struct query_conn *c, const char *parent, struct query_error *error)
{
	static const char next[] = "SELECT min(child) FROM " FOREIGN_KEYS " WHERE ifnull(child > %Q, 1)";
	char *list = schema_ask(c, error, "SELECT ''");
	char *child = schema_ask(c, error, next, parent, (char *)NULL);

	while (child != NULL) {
		char *previous = child;

		if (has_mismatch(c, child, error) &&
		    (list = sqlite3_mprintf("%z%s%Q", list, list[0] != '\0' ? "," : "", child)) == NULL)
			query_error_set_memory(error);
		child = schema_ask(c, error, next, parent, previous);
		sqlite3_free(previous);
	}
	return list;
}

int64_t children_count_orphans(struct query_conn *c, const char *parent, const char *skipped, char **child,
			       struct query_error *error)
{
	char *name,
	    *row = schema_ask(c, error,
			      "SELECT count(*) || ' ' || child FROM (SELECT DISTINCT child FROM " FOREIGN_KEYS
			      " WHERE child COLLATE NOCASE NOT IN (%s)) "
			      "CROSS JOIN pragma_foreign_key_check(child, 'main') WHERE parent = %Q COLLATE NOCASE",
			      parent, skipped, parent);
	int64_t count;

	if (row == NULL)
		return 0;
	count = strtoll(row, &name, 10);
	if (child != NULL && (*child = sqlite3_mprintf("%s", name + 1)) == NULL)
		conn_error(c, SQLITE_NOMEM, error);
	sqlite3_free(row);
	return count;
}

int64_t database_count_orphans(struct query_conn *c, const char *skipped, struct query_error *error)
{
	static const char next[] = "SELECT min(name) FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0 "
				   "AND instr(upper(sql), 'REFERENCES') AND ifnull(name > %Q, 1)";
	static const char orphans[] =
	    "SELECT count(*) FROM pragma_foreign_key_check(%Q, 'main') WHERE parent COLLATE NOCASE NOT IN (%s)";
	char *child = schema_ask(c, error, next, (char *)NULL);
	int64_t count = 0;

	while (child != NULL) {
		char *previous = child;
		char *text = has_mismatch(c, child, error) ? NULL : schema_ask(c, error, orphans, child, skipped);

		count += text != NULL ? strtoll(text, NULL, 10) : 0;
		child = schema_ask(c, error, next, previous);
		sqlite3_free(previous);
		sqlite3_free(text);
	}
	return count;
}

/* In legacy mode, a RENAME changes foreign keys but neither checks nor changes views and triggers. */
void children_redirect(struct query_conn *c, const char *from, const char *to, struct query_error *error)
{
	char *spelled = schema_ask(c, error, "SELECT name FROM pragma_table_list(%Q) WHERE schema = 'main'", to);

	sqlite3_db_config(c->db, SQLITE_DBCONFIG_LEGACY_ALTER_TABLE, 1, (int *)NULL);
	schema_run(c, error, "ALTER TABLE main.\"%w\" RENAME TO \"%w\"", to, from);
	schema_run(c, error, "ALTER TABLE main.\"%w\" RENAME TO \"%w\"", from, spelled);
	sqlite3_db_config(c->db, SQLITE_DBCONFIG_LEGACY_ALTER_TABLE, (int)c->scope.switched[SWITCH_LEGACY_ALTER_TABLE],
			  (int *)NULL);
	sqlite3_free(spelled);
}
