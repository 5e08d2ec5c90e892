/* child_tables.c - see child_tables.h. */
#include "engine/query/ddl/child_tables.h"

#include <stdlib.h>
#include <string.h>

#include "common/sql/selected_columns.h"
#include "engine/query/conn.h"
#include "engine/query/feed/capture.h"

/* The columns of the foreign keys to the table %Q. The search in the text saves a PRAGMA for most tables. */
#define FOREIGN_KEYS                                                                                                   \
	"(SELECT s.name AS child, parent, k.* FROM (SELECT %Q AS parent) CROSS JOIN main.sqlite_schema s "             \
	"CROSS JOIN pragma_foreign_key_list(s.name, 'main') k WHERE s.type = 'table' AND s.rootpage > 0 "              \
	"AND (instr(lower(s.sql), lower(parent)) OR parent GLOB '*[\"''`]*') AND k.\"table\" = parent COLLATE NOCASE)"

#define CHILDREN   "SELECT child FROM " FOREIGN_KEYS " GROUP BY child, id HAVING min(%s)"
#define SAVED_KEYS "temp." RECEIPTS_PREFIX "keys_%d"

char *children_find(struct query_conn *c, const char *parent, const char *which, struct query_error *error)
{
	return schema_ask(c, error, CHILDREN, parent, which);
}

bool children_exist(struct query_conn *c, const char *parent, const char *which, struct query_error *error)
{
	return schema_has(c, error, CHILDREN, parent, which);
}

/* The quoted names of the primary key, of the rowid, and of other columns that children refer to. */
static char *list_keys(struct query_conn *c, const char *parent, struct query_error *error)
{
	return schema_ask(c, error,
			  "SELECT 'rowid,_rowid_,oid,' || group_concat(DISTINCT format('\"%%w\"', name)) "
			  "FROM " FOREIGN_KEYS " CROSS JOIN pragma_table_xinfo(parent, 'main') "
			  "WHERE pk OR name = \"to\" COLLATE NOCASE",
			  parent);
}

/* Looks at the SET of an UPDATE, and at those of upserts. */
static bool assigns_any(struct sql_lexer l, const char *columns)
{
	const struct sql_lexer wanted = {columns, columns + strlen(columns)};

	for (struct sql_token t; sql_token_next_outer(&l, &t);) {
		struct sql_lexer list, item;

		if (!sql_token_is_word(&t, "SET"))
			continue;
		list = sql_take_until(&l, STOP_AT_ANY_CLAUSE);
		while (sql_take_item(&list, &item))
			for (struct sql_lexer names = sql_take_assigned(&item); sql_token_next(&names, &t);)
				if (sql_token_is_name(&t) && sql_list_has_name(wanted, &t))
					return true;
	}
	return false;
}

/* A generated key may depend on any column. */
bool children_key_may_change(struct query_conn *c, const char *parent, struct sql_lexer statement,
			     struct query_error *error)
{
	static const char generated[] = "SELECT 1 FROM " FOREIGN_KEYS " CROSS JOIN pragma_table_xinfo(parent, 'main') "
					"WHERE hidden AND name = \"to\" COLLATE NOCASE";
	char *keys = list_keys(c, parent, error);
	const bool changes = keys != NULL && (assigns_any(statement, keys) || schema_has(c, error, generated, parent));

	sqlite3_free(keys);
	return changes;
}

/* Such a target can generate the same keys again. A join would run the inner PRAGMA once for each column. */
static bool has_similar_columns(struct query_conn *c, const char *target, const char *table, struct query_error *error)
{
	return schema_has(c, error,
			  "WITH old AS (SELECT name, pk FROM pragma_table_info(%Q, 'main')) "
			  "SELECT max(pk) FROM pragma_table_info(%Q) HAVING max(pk) "
			  "AND 2 * sum(name COLLATE NOCASE IN (SELECT name FROM old)) > "
			  "  min(count(*), (SELECT count(*) FROM old)) "
			  "AND max(name COLLATE NOCASE IN (SELECT name FROM old WHERE NOT pk))",
			  table, target);
}

static bool may_select_rows(struct query_conn *c, const char *table, struct sql_lexer statement,
			    struct query_error *error)
{
	char *columns = schema_ask(
	    c, error, "SELECT group_concat(format('\"%%w\"', name)) FROM pragma_table_xinfo(%Q, 'main')", table);
	const bool selects_column = columns == NULL || sql_may_select_column(statement, table, columns);

	sqlite3_free(columns);
	return selects_column && !sql_has_token(statement.p, statement.end, "GROUP");
}

enum copied children_classify_copy(struct query_conn *c, const char *parent, const char *target,
				   struct sql_lexer statement, struct query_error *error)
{
	char *keys = list_keys(c, parent, error);
	const bool has_children = keys != NULL;
	const bool selects_key = has_children && sql_may_select_column(statement, parent, keys);

	sqlite3_free(keys);
	if (selects_key || has_similar_columns(c, target, parent, error))
		return COPIED_KEYS; /* also without children, which a migration may add before its DROP */
	if (!has_children)
		return COPIED_ROWS;
	if (!may_select_rows(c, parent, statement, error))
		return COPIED_SUMMARY;
	return schema_has(c, error, "SELECT 1 FROM pragma_table_info(%Q) WHERE pk", target) ? COPIED_KEYS : COPIED_ROWS;
}

char *children_find_filled(struct query_conn *c, const char *parent, const char *which, struct query_error *error)
{
	char *cases = schema_ask(c, error,
				 "SELECT group_concat(test, ' ') FROM (SELECT format("
				 "'WHEN EXISTS (SELECT 1 FROM main.\"%%w\" WHERE %%s) THEN %%Q', child, "
				 "group_concat(format('\"%%w\" NOT NULL', \"from\"), ' AND '), child) AS test "
				 "FROM " FOREIGN_KEYS " GROUP BY child, id HAVING min(%s))",
				 parent, which);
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

/* ---- postponed actions */

/* The columns of the table %Q that a foreign key can refer to. */
#define WITH_KEYS                                                                                                      \
	"WITH t(parent) AS (SELECT %Q), "                                                                              \
	"uniques AS (SELECT l.seq, x.cid, x.name, coll FROM t, pragma_index_list(parent, 'main') l, "                  \
	"  pragma_index_xinfo(l.name, 'main') x WHERE \"unique\" AND NOT partial AND x.key), "                         \
	"keys AS (SELECT format('\"%%w\"', name) AS quoted, * FROM t, pragma_table_xinfo(parent, 'main') "             \
	"  WHERE pk OR cid IN (SELECT cid FROM uniques)) "

char *children_save_keys(struct query_conn *c, const char *parent, size_t number, struct query_error *error)
{
	char *columns = schema_ask(c, error, WITH_KEYS "SELECT ifnull(group_concat(quoted), 1) FROM keys", parent);

	schema_run(c, error, "CREATE TABLE " SAVED_KEYS " AS SELECT %s FROM main.\"%w\"", (int)number, columns, parent);
	sqlite3_free(columns);
	return schema_ask(
	    c, error,
	    WITH_KEYS
	    "SELECT ifnull(group_concat(part), 'none') FROM ("
	    "SELECT format('%%s %%Q COLLATE %%Q', quoted, iif(type IN ('', 'ANY'), 'BLOB', type), "
	    "  ifnull((SELECT coll FROM uniques u WHERE u.cid = keys.cid ORDER BY seq DESC), 'BINARY')) AS part "
	    "  FROM keys "
	    "UNION ALL SELECT 'PRIMARY KEY (' || group_concat(quoted) || ')' "
	    "  FROM (SELECT quoted FROM keys WHERE pk ORDER BY pk) "
	    "UNION ALL SELECT 'UNIQUE (' || group_concat(format('\"%%w\" COLLATE %%Q', name, coll)) || ')' "
	    "  FROM uniques GROUP BY seq HAVING min(cid) >= 0)",
	    parent);
}

void children_run_actions(struct query_conn *c, const char *parent, size_t number, const char *definition,
			  struct query_error *error)
{
	const struct counter_values counters = counters_get(&c->counters);
	int rc;

	c->rebuilds.stand_in = parent;
	scope_enforce(c, false); /* or the new rows would cancel deferred violations */
	schema_run(c, error, "CREATE TABLE main.\"%w\"(%s)", parent, definition);
	schema_run(c, error, "INSERT INTO main.\"%w\" SELECT * FROM " SAVED_KEYS, parent, (int)number);
	scope_enforce(c, true);
	/* The children's triggers are a client's SQL. */
	schema_run_checked(c, error, "DROP TABLE main.\"%w\"", parent);
	c->rebuilds.stand_in = NULL;
	if (error->code == QUERY_OK && c->capture != NULL && (rc = capture_after_step(c, SQLITE_DONE)) != SQLITE_DONE)
		conn_error(c, rc, error);
	counters_set(&c->counters, &counters);
}

void children_drop_keys(struct query_conn *c, size_t number, struct query_error *error)
{
	schema_run(c, error, "DROP TABLE " SAVED_KEYS, (int)number);
}
