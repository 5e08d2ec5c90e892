/* copy_steps.c - see copy_steps.h. */
#include "common/sql/copy_steps.h"

#include <string.h>

#include "common/sql/table.h"

#define ROWID_NAME SQL_ROWID_NAME("o.name")

/* Needs the tables wanted(name), spread(name, key) and settings(keep_rowids, at_once, is_whole, partitions,
 * with_statistics). */
static const char steps[] =
    "kinds AS MATERIALIZED (SELECT name, type, wr FROM pragma_table_list WHERE schema = 'main'),"
    /* SQLite may not know which tables hold the data of an extension's virtual table, so their names decide. */
    "parts AS MATERIALIZED (SELECT k.name, k.type, v.name AS owner, v.sql, max(length(v.name))"
    "  FROM sqlite_schema v CROSS JOIN kinds k WHERE v.type = 'table' AND v.rootpage = 0"
    "    AND k.type IN ('table', 'shadow') AND substr(k.name, 1, length(v.name) + 1) = v.name || '_' COLLATE NOCASE"
    "  GROUP BY k.name),"
    "wanted_parts AS (SELECT name FROM parts WHERE owner COLLATE NOCASE IN wanted"
    "  AND (type = 'shadow' OR NOT (sql LIKE '% USING fts%' OR sql LIKE '% USING rtree%'))),"
    "objects AS MATERIALIZED ("
    "  SELECT s.rowid AS position, s.name, s.sql, k.wr,"
    "    iif(s.type = 'table' AND s.rootpage = 0, 'virtual', s.type) AS type"
    "  FROM sqlite_schema s LEFT JOIN kinds k ON k.name = s.name AND s.type = 'table'"
    "  WHERE s.sql NOT NULL AND s.name NOT GLOB 'sqlite_*' AND s.name NOT GLOB '_grizzly_*'"
    "    AND s.tbl_name <> '" BOOKMARK_TABLE "' AND (s.tbl_name COLLATE NOCASE IN wanted"
    "      OR s.tbl_name COLLATE NOCASE IN wanted_parts)),"
    "alters AS (SELECT position + 0.5 AS position, g.* FROM objects o JOIN spread g ON g.name = o.name, settings"
    "  WHERE type = 'table' AND partitions),"
    /* An INTEGER PRIMARY KEY that is not the key can be chosen only with this PRAGMA. */
    "ids AS (SELECT 1 FROM alters g, pragma_table_info(g.name) c WHERE c.pk AND g.key <> c.name COLLATE NOCASE"
    "  AND 'pk' NOT IN (SELECT origin FROM pragma_index_list(g.name)) LIMIT 1),"
    /* rowid_item is '' if the rowid need not be listed, and NULL if it cannot be. */
    "rowids AS MATERIALIZED ("
    "  SELECT position, name,"
    "    iif((keep_rowids OR 'virtual' IN (SELECT type FROM kinds)) AND NOT wr"
    "      AND name COLLATE NOCASE NOT IN (SELECT name FROM spread WHERE key NOT NULL) AND NOT EXISTS ("
    "        SELECT 1 FROM pragma_table_info(o.name) c" /* a column that is the rowid */
    "        WHERE c.pk AND 'pk' NOT IN (SELECT origin FROM pragma_index_list(o.name))),"
    "      " ROWID_NAME " || ',', '') AS rowid_item"
    "  FROM objects o, settings WHERE type = 'table'),"
    "tables AS (SELECT position, name, ifnull(rowid_item, '')"
    "  || (SELECT group_concat(printf('\"%w\"', c.name)) FROM pragma_table_info(o.name) c) AS list FROM rowids o),"
    "counters AS ("
    "  SELECT position, 'FROM sqlite_sequence WHERE name = ' || quote(name) AS counter FROM objects"
    "  WHERE type = 'table' AND sql LIKE '%autoincrement%' AND 'sqlite_sequence' IN (SELECT name FROM kinds)),"
    "statistics AS (SELECT 1 FROM kinds, settings WHERE name = 'sqlite_stat1' AND at_once AND is_whole"
    "  AND NOT partitions AND with_statistics),"
    "steps(stage, position, name, sql, list) AS ("
    "  SELECT 0, position, '', '" COPY_WARNING "the rowids of table ' || json_quote(name) || ' cannot be copied,"
    " because it has columns named rowid, _rowid_ and oid; rename one of them', '' FROM rowids WHERE rowid_item IS NULL"
    "  UNION ALL SELECT 1, position, name, sql, '' FROM objects WHERE type = 'table'"
    "  UNION ALL SELECT 1, position, '', " COPY_ALTER ", '' FROM alters g"
    "  UNION ALL SELECT column1, 0, '', 'PRAGMA ignore_check_constraints=' || column2, ''"
    "    FROM ids, (VALUES (3, 'ON'), (4, 'OFF'))"
    "  UNION ALL SELECT iif(at_once, 6, 2), position, name, sql, '' FROM objects, settings WHERE type = 'index'"
    "  UNION ALL SELECT 3, position, name, printf('SELECT %s FROM \"%w\" NOT INDEXED', list, name), list FROM tables"
    "  UNION ALL SELECT 4, position, '', 'DELETE ' || counter, '' FROM counters"
    "  UNION ALL SELECT 5, position, 'sqlite_sequence', 'SELECT name, seq ' || counter, 'name,seq' FROM counters"
    "  UNION ALL SELECT 6, position, name, sql, '' FROM objects WHERE type = 'view'"
    "  UNION ALL SELECT 7, position, '', sql, '' FROM objects WHERE type = 'trigger'"
    "  UNION ALL SELECT DISTINCT 8, 0, '', 'PRAGMA writable_schema=ON', '' FROM objects WHERE type = 'virtual'"
    "  UNION ALL SELECT 9, position, name, printf('INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)"
    " VALUES(''table'',%Q,%Q,0,%Q)', name, name, sql), '' FROM objects WHERE type = 'virtual'"
    "  UNION ALL SELECT DISTINCT 10, 0, '', 'PRAGMA writable_schema=OFF', '' FROM objects WHERE type = 'virtual'"
    "  UNION ALL SELECT 11, 0, '', 'PRAGMA user_version=' || user_version, '' FROM pragma_user_version, settings"
    "    WHERE user_version AND is_whole"
    "  UNION ALL SELECT 12, 0, '', 'PRAGMA application_id=' || application_id, '' FROM pragma_application_id, settings"
    "    WHERE application_id AND is_whole"
    /* The first ANALYZE creates the table, the second one reads it. */
    "  UNION ALL SELECT column1, 0, '', 'ANALYZE sqlite_schema', '' FROM statistics, (VALUES (13), (15))"
    "  UNION ALL SELECT 14, 0, 'sqlite_stat1', 'SELECT tbl, idx, stat FROM sqlite_stat1"
    " WHERE printf('' %s %s'', tbl, idx) NOT GLOB ''* _grizzly_*'' AND ''" BOOKMARK_TABLE "'' <> tbl',"
    "    'tbl,idx,stat' FROM statistics)"
    "SELECT name, sql, list FROM steps ORDER BY stage, position";

char *copy_steps_query(char *const *tables, size_t count, unsigned options)
{
	sqlite3_str *sql = sqlite3_str_new(NULL);
	bool at_once = (options & COPY_AT_ONCE) != 0;
	bool has_patterns = !at_once && (options & COPY_NO_PATTERNS) == 0;

	sqlite3_str_appendf(sql, "WITH wanted AS (SELECT name FROM sqlite_schema WHERE %d", count == 0);
	for (size_t i = 0; i < count; i++)
		sqlite3_str_appendf(sql, " OR name %s %Q COLLATE NOCASE",
				    has_patterns && strchr(tables[i], '%') != NULL ? "LIKE" : "=", tables[i]);
	sqlite3_str_appendf(sql,
			    "), spread(name, key) AS (%s), "
			    "settings(keep_rowids, at_once, is_whole, partitions, with_statistics) AS (VALUES (%d, %d, "
			    "%d, %d, %d)), %s",
			    options & COPY_FROM_GROUP ? "SELECT name, key FROM _grizzly_tables"
						      : "SELECT '', '' WHERE 0",
			    (options & COPY_ROWIDS) != 0, at_once, count == 0, (options & COPY_PARTITIONING) != 0,
			    (options & COPY_NO_STATISTICS) == 0, steps);
	return sqlite3_str_finish(sql);
}

const char *copy_step_warning(const char *sql)
{
	return strncmp(sql, COPY_WARNING, strlen(COPY_WARNING)) == 0 ? sql + strlen(COPY_WARNING) : NULL;
}

char *copy_step_into(const char *table, const char *columns)
{
	bool has_rowid = columns[0] != '"' && strchr(columns, '"') != NULL; /* a user's columns are quoted */

	return sqlite3_mprintf(has_rowid ? "\"%w\"(%s) VALUES(" : "\"%w\" VALUES(", table, columns);
}

int copy_prepare_insert(sqlite3 *db, sqlite3_stmt **stmt, const char *verb, const char *into, size_t count)
{
	sqlite3_str *sql = sqlite3_str_new(NULL);

	sqlite3_str_appendf(sql, "%s INTO %s", verb, into);
	while (count-- > 0)
		sqlite3_str_appendall(sql, count > 0 ? "?," : "?)");
	return sql_prepare(db, stmt, sqlite3_str_finish(sql));
}
