/* test_library.c - the SQLite of this build has none of the faults that scripts/sqlite/faults.sed lists. */
#include <sqlite3.h>

#include "common/sql/library.h"
#include "tests/unit/unit.h"

UNIT_TEST(no_probe_finds_its_fault)
{
	const char *probe;

	UNIT_EQ(sql_library_start(NULL), DB_OK);
	CU_ASSERT_PTR_NOT_NULL(sql_library_probes[0]);
	probe = sql_library_find_fault();
	UNIT_STR_EQ(probe != NULL ? probe : "", "");
	sqlite3_reset_auto_extension();
}
