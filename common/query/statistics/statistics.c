/* statistics.c - see statistics.h. */
#include "common/query/statistics/statistics.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/query/ddl/built_index.h"
#include "common/query/statistics/tree_size.h"
#include "common/sql/copy_steps.h"
#include "common/sql/cursor.h"
#include "common/sql/table.h"

#define COPIES "_grizzly_statistics"
#define STATE  "_grizzly_statistics_state"

/* The copy of the row `s` of sqlite_stat1. */
#define ITS_COPY   "main." COPIES " c WHERE c.tbl = s.tbl AND c.idx = ifnull(s.idx, '') AND c.stat = s.stat"
#define USERS_ROWS "SELECT 1 FROM main.sqlite_stat1 s WHERE NOT EXISTS (SELECT 1 FROM " ITS_COPY ")"

#define AUTOMATIC_ROWS_MIN 2000 /* no plan for a smaller table is slow */

/* SQLite assumes so many rows for a table without statistics. Beside the true size of a large table, a small or
 * temporary one would look like the larger, and a join of the two would scan the large one. So an automatic run pads
 * the number of rows to this, unless a client has had the table analyzed before. */
#define ASSUMED_ROWS 1048576

static bool has_table(sqlite3 *db, const char *name)
{
	return sql_table_exists(db, "main", name);
}

/* ---- deciding */

int statistics_next_table(sqlite3 *db, char **table)
{
	int rc = SQLITE_OK;
	char *next = sql_query_text(db, &rc,
				    "SELECT min(name) FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0 "
				    "AND ifnull(name > %Q, 1) AND name NOT GLOB 'sqlite_*' "
				    "AND name NOT GLOB '" RECEIPTS_PREFIX "*' AND name <> '" BOOKMARK_TABLE "'",
				    *table);

	sqlite3_free(*table);
	*table = next;
	return rc;
}

enum origin { ORIGIN_NONE, ORIGIN_ANALYZE, ORIGIN_USER };

static enum origin origin_of(sqlite3 *db, const char *table, int *rc)
{
	if (!has_table(db, "sqlite_stat1") ||
	    !sql_query_int(db, rc, "SELECT 1 FROM main.sqlite_stat1 WHERE tbl = %Q COLLATE NOCASE", table))
		return ORIGIN_NONE;
	if (!has_table(db, COPIES) || sql_query_int(db, rc, USERS_ROWS " AND tbl = %Q COLLATE NOCASE", table))
		return ORIGIN_USER;
	return ORIGIN_ANALYZE;
}

static bool is_padded(sqlite3 *db, const char *table, int *rc)
{
	return sql_query_int(db, rc, "SELECT 1 FROM main.sqlite_stat1 WHERE tbl = %Q AND CAST(stat AS INTEGER) = %d",
			     table, ASSUMED_ROWS);
}

/* A tree that has become small keeps its statistics, because their plans also suit it when it has grown again. */
static int check_tree(sqlite3 *db, const char *table, const struct tree *tree, int64_t rows_min, bool *is_due)
{
	struct sql_cursor q = sql_open(db,
				       "SELECT entries, first_values FROM main.sqlite_stat1 s CROSS JOIN " ITS_COPY
				       " AND s.tbl = %Q AND s.idx IS %Q",
				       table, tree->idx);

	if (sql_next(&q))
		*is_due = tree->size.entries >= rows_min &&
			  tree_size_is_far_off((struct tree_size){sql_int(&q, 0), sql_int(&q, 1)}, tree->size);
	else
		*is_due = tree->size.entries > 0;
	return sql_close(&q);
}

static int check_trees(sqlite3 *db, const char *table, int64_t rows_min, bool *are_due)
{
	struct trees trees;
	int rc = trees_read(&trees, db, table);

	for (size_t i = 0; i < trees.count && rc == SQLITE_OK && !*are_due; i++)
		rc = check_tree(db, table, &trees.items[i], rows_min, are_due);
	trees_fini(&trees);
	return rc;
}

int statistics_are_due(sqlite3 *db, const char *table, enum statistics_run run, bool *are_due)
{
	const int64_t rows_min = run == STATISTICS_AUTOMATIC ? AUTOMATIC_ROWS_MIN : 1;
	int rc = SQLITE_OK;
	enum origin origin;

	*are_due = false;
	/* The table may be gone. This also brings the connection's schema up to date. */
	if (!sql_query_int(db, &rc, "SELECT 1 FROM main.sqlite_schema WHERE name = %Q AND rootpage AND type = 'table'",
			   table))
		return rc;
	origin = origin_of(db, table, &rc);
	if (origin == ORIGIN_USER)
		return rc;
	if (origin == ORIGIN_NONE && run == STATISTICS_AUTOMATIC &&
	    !sql_query_int(db, &rc, "SELECT 1 FROM pragma_index_list(%Q, 'main') WHERE name <> %Q", table,
			   BUILT_INDEX_UNFINISHED))
		return rc;
	if (!sql_query_int(db, &rc, "SELECT 1 FROM main.\"%w\" LIMIT 1 OFFSET %lld", table, (long long)rows_min - 1))
		return rc;
	if (origin == ORIGIN_NONE || (run == STATISTICS_REQUESTED && is_padded(db, table, &rc)))
		*are_due = true;
	else
		rc = check_trees(db, table, rows_min, are_due);
	/* Virtual tables need no statistics for their shadow tables. */
	*are_due =
	    *are_due &&
	    sql_query_int(db, &rc, "SELECT type = 'table' FROM pragma_table_list(%Q) WHERE schema = 'main'", table);
	return rc;
}

/* ---- gathering */

static int create_own_tables(sqlite3 *db)
{
	if (has_table(db, COPIES))
		return SQLITE_OK;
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

static int prune_copies(sqlite3 *db)
{
	return sql_exec(db,
			"DELETE FROM main." COPIES
			" WHERE (tbl, idx) NOT IN (SELECT ifnull(tbl, ''), ifnull(idx, '') FROM main.sqlite_stat1)");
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
static int pad_rows(sqlite3 *db, const char *table)
{
	return sql_exec(db,
			"UPDATE main.sqlite_stat1 SET stat = %d || ltrim(stat, '0123456789') WHERE tbl = %Q "
			"AND ifnull(idx, '') NOT IN (SELECT name FROM pragma_index_list(%Q, 'main') WHERE partial)",
			ASSUMED_ROWS, table, table);
}

int statistics_gather(sqlite3 *db, const char *table, enum statistics_run run)
{
	struct trees trees;
	int rc = trees_read(&trees, db, table);
	const bool pads =
	    run == STATISTICS_AUTOMATIC && (origin_of(db, table, &rc) == ORIGIN_NONE || is_padded(db, table, &rc));
	int64_t rows;

	if (rc == SQLITE_OK)
		rc = create_own_tables(db);
	if (rc == SQLITE_OK)
		rc = delete_rows(db, table);
	for (size_t i = 0; i < trees.count && rc == SQLITE_OK; i++)
		rc = analyze(db, table, &trees.items[i]);
	/* Each index has its own estimate of the rows, but their figures must be comparable. */
	rows = sql_query_int(db, &rc, "SELECT max(CAST(stat AS INTEGER)) FROM main.sqlite_stat1 WHERE tbl = %Q", table);
	for (size_t i = 0; i < trees.count && rc == SQLITE_OK; i++)
		if (trees.items[i].size.values > 0)
			rc = correct(db, &trees.items[i], rows);
	if (rc == SQLITE_OK && pads && rows < ASSUMED_ROWS)
		rc = pad_rows(db, table);
	for (size_t i = 0; i < trees.count && rc == SQLITE_OK; i++)
		rc = store_copy(db, table, &trees.items[i]);
	trees_fini(&trees);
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
	return rc;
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
