/* affinity.h - the affinity that SQLite gives a column of a declared type ("Datatypes In SQLite", 3.1). Pure. */
#ifndef GRIZZLY_COMMON_SQL_AFFINITY_H
#define GRIZZLY_COMMON_SQL_AFFINITY_H

#include <stdbool.h>
#include <string.h>

enum sql_affinity {
	SQL_AFFINITY_INTEGER,
	SQL_AFFINITY_TEXT,
	SQL_AFFINITY_BLOB,
	SQL_AFFINITY_REAL,
	SQL_AFFINITY_NUMERIC
};

static inline enum sql_affinity sql_affinity(const char *type)
{
	if (strcasestr(type, "INT") != NULL)
		return SQL_AFFINITY_INTEGER;
	if (strcasestr(type, "CHAR") != NULL || strcasestr(type, "CLOB") != NULL || strcasestr(type, "TEXT") != NULL)
		return SQL_AFFINITY_TEXT;
	if (type[0] == '\0' || strcasestr(type, "BLOB") != NULL)
		return SQL_AFFINITY_BLOB;
	if (strcasestr(type, "REAL") != NULL || strcasestr(type, "FLOA") != NULL || strcasestr(type, "DOUB") != NULL)
		return SQL_AFFINITY_REAL;
	return SQL_AFFINITY_NUMERIC;
}

static inline enum sql_affinity sql_column_affinity(const char *type, bool is_strict)
{
	return is_strict && strcasecmp(type, "ANY") == 0 ? SQL_AFFINITY_BLOB : sql_affinity(type);
}

/* A type that has the affinity. */
static inline const char *sql_affinity_type(enum sql_affinity affinity)
{
	return (const char *const[]){"INT", "TEXT", "BLOB", "REAL", "NUM"}[affinity];
}

#endif
