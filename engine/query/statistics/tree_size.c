/* tree_size.c - see tree_size.h. */
#include "engine/query/statistics/tree_size.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "common/sql/cursor.h"
#include "engine/query/ddl/built_index.h"

#define SAMPLED_PAGES  12
#define FAR_OFF_FACTOR 5 /* an estimate alone can be off by a factor of 2 */

/* A few values come and go all the time, such as the states in a queue. */
static bool is_far_off(int64_t a, int64_t b)
{
	return MAX(a, b) / FAR_OFF_FACTOR >= MAX(MIN(a, b), 2);
}

bool tree_size_is_far_off(struct tree_size then, struct tree_size now)
{
	return is_far_off(then.entries, now.entries) || is_far_off(then.values, now.values);
}

/* dbstat lists the pages depth first. The path to the first leaf gives the number of leaves. The prefix makes
 * SQLite pass over a user's table named dbstat. */
int tree_estimate_entries(sqlite3 *db, const char *name, int64_t *entries)
{
	struct sql_cursor q =
	    sql_open(db, "SELECT pagetype = 'leaf', ncell FROM temp.dbstat('main') WHERE name = %Q LIMIT %d", name,
		     SAMPLED_PAGES);
	int64_t leaves = 1, sampled_leaves = 0, cells = 0;

	while (sql_next(&q)) {
		if (sql_int(&q, 0)) {
			sampled_leaves++;
			cells += sql_int(&q, 1);
		} else if (sampled_leaves == 0) {
			leaves = MIN(leaves * (sql_int(&q, 1) + 1), (int64_t)UINT32_MAX);
		}
	}
	*entries = sampled_leaves > 0 ? leaves * cells / sampled_leaves : leaves;
	return sql_close(&q);
}

/* Seeks from each value to the next lower one. NULL comes last, and counts as a value, as it does for ANALYZE. */
static int count_values(sqlite3 *db, const char *table, const char *index, const char *column, int64_t *values)
{
	char *select = sqlite3_mprintf("SELECT %s FROM main.\"%w\" AS t INDEXED BY \"%w\"", column, table, index);
	int rc = select != NULL ? SQLITE_OK : SQLITE_NOMEM;

	*values = sql_query_int(db, &rc,
				"WITH RECURSIVE v(x) AS (SELECT +(%s ORDER BY 1 DESC) UNION ALL "
				"SELECT (%s WHERE %s < +v.x ORDER BY 1 DESC) FROM v WHERE x NOT NULL LIMIT %d) "
				"SELECT min(count(x) + ((%s ORDER BY 1) IS NULL), %d) FROM v",
				select, select, column, TREE_VALUES_MAX, select, TREE_VALUES_MAX);
	sqlite3_free(select);
	return rc;
}

/* column: the first of the index, as SQL; "" if its values cannot be counted. */
static int add(struct trees *t, sqlite3 *db, const char *index, bool is_table, const char *column)
{
	struct tree *tree;
	int rc;

	if (!ARRAY_RESERVE(t->items, t->capacity, t->count + 1))
		return SQLITE_NOMEM;
	tree = &t->items[t->count++];
	*tree = (struct tree){0};
	if (index != NULL) {
		if ((tree->index = sqlite3_mprintf("%s", index)) == NULL)
			return SQLITE_NOMEM;
		tree->idx = is_table ? t->table : tree->index;
	}
	rc = tree_estimate_entries(db, is_table ? t->table : index, &tree->size.entries);
	if (rc != SQLITE_OK || column[0] == '\0')
		return rc;
	return count_values(db, t->table, index, column, &tree->size.values);
}

int trees_read(struct trees *t, sqlite3 *db, const char *table)
{
	enum { NAME, IS_PARTIAL, IS_TABLE, COLUMN };
	static const char list[] =
	    "SELECT l.name, partial, origin = 'pk' AND -1 NOT IN (SELECT cid FROM pragma_index_xinfo(l.name, 'main')), "
	    "iif(partial OR cid < 0, '', format('t.\"%%w\" COLLATE \"%%w\"', c.name, coll)) "
	    "FROM pragma_index_list(%Q, 'main') l CROSS JOIN pragma_index_xinfo(l.name, 'main') c "
	    "WHERE seqno = 0 AND l.name <> '" BUILT_INDEX_UNFINISHED "'";
	struct sql_cursor q = sql_open(db, list, table);
	bool has_all_rows = false;

	*t = (struct trees){.table = table};
	while (sql_next(&q)) {
		has_all_rows |= !sql_int(&q, IS_PARTIAL);
		sql_check(&q, add(t, db, sql_text(&q, NAME), sql_int(&q, IS_TABLE), sql_text(&q, COLUMN)));
	}
	return sql_close(&q) != SQLITE_OK || has_all_rows ? q.rc : add(t, db, NULL, true, "");
}

void trees_fini(struct trees *t)
{
	for (size_t i = 0; i < t->count; i++)
		sqlite3_free(t->items[i].index);
	free(t->items);
}
