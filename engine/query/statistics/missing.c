/* missing.c - see missing.h. */
#include "engine/query/statistics/missing.h"

#include "engine/query/statistics/statistics_priv.h"

#define TABLES_MAX 8

#define CLIENTS_TABLES      "main.sqlite_schema t WHERE type = 'table' AND rootpage > 0 AND " IS_CLIENTS_NAME
#define LACKS_STATISTICS    "name COLLATE NOCASE NOT IN (SELECT tbl FROM main.sqlite_stat1 WHERE tbl NOT NULL)"
#define HAS_SEVERAL_INDEXES "(SELECT count(*) > 1 FROM pragma_index_list(t.name, 'main'))"

int statistics_put_missing(struct buf *names, sqlite3 *db, const char *root_pages)
{
	struct sql_cursor q = sql_open(db,
				       "SELECT name FROM " CLIENTS_TABLES " AND name IN (SELECT tbl_name FROM "
				       "main.sqlite_schema WHERE rootpage IN (%s)) AND %s AND " HAS_SEVERAL_INDEXES,
				       root_pages, has_table(db, "sqlite_stat1") ? LACKS_STATISTICS : "1");
	unsigned count = 0;

	while (count < TABLES_MAX && sql_next(&q))
		if (has_rows(db, sql_text(&q, 0), 1, &q.rc))
			buf_printf(names, "%s%s", count++ > 0 ? ", " : "", sql_text(&q, 0));
	return sql_close(&q);
}

int statistics_find_missing(sqlite3 *db, int64_t *position, char **table)
{
	struct sql_cursor q;
	int rc = SQLITE_OK;

	*table = NULL;
	if (!sql_query_int(db, &rc, "SELECT count(*) = 2 FROM main.sqlite_schema WHERE name IN ('sqlite_stat1', %Q)",
			   COPIES))
		return rc;
	q = sql_open(db,
		     "SELECT name, rowid FROM " CLIENTS_TABLES " AND rowid >= %lld AND " LACKS_STATISTICS
		     " AND " HAS_SEVERAL_INDEXES " ORDER BY rowid LIMIT %d",
		     (long long)*position, TABLES_MAX);
	*position = 0;
	while (*table == NULL && sql_next(&q)) {
		*position = sql_int(&q, 1);
		if (!has_rows(db, sql_text(&q, 0), LARGE_ROWS, &q.rc))
			++*position;
		else if ((*table = sqlite3_mprintf("%!.100s", sql_text(&q, 0))) == NULL)
			sql_check(&q, SQLITE_NOMEM);
	}
	return sql_close(&q);
}
