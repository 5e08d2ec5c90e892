/* hook_values.c - see hook_values.h. */
#define SQLITE_ENABLE_PREUPDATE_HOOK /* otherwise sqlite3.h does not declare it */
#include "engine/claims/finder/hook_values.h"

sqlite3_value *hook_value(sqlite3 *db, const struct claim_table *t, int cid, bool is_old)
{
	sqlite3_value *v = NULL;

	if ((t->virtuals & COLUMN_BIT(cid < COLUMN_OTHERS ? cid : COLUMN_OTHERS)) != 0 ||
	    (is_old ? sqlite3_preupdate_old : sqlite3_preupdate_new)(db, cid, &v) != SQLITE_OK)
		return NULL;
	return v;
}

bool hook_row_is_nested(sqlite3 *db)
{
	return sqlite3_preupdate_depth(db) > 0;
}
