/* copy_steps.c - see copy_steps.h. */
#include "shell/transfer/copy_steps.h"

#include <sqlite3.h>
#include <string.h>

/* Needs the tables wanted(name) and settings(keep_rowids, is_whole). */
static const char steps[] =
    "kinds AS MATERIALIZED (SELECT name, type, wr FROM pragma_table_list WHERE schema = 'main'),"
    "objects AS MATERIALIZED ("
    "  SELECT s.rowid AS position, s.name, s.sql, k.wr,"
    "    iif(s.type = 'table' AND s.rootpage = 0, 'virtual', s.type) AS type"
    "  FROM sqlite_schema s LEFT JOIN kinds k ON k.name = s.name AND s.type = 'table'"
    "  WHERE s.sql NOT NULL AND s.name NOT GLOB 'sqlite_*' AND s.name NOT GLOB '_grizzly_*'"
    "    AND s.tbl_name <> '" BOOKMARK_TABLE "' AND (s.tbl_name COLLATE NOCASE IN wanted"
    "      OR k.type = 'shadow' AND rtrim(s.name, replace(s.name, '_', '')) IN (SELECT name || '_' FROM wanted))),"
    "tables AS ("
    "  SELECT position, name,"
    "    iif((keep_rowids OR 'virtual' IN (SELECT type FROM kinds)) AND NOT wr AND NOT EXISTS ("
    /*       a column that is the rowid, or hides it */
    "        SELECT 1 FROM pragma_table_xinfo(o.name) c WHERE lower(c.name) = '_rowid_'"
    "          OR c.pk AND 'pk' NOT IN (SELECT origin FROM pragma_index_list(o.name))), '_rowid_,', '')"
    "    || (SELECT group_concat(printf('\"%w\"', c.name)) FROM pragma_table_xinfo(o.name) c WHERE NOT hidden) AS list"
    "  FROM objects o, settings WHERE type = 'table'),"
    "counters AS ("
    "  SELECT position, 'FROM sqlite_sequence WHERE name = ' || quote(name) AS counter FROM objects"
    "  WHERE type = 'table' AND sql LIKE '%autoincrement%' AND 'sqlite_sequence' IN (SELECT name FROM kinds)),"
    "steps(stage, position, name, sql, list) AS ("
    "  SELECT 1, position, name, sql, '' FROM objects WHERE type = 'table'"
    "  UNION ALL SELECT 2, position, name, sql, '' FROM objects WHERE type = 'index'"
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
    "    WHERE user_version AND is_whole)"
    "SELECT name, sql, list FROM steps ORDER BY stage, position";

char *copy_steps_query(char *const *tables, size_t count, bool keep_rowids)
{
	sqlite3_str *sql = sqlite3_str_new(NULL);

	sqlite3_str_appendf(sql, "WITH wanted AS (SELECT name FROM sqlite_schema WHERE %d", count == 0);
	for (size_t i = 0; i < count; i++)
		sqlite3_str_appendf(sql, " OR name %s %Q COLLATE NOCASE", strchr(tables[i], '%') != NULL ? "LIKE" : "=",
				    tables[i]);
	sqlite3_str_appendf(sql, "), settings(keep_rowids, is_whole) AS (VALUES (%d, %d)), %s", keep_rowids, count == 0,
			    steps);
	return sqlite3_str_finish(sql);
}
