/*
 * extension_hooks.h - loads an extension so that call_tape.h sees the calls of its non-deterministic functions.
 *
 * SQLite has no hook for function calls. But an extension reaches SQLite through a table of routines that its entry
 * point receives, so it gets a copy in which some are replaced. Extensions keep that table in a global variable, so
 * there is one for the process. Any thread may call these functions.
 */
#ifndef GRIZZLY_ENGINE_QUERY_EXTENSION_HOOKS_H
#define GRIZZLY_ENGINE_QUERY_EXTENSION_HOOKS_H

#include <sqlite3.h>

#include "common/base/buf.h"

typedef int extension_entry(sqlite3 *db, char **error, const sqlite3_api_routines *routines);

/* Finds the entry point as SQLite does. NULL: only sqlite3_load_extension() can load the file, or say why not. */
extension_entry *extension_hooks_find_entry(const char *path);

/* As sqlite3_load_extension(). Appends the name of each hooked function and a newline to `hooked`, which may be NULL. */
int extension_hooks_load(extension_entry *entry, sqlite3 *db, struct buf *hooked, char **error);

#endif
