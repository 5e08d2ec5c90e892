/* vtab.h - allocates the tables and cursors of virtual table modules. Their structs begin with SQLite's. */
#ifndef GRIZZLY_COMMON_SQL_VTAB_H
#define GRIZZLY_COMMON_SQL_VTAB_H

#include <sqlite3.h>
#include <stdlib.h>

/* For xConnect: declares the table, and allocates a struct of zeros. */
static inline int vtab_connect(sqlite3 *db, const char *create, size_t size, sqlite3_vtab **out)
{
	const int rc = sqlite3_declare_vtab(db, create);

	return rc == SQLITE_OK && (*out = calloc(1, size)) == NULL ? SQLITE_NOMEM : rc;
}

/* A table whose content does not matter, because its module exists for the calls that it gets. */
struct vtab_dummy {
	sqlite3_vtab base;
	void *aux; /* of sqlite3_create_module() */
};

static inline int vtab_connect_dummy(sqlite3 *db, void *aux, int, const char *const *, sqlite3_vtab **out, char **)
{
	const int rc = vtab_connect(db, "CREATE TABLE x(a)", sizeof(struct vtab_dummy), out);

	if (rc == SQLITE_OK)
		((struct vtab_dummy *)*out)->aux = aux;
	return rc;
}

static inline int vtab_disconnect(sqlite3_vtab *table)
{
	free(table);
	return SQLITE_OK;
}

/* For xOpen. */
static inline int vtab_open(size_t size, sqlite3_vtab_cursor **out)
{
	return (*out = calloc(1, size)) != NULL ? SQLITE_OK : SQLITE_NOMEM;
}

#endif
