/* imposter.c - see imposter.h. */
#include "common/sql/imposter.h"

#include "common/sql/cursor.h"

bool sql_has_imposters(void)
{
	return !sqlite3_compileoption_used("UNTESTABLE");
}

int sql_imposter_create(sqlite3 *db, int64_t root_page, const char *create_table)
{
	int rc;

	if (!sql_has_imposters()) /* The statement would make a real table. */
		return SQLITE_ERROR;
	sqlite3_test_control(SQLITE_TESTCTRL_IMPOSTER, db, "main", 1, (int)root_page);
	rc = sql_exec(db, "%s", create_table);
	sqlite3_test_control(SQLITE_TESTCTRL_IMPOSTER, db, "main", 0, 0);
	return rc;
}
