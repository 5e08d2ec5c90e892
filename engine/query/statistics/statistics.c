/* statistics.c - writes and removes statistics: see statistics.h. */
#include "engine/query/statistics/statistics.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/buf.h"
#include "common/base/thread.h"
#include "common/base/words.h"
#include "common/sql/cursor.h"
#include "common/sql/table.h"
#include "engine/query/ddl/built_index.h"
#include "engine/query/statistics/statistics_priv.h"
#include "engine/query/statistics/tree_size.h"

/* The tables without a user's row, for which a row `s` meets the condition %s. */
#define TABLES_WHERE                                                                                                   \
	"SELECT tbl FROM main.sqlite_stat1 s WHERE %s AND tbl COLLATE NOCASE NOT IN "                                  \
	"(SELECT ifnull(tbl, '') FROM (" USERS_ROWS "))"

/* Release 0.5.0 did not record its runs. Its automatic ones padded a table to SQLite's assumption, and they kept
 * sqlite_stat1 hidden, which a client's ANALYZE does not. This is a condition on the row `s`. */
#define IS_PADDED                                                                                                      \
	"(CAST(s.stat AS INTEGER) = 1048576 OR "                                                                       \
	"(CAST(s.stat AS INTEGER) > 1048576 AND (SELECT is_hidden FROM main." STATE ")))"
#define RUN_OF_ROW "(SELECT is_automatic FROM main." RUNS " WHERE tbl = s.tbl)"

/* ---- gathering */

static int create_own_tables(sqlite3 *db)
{
	const int rc = sql_exec(db, "CREATE TABLE IF NOT EXISTS main." RUNS
				    "(tbl PRIMARY KEY, is_automatic INTEGER) WITHOUT ROWID");

	if (rc != SQLITE_OK || has_table(db, COPIES))
		return rc;
	return sql_exec(db, "CREATE TABLE main." COPIES "(tbl, idx, stat, entries INTEGER, first_values INTEGER, "
			    "PRIMARY KEY (tbl, idx)) WITHOUT ROWID;"
			    "CREATE TABLE main." STATE "(is_hidden INTEGER, hidden_versions INTEGER);"
			    "INSERT INTO main." STATE " VALUES (0, 0)");
}

static int store_copy(sqlite3 *db, const char *table, const struct tree *tree)
{
	return sql_exec(db,
			"REPLACE INTO main." COPIES " SELECT tbl, ifnull(idx, ''), stat, %lld, %lld "
			"FROM main.sqlite_stat1 WHERE tbl = %Q AND idx IS %Q",
			(long long)tree->size.entries, (long long)tree->size.values, table, tree->idx);
}

static int store_run(sqlite3 *db, const char *table, enum statistics_run run)
{
	return sql_exec(db, "REPLACE INTO main." RUNS " VALUES (%Q, %d)", table, run == STATISTICS_AUTOMATIC);
}

static int prune_copies(sqlite3 *db)
{
	const int rc =
	    sql_exec(db, "DELETE FROM main." COPIES
			 " WHERE (tbl, idx) NOT IN (SELECT ifnull(tbl, ''), ifnull(idx, '') FROM main.sqlite_stat1)");

	if (rc != SQLITE_OK || !has_table(db, RUNS))
		return rc;
	return sql_exec(db, "DELETE FROM main." RUNS " WHERE tbl NOT IN (SELECT tbl FROM main." COPIES ")");
}

/* Also deletes the rows that ALTER TABLE … RENAME has left under a former name. */
static int delete_rows(sqlite3 *db, const char *table)
{
	if (!has_table(db, "sqlite_stat1"))
		return sql_exec(db, "ANALYZE main.sqlite_schema; UPDATE main." STATE " SET is_hidden = 1");
	return sql_exec(db,
			"DELETE FROM main.sqlite_stat1 AS s WHERE tbl = %Q COLLATE NOCASE OR "
			"(tbl NOT IN (SELECT name FROM main.sqlite_schema) AND EXISTS (SELECT 1 FROM " ITS_COPY "))",
			table);
}

/* SQLite ignores an index whose average value has many of the rows, but programs look up the rare values, such as the
 * new jobs in a queue. So a value never counts for more than a twentieth of the table. The indexes keep their order. */
static long long damped(long long rows_for_value, long long rows)
{
	const long long exact_max = MAX(rows / 100, 10);

	return rows_for_value <= exact_max ? rows_for_value : exact_max + (rows_for_value - exact_max) / 25;
}

/* A limited ANALYZE never reports more rows for a value than its limit, so a column with one value would look as
 * selective as one with a hundred. `stat` has the number of rows, and then the rows for a value of each prefix. */
static char *corrected(char *stat, long long rows, int64_t values)
{
	sqlite3_str *out = sqlite3_str_new(NULL);
	char *rest = stat + strcspn(stat, " ");
	const long long counted = (rows + values - 1) / values;

	sqlite3_str_appendf(out, "%lld", rows);
	for (bool is_first = true; *rest == ' '; is_first = false) {
		const long long sampled = strtoll(rest + 1, &rest, 10);
		const long long best = is_first && values < TREE_VALUES_MAX ? counted : MIN(sampled, counted);

		sqlite3_str_appendf(out, " %lld", damped(best, rows));
	}
	return sqlite3_str_finish(out);
}

static int correct(sqlite3 *db, const struct tree *tree, int64_t rows)
{
	int rc = SQLITE_OK;
	char *stat = sql_query_text(db, &rc, "SELECT stat FROM main.sqlite_stat1 WHERE idx = %Q", tree->idx);
	char *better;

	if (stat == NULL)
		return rc;
	better = corrected(stat, rows, tree->size.values);
	rc = better != NULL ? sql_exec(db, "UPDATE main.sqlite_stat1 SET stat = %Q WHERE idx = %Q", better, tree->idx)
			    : SQLITE_NOMEM;
	sqlite3_free(stat);
	sqlite3_free(better);
	return rc;
}

/* ANALYZE of a table would count all of its rows, whatever the limit, unless an index has them. */
static int analyze(sqlite3 *db, const char *table, const struct tree *tree)
{
	if (tree->index == NULL)
		return sql_exec(db, "INSERT INTO main.sqlite_stat1 VALUES (%Q, NULL, '%lld')", table,
				(long long)tree->size.entries);
	return sql_exec(db, "ANALYZE main.\"%w\"", tree->index);
}

/* The first number of a partial index is its own size, not the table's. */
static int raise_to_minimum(sqlite3 *db, const char *table)
{
	return sql_exec(db,
			"UPDATE main.sqlite_stat1 SET stat = %d || ltrim(stat, '0123456789') WHERE tbl = %Q "
			"AND ifnull(idx, '') NOT IN (SELECT name FROM pragma_index_list(%Q, 'main') WHERE partial)",
			ROWS_MIN, table, table);
}

static int analyze_trees(sqlite3 *db, const char *table, enum statistics_run run)
{
	struct trees trees;
	int rc = trees_read(&trees, db, table);
	int64_t rows;

	for (size_t i = 0; i < trees.count && rc == SQLITE_OK; i++)
		rc = analyze(db, table, &trees.items[i]);
	/* Each index has its own estimate of the rows, but their figures must be comparable. */
	rows = sql_query_int(db, &rc, "SELECT max(CAST(stat AS INTEGER)) FROM main.sqlite_stat1 WHERE tbl = %Q", table);
	for (size_t i = 0; i < trees.count && rc == SQLITE_OK; i++)
		if (trees.items[i].size.values > 0)
			rc = correct(db, &trees.items[i], rows);
	if (rc == SQLITE_OK && run == STATISTICS_AUTOMATIC && rows < ROWS_MIN)
		rc = raise_to_minimum(db, table);
	for (size_t i = 0; i < trees.count && rc == SQLITE_OK; i++)
		rc = store_copy(db, table, &trees.items[i]);
	trees_fini(&trees);
	return rc == SQLITE_OK ? store_run(db, table, run) : rc;
}

/* For a table without rows in sqlite_stat1. Its indexes are due once it has ROWS_MIN rows. */
static int store_size(sqlite3 *db, const char *table)
{
	int64_t rows = ROWS_MIN;
	int rc = SQLITE_OK;

	if (has_rows(db, table, ROWS_MIN, &rc))
		rc = tree_estimate_entries(db, table, &rows);
	rows = MAX(rows, ROWS_MIN);
	if (rc == SQLITE_OK)
		rc = sql_exec(db,
			      "INSERT INTO main.sqlite_stat1 VALUES (%Q, NULL, '%lld');"
			      "REPLACE INTO main." COPIES " VALUES (%Q, '', '%lld', %lld, 0)",
			      table, (long long)rows, table, (long long)rows, (long long)rows);
	return rc == SQLITE_OK ? store_run(db, table, STATISTICS_AUTOMATIC) : rc;
}

/* ANALYZE records nothing for an empty table. */
static int measure(sqlite3 *db, const char *table, enum statistics_run run)
{
	int rc = SQLITE_OK;

	if (has_rows(db, table, 1, &rc))
		return analyze_trees(db, table, run);
	return rc == SQLITE_OK ? store_size(db, table) : rc;
}

int statistics_gather(sqlite3 *db, const char *table, enum statistics_run run)
{
	int rc = create_own_tables(db);

	if (rc == SQLITE_OK)
		rc = delete_rows(db, table);
	if (rc == SQLITE_OK)
		rc = measure(db, table, run);
	return rc == SQLITE_OK ? prune_copies(db) : rc;
}

/* ---- covering all tables */

/* Appends each name with its NUL. ANALYZE would end a statement that is still listing them. */
static int list_uncovered(sqlite3 *db, struct buf *names)
{
	struct sql_cursor q = sql_open(
	    db, "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'table' AND " IS_CLIENTS_NAME
		" AND name COLLATE NOCASE NOT IN (SELECT ifnull(tbl, '') FROM main.sqlite_stat1) ORDER BY name");

	while (sql_next(&q)) {
		buf_puts(names, sql_text(&q, 0));
		buf_put_u8(names, 0);
	}
	sql_check(&q, names->failed ? SQLITE_NOMEM : SQLITE_OK);
	return sql_close(&q);
}

int statistics_cover_tables(sqlite3 *db, uint64_t until_us)
{
	struct buf names = {0};
	int rc = list_uncovered(db, &names);

	for (const char *table = NULL; rc == SQLITE_OK && (table = names_next(&names, table)) != NULL;)
		rc = thread_cpu_us() < until_us ? measure(db, table, STATISTICS_AUTOMATIC) : store_size(db, table);
	buf_fini(&names);
	return rc;
}

/* SQLite keeps the loaded sizes after the DROP. Clients would see temp.sqlite_stat1, and it would hide the main one. */
int statistics_cover_temporaries(sqlite3 *db)
{
	int rc = SQLITE_OK;

	if (!statistics_have_begun(db, &rc) || sql_table_exists(db, "temp", "sqlite_stat1"))
		return rc;
	return sql_exec(
	    db,
	    "ANALYZE temp.sqlite_schema;"
	    "INSERT INTO temp.sqlite_stat1 SELECT name, NULL, '%d' FROM temp.sqlite_schema WHERE type = 'table';"
	    "ANALYZE temp.sqlite_schema; DROP TABLE temp.sqlite_stat1; DROP TABLE IF EXISTS temp.sqlite_stat4",
	    ROWS_MIN);
}

/* ---- removing */

static const char *condition_of(sqlite3 *db, bool only_padded)
{
	if (!has_table(db, RUNS))
		return IS_PADDED;
	return only_padded ? RUN_OF_ROW " IS NULL AND " IS_PADDED : "ifnull(" RUN_OF_ROW ", " IS_PADDED ")";
}

int statistics_find_automatic(sqlite3 *db, bool only_padded, bool *are_found)
{
	int rc = sql_exec(db, "SELECT 1 FROM main.sqlite_schema LIMIT 1"); /* brings the schema up to date */

	*are_found = has_table(db, COPIES) && has_table(db, "sqlite_stat1") &&
		     sql_query_int(db, &rc, "SELECT 1 FROM (" TABLES_WHERE ")", condition_of(db, only_padded));
	return rc;
}

int statistics_remove_automatic(sqlite3 *db)
{
	const int rc = sql_exec(db,
				"DELETE FROM main.sqlite_stat1 WHERE rowid IN "
				"(SELECT rowid FROM main.sqlite_stat1 WHERE tbl IN (" TABLES_WHERE "))",
				condition_of(db, false));

	return rc == SQLITE_OK ? prune_copies(db) : rc;
}

/* ---- a client's ANALYZE */

static int adopt_table(sqlite3 *db, const char *table, const char *target)
{
	const bool is_whole = target == NULL || sqlite3_stricmp(target, table) == 0;
	struct trees trees;
	int rc = SQLITE_OK;

	if (!sql_query_int(db, &rc,
			   "SELECT 1 FROM main.sqlite_stat1 WHERE tbl = %Q AND (%d OR idx = %Q COLLATE NOCASE)", table,
			   is_whole, target))
		return rc;
	if ((rc = trees_read(&trees, db, table)) == SQLITE_OK)
		rc = create_own_tables(db);
	for (size_t i = 0; i < trees.count && rc == SQLITE_OK; i++)
		if (is_whole || sqlite3_stricmp(target, trees.items[i].index) == 0)
			rc = store_copy(db, table, &trees.items[i]);
	trees_fini(&trees);
	return rc == SQLITE_OK ? store_run(db, table, STATISTICS_REQUESTED) : rc;
}

int statistics_adopt(sqlite3 *db, const char *target)
{
	char *table = NULL;
	int rc;

	if (!has_table(db, "sqlite_stat1"))
		return SQLITE_OK;
	rc = sql_exec(db, "DELETE FROM main.sqlite_stat1 WHERE idx = %Q", BUILT_INDEX_UNFINISHED);
	while (rc == SQLITE_OK && (rc = statistics_next_table(db, &table)) == SQLITE_OK && table != NULL)
		rc = adopt_table(db, table, target);
	sqlite3_free(table);
	if (rc != SQLITE_OK || !has_table(db, STATE))
		return rc;
	rc = sql_exec(db, "UPDATE main." STATE " SET is_hidden = 0");
	return rc == SQLITE_OK ? prune_copies(db) : rc;
}

/* ---- what clients do not see */

int statistics_are_hidden(sqlite3 *db, bool *are_hidden)
{
	int rc = SQLITE_OK;

	*are_hidden =
	    has_table(db, STATE) && has_table(db, "sqlite_stat1") &&
	    sql_query_int(db, &rc, "SELECT 1 FROM main." STATE " WHERE is_hidden AND NOT EXISTS (" USERS_ROWS ")");
	return rc;
}

int statistics_hide_versions(sqlite3 *db, int64_t count)
{
	return sql_exec(db, "UPDATE main." STATE " SET hidden_versions = hidden_versions + %lld", (long long)count);
}

int statistics_hidden_versions(sqlite3 *db, int64_t *count)
{
	int rc = SQLITE_OK;

	*count = has_table(db, STATE) ? sql_query_int(db, &rc, "SELECT hidden_versions FROM main." STATE) : 0;
	return rc;
}
