/* statistics_due.c - finds the tables that need new statistics: see statistics.h. It only reads. */
#include "engine/query/statistics/statistics.h"

#include "engine/query/ddl/built_index.h"
#include "engine/query/statistics/statistics_priv.h"
#include "engine/query/statistics/tree_size.h"

int statistics_next_table(sqlite3 *db, char **table)
{
	int rc = SQLITE_OK;
	char *next = sql_query_text(db, &rc,
				    "SELECT min(name) FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0 "
				    "AND ifnull(name > %Q, 1) AND " IS_CLIENTS_NAME,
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
	if (!has_table(db, COPIES) ||
	    sql_query_int(db, rc, "SELECT 1 FROM (" USERS_ROWS ") WHERE tbl = %Q COLLATE NOCASE", table))
		return ORIGIN_USER;
	return ORIGIN_ANALYZE;
}

bool statistics_have_begun(sqlite3 *db, int *rc)
{
	return has_table(db, RUNS) && has_table(db, "sqlite_stat1") &&
	       sql_query_int(db, rc,
			     "SELECT 1 FROM main.sqlite_stat1 CROSS JOIN main." RUNS " USING (tbl) WHERE is_automatic");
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

static bool is_outdated(sqlite3 *db, const char *table, int64_t rows_min, int *rc)
{
	struct trees trees;
	bool is_due = false;

	if (!has_rows(db, table, rows_min, rc))
		return false;
	*rc = trees_read(&trees, db, table);
	for (size_t i = 0; i < trees.count && *rc == SQLITE_OK && !is_due; i++)
		*rc = check_tree(db, table, &trees.items[i], rows_min, &is_due);
	trees_fini(&trees);
	return is_due;
}

static bool is_due_automatically(sqlite3 *db, const char *table, enum origin origin, int *rc)
{
	const bool covers_all = statistics_have_begun(db, rc);

	if (origin == ORIGIN_ANALYZE)
		return is_outdated(db, table, covers_all ? ROWS_MIN : LARGE_ROWS, rc);
	return covers_all || (sql_query_int(db, rc, "SELECT 1 FROM pragma_index_list(%Q, 'main') WHERE name <> %Q",
					    table, BUILT_INDEX_UNFINISHED) &&
			      has_rows(db, table, LARGE_ROWS, rc));
}

/* A client gets true sizes, which the master does not remove. */
static bool is_due_on_request(sqlite3 *db, const char *table, enum origin origin, int *rc)
{
	if (origin == ORIGIN_NONE ||
	    (has_table(db, RUNS) &&
	     sql_query_int(db, rc, "SELECT is_automatic FROM main." RUNS " WHERE tbl = %Q", table)))
		return has_rows(db, table, 1, rc);
	return is_outdated(db, table, 1, rc);
}

int statistics_are_due(sqlite3 *db, const char *table, enum statistics_run run, bool *are_due)
{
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
	*are_due = run == STATISTICS_AUTOMATIC ? is_due_automatically(db, table, origin, &rc)
					       : is_due_on_request(db, table, origin, &rc);
	/* Virtual tables need no statistics for their shadow tables. */
	*are_due =
	    *are_due &&
	    sql_query_int(db, &rc, "SELECT type = 'table' FROM pragma_table_list(%Q) WHERE schema = 'main'", table);
	return rc;
}
