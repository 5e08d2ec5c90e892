/* library.c - see library.h. */
#include "common/sql/library.h"

#include <string.h>

#include "common/sql/optimizations.h"

#define OLDEST_VERSION 3053004

enum db_err sql_library_start(struct errmsg *em)
{
	if (sqlite3_libversion_number() < OLDEST_VERSION)
		return errmsg_set(em, DB_INVALID,
				  "this program has loaded SQLite %s instead of Grizzly's own libsqlite3.so.0; check "
				  "LD_LIBRARY_PATH, and install the programs with the package or with make install",
				  sqlite3_libversion());
	if (optimizations_install() != SQLITE_OK)
		return errmsg_set(em, DB_NOMEM, "SQLite cannot be initialized");
	return DB_OK;
}

static int note_row(void *is_right, int, char **values, char **)
{
	*(bool *)is_right = values[0] != NULL && strcmp(values[0], "1") == 0;
	return 0;
}

static bool passes(const char *probe)
{
	sqlite3 *db;
	bool is_right = false;
	int rc = sqlite3_open(":memory:", &db);

	if (rc == SQLITE_OK) /* A full temporary directory is no fault of SQLite. */
		rc = sqlite3_exec(db, "PRAGMA temp_store = MEMORY", NULL, NULL, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_exec(db, probe, note_row, &is_right, NULL);
	sqlite3_close(db);
	return rc == SQLITE_OK && is_right;
}

const char *sql_library_find_fault(void)
{
	const char *const *probe = sql_library_probes;

	while (*probe != NULL && passes(*probe))
		probe++;
	return *probe;
}
