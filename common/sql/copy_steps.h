/*
 * copy_steps.h - the steps that copy a database, as the result of one query on the original.
 *
 * An import or a load of a SQLite file runs the query on that file, a dump runs it on the cluster. Indexes come before
 * the rows, so that no single write is long; triggers come after them, so that they do not fire. A virtual table is
 * copied as the tables that hold its data (dumped_tables.h). The cluster's own tables are left out.
 */
#ifndef GRIZZLY_COMMON_SQL_COPY_STEPS_H
#define GRIZZLY_COMMON_SQL_COPY_STEPS_H

#include <sqlite3.h>
#include <stddef.h>

#define BOOKMARK_TABLE "grizzly_import" /* shell/import/load/bookmark.h; it is not copied */

/* With this alias for its table, an INSERT may choose generated ids. It then locks all partitions to check them. */
#define IMPORT_ALIAS "grizzly_import"

/* The ALTER that a row of _grizzly_tables stands for. Its parser takes keywords as names. */
#define COPY_NAME(name)                                                                                                \
	"iif(" name " GLOB '[A-Za-z]*' AND " name " NOT GLOB '*[^A-Za-z0-9_]*', " name ", printf('\"%w\"', " name "))"
#define COPY_ALTER                                                                                                     \
	"'ALTER TABLE ' || " COPY_NAME("g.name") " || iif(g.key IS NULL, ' COPY TO ALL PARTITIONS', "                  \
						 "' PARTITION BY (' || " COPY_NAME("g.key") " || ')')"
#define COPY_FIND_CATALOG "SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_group'"

/* A step whose SQL begins with this is a comment, which says what the copy loses. Such steps come first. */
#define COPY_WARNING "-- "

/* The columns of the result; all are text. */
enum copy_step_column {
	STEP_NAME,    /* of the table, index or view that the step creates or fills; else "" */
	STEP_SQL,     /* a statement for the copy; or, if there are STEP_COLUMNS, a SELECT for the original */
	STEP_COLUMNS, /* into which the SELECT's rows go, as a list for INSERT; else "" */
	STEP_COLUMN_COUNT,
};

enum copy_option {
	COPY_ROWIDS = 1, /* without it, rowids are copied only if a virtual table may refer to them */
	/* The copy is one transaction of a node. Indexes come after the rows, which is faster; the whole database has
	 * its statistics; names are no patterns. */
	COPY_AT_ONCE = 2,
	COPY_FROM_GROUP = 4,   /* the original has a catalog of partitions */
	COPY_PARTITIONING = 8, /* with that: the copy gets the same, so it must be a cluster */
	COPY_NO_STATISTICS = 16,
	COPY_NO_PATTERNS = 32,
};

/* tables: their names, or LIKE patterns with a %; none: the whole database. options: of enum copy_option, or-ed. For
 * sqlite3_free(); NULL when memory is short. */
char *copy_steps_query(char *const *tables, size_t count, unsigned options);
/* The message of a step that is a warning, or NULL. */
const char *copy_step_warning(const char *sql);
/* Returns `"table" VALUES(`, for sqlite3_free(). It includes the step's columns only if one of them is the rowid. */
char *copy_step_into(const char *table, const char *columns);
/* Replaces *stmt by an INSERT with that text and `count` parameters. Returns an SQLite result code. */
int copy_prepare_insert(sqlite3 *db, sqlite3_stmt **stmt, const char *verb, const char *into, size_t count);

#endif
