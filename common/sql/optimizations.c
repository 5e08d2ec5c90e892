/* optimizations.c - see optimizations.h. */
#include "common/sql/optimizations.h"

#include <limits.h>
#include <string.h>
#include <xxhash.h>

#include "common/sql/cursor.h"

static const char probe_schema[] = "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b, c);"
				   "CREATE INDEX ab ON t(a, b);"
				   "CREATE INDEX computed ON t(lower(c));"
				   "ANALYZE sqlite_schema;"
				   "INSERT INTO sqlite_stat1 VALUES ('t', 'ab', '3000 4 1');"
				   "ANALYZE sqlite_schema";

/* `before` is the first version that was tested without finding the fault. */
static const struct fault {
	unsigned bit;
	int since, before;
	const char *probe; /* uses the optimization */
} faults[] = {
    {OPTIMIZATION_BLOOM_FILTER, 0, 3046001, "SELECT 1 FROM t x JOIN t y USING (c)"},
    {OPTIMIZATION_SEEK_SCAN, 0, 3054001, "SELECT 1 FROM t WHERE a = 1 AND b IN (1, 2, 3)"},
    {OPTIMIZATION_OMIT_NOOP_JOIN, 0, 3054001, "SELECT x.a FROM t x LEFT JOIN t y ON y.id = x.b"},
    {OPTIMIZATION_DISTINCT, 0, 3054001, "SELECT DISTINCT a FROM t"},
    {OPTIMIZATION_ORDERED_JOIN, 0, 3054001, "SELECT 1 FROM t x LEFT JOIN t y ON y.a = x.id ORDER BY x.id, y.b"},
    {OPTIMIZATION_COUNT_OF_VIEW, 3042000, 3054001, "SELECT count(*) FROM (SELECT a FROM t UNION ALL SELECT b FROM t)"},
    {OPTIMIZATION_INDEXED_EXPR, 0, INT_MAX, "SELECT lower(c) FROM t WHERE lower(c) = 'a'"},
    {OPTIMIZATION_SUBQUERY_ORDER, 3047000, 3054001, "SELECT c FROM (SELECT c FROM t ORDER BY c LIMIT 9) ORDER BY c"},
    {OPTIMIZATION_EXISTS_TO_JOIN, 3051000, 3054001, "SELECT 1 FROM t x WHERE EXISTS (SELECT 1 FROM t WHERE a = x.id)"},
};

#define FAULT_COUNT (sizeof(faults) / sizeof(faults[0]))

unsigned optimizations_faulty_in(int version)
{
	unsigned bits = 0;

	for (size_t i = 0; i < FAULT_COUNT; i++)
		if (version >= faults[i].since && version < faults[i].before)
			bits |= faults[i].bit;
	return bits;
}

/* DISTINCT is wrong only with statistics, and our databases in memory have none. An ordered join is wrong only with
 * DISTINCT, so engine/query/statistics/distinct_switch.h turns it off for single statements. */
unsigned optimizations_faulty_on(sqlite3 *db)
{
	const unsigned bits =
	    optimizations_faulty_in(sqlite3_libversion_number()) & ~(unsigned)OPTIMIZATION_ORDERED_JOIN;
	const char *file = sqlite3_db_filename(db, "main");

	return file != NULL && file[0] != '\0' ? bits : bits & ~(unsigned)OPTIMIZATION_DISTINCT;
}

void optimizations_set_off(sqlite3 *db, unsigned bits)
{
	sqlite3_test_control(SQLITE_TESTCTRL_OPTIMIZATIONS, db, bits);
}

static int on_open(sqlite3 *db, char **message, const sqlite3_api_routines *api)
{
	(void)message;
	(void)api;
	optimizations_set_off(db, optimizations_faulty_on(db));
	return SQLITE_OK;
}

int optimizations_install(void)
{
	return sqlite3_auto_extension((void (*)(void))on_open);
}

/* Two different programs may have the same length. Returns 0 after an error. */
static uint64_t hash_opcodes(sqlite3 *db, const char *sql, unsigned off)
{
	struct sql_cursor q;
	uint64_t hash = 0;

	optimizations_set_off(db, off);
	q = sql_open(db, "EXPLAIN %s", sql);
	while (sql_next(&q)) {
		const char *opcode = sql_text(&q, 1);

		hash = XXH3_64bits_withSeed(opcode, strlen(opcode), hash);
	}
	return sql_close(&q) == SQLITE_OK ? hash : 0;
}

static bool has_effect(sqlite3 *db, const struct fault *fault)
{
	const uint64_t with = hash_opcodes(db, fault->probe, 0);
	const uint64_t without = hash_opcodes(db, fault->probe, fault->bit);

	return with != 0 && without != 0 && with != without;
}

bool optimizations_can_be_turned_off(void)
{
	const unsigned faulty = optimizations_faulty_in(sqlite3_libversion_number());
	sqlite3 *db;
	bool can = sqlite3_open(":memory:", &db) == SQLITE_OK && sql_exec(db, "%s", probe_schema) == SQLITE_OK;

	for (size_t i = 0; i < FAULT_COUNT && can; i++)
		can = (faults[i].bit & faulty) == 0 || has_effect(db, &faults[i]);
	sqlite3_close(db);
	return can;
}
