/*
 * extensions.h - SQLite's loadable extensions: the files of the setting sql.extensions.
 *
 * They are loaded once into a connection without a database. That finds a bad file before anything starts, keeps the
 * libraries in memory, and shows which functions and modules they bring. Afterwards the object is read by any thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_EXTENSIONS_H
#define GRIZZLY_ENGINE_QUERY_EXTENSIONS_H

#include <sqlite3.h>
#include <stdbool.h>

#include "common/config/config.h"

struct extensions; /* NULL wherever one is taken: there are none */

/* Relative paths begin in the working directory. *out is NULL if the list is empty. DB_INVALID: em names the file. */
enum db_err extensions_open(struct extensions **out, const struct config_extensions *files, struct errmsg *em);
void extensions_free(struct extensions *x);

/* Loads them into a connection, whose SQL cannot load any afterwards. */
enum db_err extensions_load(const struct extensions *x, sqlite3 *db, struct errmsg *em);

/* Whether a function that the connection has, or a module, comes from an extension and may be used by clients. */
bool extensions_have_function(const struct extensions *x, const char *name);
bool extensions_have_module(const struct extensions *x, const char *name);
/* Whether an extension defines this function as it is loaded. It fits django_options.is_taken. */
bool extensions_define(const void *extensions, const char *name);
/* The same, but also if it replaces a function of SQLite's, such as like(). */
bool extensions_provide(const struct extensions *x, const char *name);
/* Whether an extension replaces this collation of SQLite's, NOCASE or RTRIM. Its name then says nothing about it. */
bool extensions_replace_collation(const struct extensions *x, const char *name);
/* Whether this function of an extension, or with NULL any of them, is not declared deterministic. */
bool extensions_have_volatile(const struct extensions *x, const char *name);
/* Whether call_tape.h sees the calls of all such functions. */
bool extensions_are_hooked(const struct extensions *x);

#endif
