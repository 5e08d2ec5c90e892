/* optimizations.c - see optimizations.h. */
#include "common/sql/optimizations.h"

#include <string.h>
#include <xxhash.h>

#include "common/sql/cursor.h"

static const char probe_schema[] = "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b, c);"
				   "CREATE INDEX ab ON t(a, b);"
				   "CREATE INDEX computed ON t(lower(c));"
				   "ANALYZE sqlite_schema;"
				   "INSERT INTO sqlite_stat1 VALUES ('t', 'ab', '3000 4 1');"
				   "ANALYZE sqlite_schema";

/* docs/reference/sqlite-faults.md has the reason for each. */
static const struct optimization {
	unsigned bit;      /* of SQLITE_TESTCTRL_OPTIMIZATIONS */
	const char *probe; /* uses the optimization */
} faulty[] = {
    /* omitting unused joins */
    {0x100, "SELECT x.a FROM t x LEFT JOIN t y ON y.id = x.b"},
    /* counting a UNION ALL */
    {0x200, "SELECT count(*) FROM (SELECT a FROM t UNION ALL SELECT b FROM t)"},
    /* seek-scan */
    {0x20000, "SELECT 1 FROM t WHERE a = 1 AND b IN (1, 2, 3)"},
    /* Bloom filters */
    {0x80000, "SELECT 1 FROM t x JOIN t y USING (c)"},
    /* reading expressions from an index */
    {0x1000000, "SELECT lower(c) FROM t WHERE lower(c) = 'a'"},
    /* keeping a subquery's order */
    {0x10000000, "SELECT c FROM (SELECT c FROM t ORDER BY c LIMIT 9) ORDER BY c"},
    /* EXISTS as a join */
    {0x40000000, "SELECT 1 FROM t x WHERE EXISTS (SELECT 1 FROM t WHERE a = x.id)"},
};

#define FAULTY_COUNT (sizeof(faulty) / sizeof(faulty[0]))

/* Turns these off, and all others on, for the statements that SQLite compiles from now on. */
static void set_off(sqlite3 *db, unsigned bits)
{
	sqlite3_test_control(SQLITE_TESTCTRL_OPTIMIZATIONS, db, bits);
}

static int on_open(sqlite3 *db, char **, const sqlite3_api_routines *)
{
	unsigned bits = 0;

	for (size_t i = 0; i < FAULTY_COUNT; i++)
		bits |= faulty[i].bit;
	set_off(db, bits);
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

	set_off(db, off);
	q = sql_open(db, "EXPLAIN %s", sql);
	while (sql_next(&q)) {
		const char *opcode = sql_text(&q, 1);

		hash = XXH3_64bits_withSeed(opcode, strlen(opcode), hash);
	}
	return sql_close(&q) == SQLITE_OK ? hash : 0;
}

static bool has_effect(sqlite3 *db, const struct optimization *o)
{
	const uint64_t with = hash_opcodes(db, o->probe, 0);
	const uint64_t without = hash_opcodes(db, o->probe, o->bit);

	return with != 0 && without != 0 && with != without;
}

bool optimizations_can_be_turned_off(void)
{
	sqlite3 *db;
	bool can = sqlite3_open(":memory:", &db) == SQLITE_OK && sql_exec(db, "%s", probe_schema) == SQLITE_OK;

	for (size_t i = 0; i < FAULTY_COUNT && can; i++)
		can = has_effect(db, &faulty[i]);
	sqlite3_close(db);
	return can;
}
