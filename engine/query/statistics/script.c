/* script.c - see statistics.h: writes statistics as SQL, with which another database gets the same plans. */
#include "engine/query/statistics/statistics.h"

#include "common/sql/literal.h"
#include "engine/query/statistics/statistics_priv.h"

#define OF_TABLES " WHERE tbl COLLATE NOCASE IN (%s)"

static int put_statements(struct buf *out, struct sql_cursor q)
{
	while (sql_next(&q))
		sql_put_statement(out, sql_text(&q, 0));
	return sql_close(&q);
}

/* `values` is an expression for the list of a row's literals. */
static int put_rows(sqlite3 *db, const char *table, const char *values, const char *select, struct buf *out)
{
	return put_statements(out, sql_open(db, "SELECT 'INSERT INTO %s VALUES (' || %s || ')' FROM main.%s" OF_TABLES,
					    table, values, table, select));
}

static int put_own_tables(sqlite3 *db, const char *select, struct buf *out)
{
	int rc = put_statements(out, sql_open(db, "SELECT 'DROP TABLE IF EXISTS ' || name || '; ' || sql FROM "
						  "main.sqlite_schema WHERE name IN ('" COPIES "', '" RUNS "', '" STATE
						  "')"));

	if (rc == SQLITE_OK)
		rc = put_statements(out, sql_open(db, "SELECT 'INSERT INTO " STATE
						      " VALUES (' || is_hidden || ', 0)' FROM main." STATE));
	if (rc == SQLITE_OK)
		rc = put_rows(db, COPIES,
			      "format('%Q, %Q, %Q, %s, %s', tbl, idx, stat, quote(entries), quote(first_values))",
			      select, out);
	if (rc == SQLITE_OK && has_table(db, RUNS))
		rc = put_rows(db, RUNS, "format('%Q, %d', tbl, is_automatic)", select, out);
	return rc;
}

int statistics_put_script(sqlite3 *db, const char *select, struct buf *out)
{
	int rc = SQLITE_OK;

	if (!has_table(db, "sqlite_stat1") ||
	    !sql_query_int(db, &rc, "SELECT 1 FROM main.sqlite_stat1" OF_TABLES, select))
		return rc;
	buf_puts(out, "ANALYZE main.sqlite_schema; DELETE FROM main.sqlite_stat1;\n");
	rc = put_rows(db, "sqlite_stat1", "format('%Q, %Q, %Q', tbl, idx, stat)", select, out);
	if (rc == SQLITE_OK && has_table(db, COPIES))
		rc = put_own_tables(db, select, out);
	buf_puts(out, "ANALYZE main.sqlite_schema;\n"); /* loads them */
	return rc;
}
