/* statistics_priv.h - the tables and queries that this folder's files share. */
#ifndef GRIZZLY_ENGINE_QUERY_STATISTICS_STATISTICS_PRIV_H
#define GRIZZLY_ENGINE_QUERY_STATISTICS_STATISTICS_PRIV_H

#include "common/sql/copy_steps.h"
#include "common/sql/cursor.h"
#include "common/sql/table.h"
#include "engine/query/idempotency/receipts.h"

#define COPIES "_grizzly_statistics"
#define RUNS   "_grizzly_statistics_runs"
#define STATE  "_grizzly_statistics_state"

/* The copy of the row `s` of sqlite_stat1. */
#define ITS_COPY   "main." COPIES " c WHERE c.tbl = s.tbl AND c.idx = ifnull(s.idx, '') AND c.stat = s.stat"
#define USERS_ROWS "SELECT tbl FROM main.sqlite_stat1 s WHERE NOT EXISTS (SELECT 1 FROM " ITS_COPY ")"

#define IS_CLIENTS_NAME                                                                                                \
	"name NOT GLOB 'sqlite_*' AND name NOT GLOB '" RECEIPTS_PREFIX "*' AND name <> '" BOOKMARK_TABLE "'"

/* SQLite assumes 1,048,576 rows for a table without statistics. Beside the true size of a large table, a small one would
 * look like the larger, so automatic runs cover all tables. They record at least so many rows, because the plans for a
 * tiny table are very slow once it has grown. */
#define ROWS_MIN 300

#define LARGE_ROWS 2000 /* no plan for a smaller table is slow */

static inline bool has_table(sqlite3 *db, const char *name)
{
	return sql_table_exists(db, "main", name);
}

static inline bool has_rows(sqlite3 *db, const char *table, int64_t count, int *rc)
{
	return sql_query_int(db, rc, "SELECT 1 FROM main.\"%w\" LIMIT 1 OFFSET %lld", table, (long long)count - 1);
}

bool statistics_have_begun(sqlite3 *db, int *rc); /* whether an automatic run has covered all tables */

#endif
