/*
 * optimizations.h - turns off the optimizations of SQLite's query planner that are known to give wrong results.
 *
 * SQLite offers this only through sqlite3_test_control(). That interface may change, and a library that is built with
 * SQLITE_UNTESTABLE ignores it. docs/reference/sqlite-faults.md lists the faults.
 */
#ifndef GRIZZLY_COMMON_SQL_OPTIMIZATIONS_H
#define GRIZZLY_COMMON_SQL_OPTIMIZATIONS_H

#include <sqlite3.h>
#include <stdbool.h>

/* The bits of SQLITE_TESTCTRL_OPTIMIZATIONS. */
enum {
	OPTIMIZATION_DISTINCT = 0x10,
	OPTIMIZATION_ORDERED_JOIN = 0x40,
	OPTIMIZATION_OMIT_NOOP_JOIN = 0x100,
	OPTIMIZATION_COUNT_OF_VIEW = 0x200,
	OPTIMIZATION_SEEK_SCAN = 0x20000,
	OPTIMIZATION_BLOOM_FILTER = 0x80000,
	OPTIMIZATION_INDEXED_EXPR = 0x1000000,
	OPTIMIZATION_SUBQUERY_ORDER = 0x10000000,
	OPTIMIZATION_EXISTS_TO_JOIN = 0x40000000,
};

unsigned optimizations_faulty_in(int version); /* pure; version is as sqlite3_libversion_number() */
unsigned optimizations_faulty_on(sqlite3 *db); /* those of them that are off when the connection opens */
/* Turns these off, and all others on, for the statements that SQLite compiles from now on. */
void optimizations_set_off(sqlite3 *db, unsigned bits);

/* Turns off the faulty ones on every connection that this process opens later. It initializes SQLite, and returns its
 * result code. */
int optimizations_install(void);
/* Checks that the bit of each faulty optimization changes how SQLite compiles a statement that uses it. An error counts
 * as false. */
bool optimizations_can_be_turned_off(void);

#endif
