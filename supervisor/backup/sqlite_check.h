/* sqlite_check.h - opens a database file outside of a node, and has SQLite check it. */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_SQLITE_CHECK_H
#define GRIZZLY_SUPERVISOR_BACKUP_SQLITE_CHECK_H

#include <sqlite3.h>

#include "engine/query/extensions.h"

struct sqlite_file {
	sqlite3 *db;
	struct extensions *extensions;
};

/* Opens it with the functions and extensions of a node, which its constraints and indexes may call. Call
 * sqlite_file_close() also after an error. */
enum db_err sqlite_file_open(struct sqlite_file *f, const char *path, bool writes,
			     const struct config_extensions *names, struct errmsg *em);
void sqlite_file_close(struct sqlite_file *f);

/* Runs quick_check, or integrity_check if full is true. db must not write afterwards: it has false collations in place
 * of those that it lacks. DB_CORRUPT: em says what is wrong. */
enum db_err sqlite_check(sqlite3 *db, bool full, struct errmsg *em);

#endif
