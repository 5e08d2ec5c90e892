/*
 * library.h - checks the SQLite that this process has loaded.
 *
 * A program finds Grizzly's own SQLite by its run path. If that file is missing, or LD_LIBRARY_PATH names another one,
 * the dynamic linker silently takes a library that may give wrong rows (docs/reference/sqlite-faults.md).
 */
#ifndef GRIZZLY_COMMON_SQL_LIBRARY_H
#define GRIZZLY_COMMON_SQL_LIBRARY_H

#include "common/base/err.h"

/* Refuses a version that is too old. Otherwise initializes SQLite, and calls optimizations_install(). */
enum db_err sql_library_start(struct errmsg *em);

/* Returns the first of the probes that finds its fault, or fails; NULL: none does. */
const char *sql_library_find_fault(void);

/* Generated from scripts/sqlite/faults.sed. A NULL ends it. */
extern const char *const sql_library_probes[];

#endif
