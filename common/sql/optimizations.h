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

/* Turns off the faulty ones on every connection that this process opens later. It initializes SQLite, and returns its
 * result code. */
int optimizations_install(void);
/* Checks that the bit of each faulty optimization changes how SQLite compiles a statement that uses it. An error counts
 * as false. */
bool optimizations_can_be_turned_off(void);

#endif
