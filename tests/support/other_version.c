/* other_version.c - preloaded, it makes SQLite claim another version, and print a REAL with 15 digits as 3.46 does. */
#include <dlfcn.h>
#include <sqlite3.h>
#include <stddef.h>

#define DBCONFIG_FP_DIGITS 1023 /* The system's header may lack it. */

const char *sqlite3_libversion(void)
{
	return "3.99.0";
}

int sqlite3_open_v2(const char *name, sqlite3 **db, int flags, const char *vfs)
{
	__typeof__(sqlite3_open_v2) *open_database = dlsym(RTLD_NEXT, "sqlite3_open_v2");
	__typeof__(sqlite3_db_config) *configure = dlsym(RTLD_NEXT, "sqlite3_db_config");
	const int rc = open_database(name, db, flags, vfs);

	return rc == SQLITE_OK ? configure(*db, DBCONFIG_FP_DIGITS, 15, (int *)NULL) : rc;
}
