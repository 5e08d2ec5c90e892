/*
 * group_rebuild.c - recognises the copy that a migration makes of a partitioned or reference table, and remembers the
 * names that such tables have had (see group.h and group_priv.h). partition/write/rewrite_rebuild.c fills the copy.
 *
 * A copy with a typical name is partitioned before it is filled, so that each partition can copy its own rows. Any
 * other stays ordinary, because it may be a scratch table. FORMER_COPIES remembers those when the table is dropped, so
 * that it gets its partitioning back if one of them takes its name, or fills a new table of that name.
 */
#include "engine/query/partition_rules/group_priv.h"

#include "engine/query/ddl/schema_edit.h"
#include "engine/query/partition_rules/copy_name.h"

static bool is_former_name(struct query_conn *c, const char *name, struct query_error *error)
{
	return sql_table_exists(c->db, "main", FORMER_TABLES) &&
	       schema_has(c, error, "SELECT 1 FROM " FORMER_TABLES " WHERE name = %Q", name);
}

static bool has_half_of_columns(struct query_conn *c, const char *copy, const char *table, struct query_error *error)
{
	return schema_has(c, error,
			  "SELECT count(*) FROM pragma_table_info(%Q) "
			  "HAVING 2 * sum(name COLLATE NOCASE IN (SELECT name FROM pragma_table_info(%Q))) >= count(*)",
			  table, copy);
}

static bool has_primary_key(struct query_conn *c, const char *table, struct query_error *error)
{
	return schema_has(c, error, "SELECT 1 FROM pragma_table_info(%Q) WHERE pk", table);
}

static bool resembles(struct query_conn *c, const char *copy, const char *table, struct query_error *error)
{
	return has_half_of_columns(c, copy, table, error) &&
	       (has_primary_key(c, copy, error) || !has_primary_key(c, table, error)) && error->code == QUERY_OK;
}

bool group_is_copy(struct query_conn *c, const char *copy, const char *table, bool is_migration,
		   struct query_error *error)
{
	return sqlite3_stricmp(copy, table) != 0 &&
	       (copy_name_is_typical(copy, table, is_migration) || is_former_name(c, copy, error)) &&
	       resembles(c, copy, table, error);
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
		if (error->code == QUERY_FORBIDDEN)
			group_note_refusal(c, sql_text(&q, 0), NULL);
		c->authorizer.phase = AUTHORIZER_TRUSTED;
	}
	conn_close_cursor(c, &q, error);
}

/* ---- tables that come back */

/* The newer tables that have half of a table's columns, with their column for its key. Sequelize's renameColumn() makes
 * a copy with the same columns in the same order, and another name for one. */
#define FIND_COPIES_SQL                                                                                                \
	"WITH found AS (SELECT t.name, s.name AS copy, t.key AS old_key, "                                             \
	"  (SELECT n.name FROM pragma_table_info(t.name) o, pragma_table_info(s.name) n WHERE o.name = t.key AND "     \
	"    (n.name = o.name COLLATE NOCASE OR n.cid = o.cid AND n.type = o.type COLLATE NOCASE AND "                 \
	"      n.name COLLATE NOCASE NOT IN (SELECT name FROM pragma_table_info(t.name))) "                            \
	"    ORDER BY n.name <> o.name COLLATE NOCASE) AS key "                                                        \
	"  FROM _grizzly_tables t JOIN main.sqlite_schema own ON own.type = 'table' AND t.name = own.name "            \
	"  JOIN main.sqlite_schema s ON s.type = 'table' AND s.rootpage > 0 AND s.rowid > own.rowid "                  \
	"  WHERE t.name = %Q AND s.name NOT GLOB '_grizzly_*' AND s.name NOT GLOB 'sqlite_*' AND "                     \
	"  (SELECT 2 * sum(name COLLATE NOCASE IN (SELECT name FROM pragma_table_info(s.name))) >= count(*) "          \
	"    FROM pragma_table_info(t.name))) "                                                                        \
	"SELECT name, copy, key FROM found WHERE old_key IS NULL OR key NOT NULL"

static bool has_former_copies(struct query_conn *c)
{
	return sql_table_exists(c->db, "main", FORMER_COPIES);
}

bool group_find_former(struct query_conn *c, const char *table, const char *copy, struct catalog_table *former,
		       struct query_error *error)
{
	struct sql_cursor q;
	bool found;

	*former = (struct catalog_table){.kind = TABLE_COPIED};
	if (error->code != QUERY_OK || !has_former_copies(c))
		return false;
	q = conn_open_cursor(c,
			     "SELECT c.name NOT NULL, c.name, c.cid FROM " FORMER_COPIES " f "
			     "LEFT JOIN pragma_table_xinfo(f.copy, 'main') c ON c.name = f.key COLLATE NOCASE "
			     "WHERE f.name = %Q AND f.copy = %Q AND (f.key IS NULL OR c.name NOT NULL)",
			     table, copy);
	found = sql_next(&q);
	if (found && sql_int(&q, 0)) {
		former->kind = TABLE_PARTITIONED;
		former->key = sqlite3_mprintf("%s", sql_text(&q, 1));
		former->key_cid = (int)sql_int(&q, 2);
		sql_check(&q, former->key != NULL ? SQLITE_OK : SQLITE_NOMEM);
	}
	return conn_close_cursor(c, &q, error) == QUERY_OK && found;
}

bool group_adopt_successor(struct query_conn *c, struct query_error *error)
{
	bool has_adopted = false;
	struct sql_cursor q;

	if (!has_former_copies(c))
		return false;
	q = conn_open_cursor(c,
			     "SELECT f.name, f.key IS NULL, min(f.key) FROM " FORMER_COPIES " f "
			     "JOIN main.sqlite_schema s ON f.name = s.name AND s.type = 'table' AND s.rootpage > 0 "
			     "WHERE f.name NOT IN (SELECT name FROM _grizzly_tables) AND (f.key IS NULL OR "
			     "f.key COLLATE NOCASE IN (SELECT name FROM pragma_table_info(f.name))) GROUP BY f.name");
	while (error->code == QUERY_OK && sql_next(&q)) {
		if (group_refusal_involves(c, sql_text(&q, 0)) &&
		    !schema_has(c, error, "SELECT 1 FROM main.\"%w\"", sql_text(&q, 0))) {
			group_store_table(c, sql_text(&q, 0), sql_int(&q, 1) ? NULL : sql_text(&q, 2), error);
			has_adopted = true;
		}
		c->authorizer.phase = AUTHORIZER_TRUSTED;
	}
	conn_close_cursor(c, &q, error);
	return has_adopted && error->code == QUERY_OK;
}

void group_note_comeback(struct query_conn *c, const char *table, struct query_error *error)
{
	if (has_former_copies(c))
		schema_run(c, error,
			   "UPDATE " FORMER_TABLES " SET is_refilled = %d "
			   "WHERE name IN (SELECT name FROM " FORMER_COPIES " WHERE name = %Q OR copy = %Q)",
			   FORMER_CAME_BACK, table, table);
}

bool group_has_come_back(struct query_conn *c, const char *table, struct query_error *error)
{
	return sql_table_exists(c->db, "main", FORMER_TABLES) &&
	       schema_has(c, error,
			  "SELECT 1 FROM " FORMER_TABLES " f JOIN _grizzly_tables t ON f.name = t.name "
			  "WHERE f.name = %Q AND is_refilled = %d",
			  table, FORMER_CAME_BACK);
}

void group_forget_copies(struct query_conn *c, const char *table, struct query_error *error)
{
	if (has_former_copies(c))
		schema_run(c, error, "DELETE FROM " FORMER_COPIES " WHERE name = %Q OR copy = %Q", table, table);
}

/* The table is about to give up its name. new_name is NULL if it is dropped. */
static void track_copies(struct query_conn *c, const char *table, const char *new_name, struct query_error *error)
{
	if (new_name != NULL && has_former_copies(c)) {
		schema_run(c, error, "DELETE FROM " FORMER_COPIES " WHERE name = %Q", new_name);
		schema_run(c, error, "UPDATE OR REPLACE " FORMER_COPIES " SET copy = %Q WHERE copy = %Q", new_name,
			   table);
	}
	group_forget_copies(c, table, error);
	if (c->group->is_known && catalog_find_table(c->group->catalog, table) == NULL)
		return; /* Preparing the search would double the cost of dropping an ordinary table. */
	if (!schema_has(c, error, FIND_COPIES_SQL, table))
		return;
	schema_run(c, error, FORMER_COPIES_SQL);
	schema_run(c, error, "INSERT INTO " FORMER_COPIES " " FIND_COPIES_SQL, table);
}

void group_track_names(struct query_conn *c, const struct sql_outline *head, const char *table,
		       struct query_error *error)
{
	static const char mark[] = "UPDATE " FORMER_TABLES " SET is_refilled = %d WHERE name = %Q AND "
				   "NOT (is_refilled = %d AND EXISTS (SELECT 1 FROM _grizzly_tables WHERE name = %Q))";
	const struct counter_values counters = counters_get(&c->counters);
	const bool leaves = head->verb >= VERB_RENAME_TABLE;

	if ((!leaves && !head->selects) || !sql_table_exists(c->db, "main", FORMER_TABLES) ||
	    (!leaves && c->group->is_known && catalog_find_table(c->group->catalog, table) != NULL))
		return;
	if (leaves)
		schema_run(c, error,
			   "REPLACE INTO " FORMER_TABLES " SELECT name, %d FROM _grizzly_tables WHERE name = %Q",
			   FORMER_VACANT, table);
	schema_run(c, error, mark, leaves ? FORMER_VACANT : FORMER_REFILLED, table, FORMER_CAME_BACK, table);
	if (head->verb == VERB_RENAME_TABLE) {
		char *name = sql_token_name(&head->new_name);

		if (name == NULL)
			query_error_set_memory(error);
		schema_run(c, error, mark, FORMER_REFILLED, name, FORMER_CAME_BACK, table);
		/* A copy that entered the catalog only for this RENAME must not make its name a typical one. */
		schema_run(c, error,
			   "DELETE FROM " FORMER_TABLES " WHERE name = %Q AND EXISTS "
			   "(SELECT 1 FROM " FORMER_TABLES " WHERE name = %Q AND is_refilled = %d)",
			   table, name, FORMER_CAME_BACK);
		track_copies(c, table, name, error);
		sqlite3_free(name);
	} else if (leaves) {
		track_copies(c, table, NULL, error);
	}
	counters_set(&c->counters, &counters);
}
