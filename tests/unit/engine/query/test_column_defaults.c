/* test_column_defaults.c - which defaults make an index depend on SQLite's version. */
#include "engine/query/stale_indexes/column_defaults.h"
#include "tests/unit/unit.h"

#define TEXT SQL_AFFINITY_TEXT
#define REAL SQL_AFFINITY_REAL

UNIT_TEST(ordinary_defaults_cost_no_rebuild)
{
	static const char *const texts[] = {
	    "", "0", "-12", "NULL", "'new'", "''", "'1'", "CURRENT_TIMESTAMP", "datetime('now')"};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		CU_ASSERT(column_default_is_stable(texts[i], TEXT) && column_default_is_stable(texts[i], REAL));
	CU_ASSERT(column_default_is_stable("false", SQL_AFFINITY_NUMERIC));
	CU_ASSERT(column_default_is_stable("'0.1'", TEXT));
}

UNIT_TEST(any_other_default_depends_on_the_library)
{
	static const char *const texts[] = {"9007199254740993", "0.1", "-1e3", "0x10", "CAST(1.5 AS TEXT)",
					    "(FALSE)",          "-",   "- 1",  "-(1)", "-TRUE"};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		CU_ASSERT(!column_default_is_stable(texts[i], TEXT) && !column_default_is_stable(texts[i], REAL));
	CU_ASSERT_FALSE(column_default_is_stable("FALSE", TEXT));
	CU_ASSERT_FALSE(column_default_is_stable("'0.1'", REAL));
}
