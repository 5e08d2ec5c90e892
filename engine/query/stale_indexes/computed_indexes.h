/*
 * computed_indexes.h - lists computed and wrong indexes, and full-text tables, with their rows in _grizzly_libraries
 * (index_libraries.h).
 */
#ifndef GRIZZLY_ENGINE_QUERY_STALE_INDEXES_COMPUTED_INDEXES_H
#define GRIZZLY_ENGINE_QUERY_STALE_INDEXES_COMPUTED_INDEXES_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "engine/query/functions/functions.h"

#define ARCHITECTURE_ROW "_grizzly_processor" /* no index can have this name */
#define LIBRARIES_TABLE_SQL                                                                                            \
	"CREATE TABLE IF NOT EXISTS _grizzly_libraries(name TEXT PRIMARY KEY, libraries TEXT, error TEXT, "            \
	"master TEXT) WITHOUT ROWID"

enum computed_state {
	COMPUTED_USABLE,
	COMPUTED_UNRECORDED, /* it has no row */
	COMPUTED_FOREIGN,    /* its libraries or its architecture are other ones, or unknown */
	COMPUTED_FAILED,     /* it could not be rebuilt with this process's libraries */
};

enum computed_kind {
	COMPUTED_ENTRIES,
	COMPUTED_PLAIN, /* no library computes its entries, so it is listed only because it is wrong */
	COMPUTED_FULL_TEXT,
};

struct computed_index {
	char *name;
	char *error; /* empty unless a rebuild has failed */
	sqlite3_int64 root_page;
	enum computed_state state;
	enum computed_kind kind;
	struct library_versions libraries; /* those of this process that its entries depend on */
};

/* Hashes of the names and texts of a schema's tables, and of its indexes that are not computed. */
struct plain_objects {
	uint64_t *hashes; /* ascending */
	size_t count, capacity;
};

struct computed_indexes {
	struct plain_objects
	    plain; /* The next read asks SQLite only about the other indexes, and those of other tables. */
	struct computed_index *items;
	size_t count, capacity;
	size_t stale_count; /* of the items for which computed_index_is_stale() holds */
	bool has_table;
	bool has_own_architecture; /* ARCHITECTURE_ROW exists, and has that of this process */
};

/* A full-text table has no row while a master of release 0.8.0 writes it, and then gives that master's results. */
static inline bool computed_index_is_stale(const struct computed_index *x)
{
	return x->state != COMPUTED_USABLE && (x->kind != COMPUTED_FULL_TEXT || x->state != COMPUTED_UNRECORDED);
}

/* Replaces the content of list, which starts zeroed. Returns an SQLite result code. */
int computed_indexes_read(struct computed_indexes *list, sqlite3 *db);
/* A cheap test before computed_indexes_read(), which reads the whole schema. It is true if the row cannot be read. */
bool computed_indexes_may_have_failed(sqlite3 *db, const char *name);
/* An index that the list lacks is usable. */
const struct computed_index *computed_indexes_find(const struct computed_indexes *list, const char *name);
void computed_indexes_fini(struct computed_indexes *list);

#endif
