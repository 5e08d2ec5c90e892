/* hook_values.c - see hook_values.h. */
#define SQLITE_ENABLE_PREUPDATE_HOOK /* otherwise sqlite3.h does not declare it */
#include "engine/claims/finder/hook_values.h"

#pragma weak sqlite3_preupdate_old
#pragma weak sqlite3_preupdate_new
#pragma weak sqlite3_preupdate_depth

/* The hook of SQLite 3.46 takes a position in the record, and that of 3.54 a cid. The versions between are untested. */
#define POSITIONS_BEFORE 3047000
#define CIDS_SINCE       3054000

/* -1: the hook does not report the column. */
static int hook_index(const struct claim_table *t, const struct sql_column *c)
{
	if (t->virtuals & COLUMN_BIT(c->cid < COLUMN_OTHERS ? c->cid : COLUMN_OTHERS))
		return -1;
	if (c->position == c->cid || sqlite3_libversion_number() >= CIDS_SINCE)
		return c->cid;
	if (!t->sql.has_rowid || c->position == t->sql.rowid_cid || sqlite3_libversion_number() >= POSITIONS_BEFORE)
		return -1;
	return c->position;
}

/* A record of a table WITHOUT ROWID begins with the key. */
static int stored_position(const struct sql_table *t, const struct sql_column *c)
{
	int position = c->position;

	if (t->has_rowid)
		return position;
	if (c->key_position > 0)
		return c->key_position - 1;
	for (const struct sql_column *later = c + 1; later < t->all + t->all_count; later++)
		position += later->key_position > 0;
	return position;
}

uint64_t hook_rounded_columns(const struct claim_table *t)
{
	uint64_t columns = 0;

	for (int cid = 0; (size_t)cid < t->sql.all_count && cid < COLUMN_OTHERS; cid++) {
		const struct sql_column *c = &t->sql.all[cid];
		const size_t position = (size_t)stored_position(&t->sql, c);

		if (cid != t->rowid && !c->is_real && position < t->sql.all_count && t->sql.all[position].is_real)
			columns |= COLUMN_BIT(cid);
	}
	return sqlite3_libversion_number() < CIDS_SINCE ? columns : 0;
}

sqlite3_value *hook_value(sqlite3 *db, const struct claim_table *t, int cid, bool is_old)
{
	const int index = hook_index(t, &t->sql.all[cid]);
	sqlite3_value *v = NULL;

	if (index < 0 || (is_old ? sqlite3_preupdate_old : sqlite3_preupdate_new)(db, index, &v) != SQLITE_OK)
		return NULL;
	return v;
}

bool hook_row_is_nested(sqlite3 *db)
{
	return sqlite3_preupdate_depth(db) > 0;
}
