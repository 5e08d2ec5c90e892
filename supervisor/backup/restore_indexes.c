/* restore_indexes.c - see restore_indexes.h. */
#include "supervisor/backup/restore_indexes.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "common/file/dirs.h"
#include "common/sql/cursor.h"
#include "engine/query/ddl/built_index.h"
#include "engine/query/stale_indexes/computed_indexes.h"
#include "supervisor/backup/sqlite_check.h"

#define NAME_SQL "SELECT quote(name) FROM sqlite_schema WHERE type = 'index' AND name <> ? AND name = ?"
#define MARK_SQL                                                                                                       \
	LIBRARIES_TABLE_SQL "; REPLACE INTO _grizzly_libraries(name) SELECT name FROM sqlite_schema "                  \
			    "WHERE type = 'index' AND name IN (%s)"

static enum db_err open_source(struct sqlite_file *f, const struct restore_source *s, bool writes, struct errmsg *em)
{
	return sqlite_file_open(f, dirs_path("/proc/self/fd/%d", s->fd).text, writes, s->extensions, em);
}

/* Adds the index that a row of integrity_check ends with, if any, to a list of SQL strings. */
static int add_name(sqlite3 *db, sqlite3_stmt **cached, const char *finding, char **names)
{
	const char *at = strstr(finding, "index ");
	struct sql_cursor q = sql_open_cached(db, cached, NAME_SQL);

	sql_bind_text(&q, BUILT_INDEX_UNFINISHED);
	sql_bind_text(&q, at != NULL ? at + strlen("index ") : NULL);
	if (sql_next(&q) && (*names == NULL || strstr(*names, sql_text(&q, 0)) == NULL)) {
		*names = *names == NULL ? sqlite3_mprintf("%s", sql_text(&q, 0))
					: sqlite3_mprintf("%z, %s", *names, sql_text(&q, 0));
		sql_check(&q, *names != NULL ? SQLITE_OK : SQLITE_NOMEM);
	}
	return sql_close(&q);
}

/* SQLITE_ERROR means an unknown collation or function. The nodes then check each index that they can. */
static enum db_err find_wrong(const struct restore_source *s, char **names, struct errmsg *em)
{
	sqlite3_stmt *cached = NULL;
	struct sqlite_file file = {0};
	struct sql_cursor q;
	enum db_err err = open_source(&file, s, false, em);

	if (err == DB_OK) {
		q = sql_open(file.db, "PRAGMA integrity_check(%d)", INT_MAX);
		while (sql_next(&q))
			sql_check(&q, add_name(file.db, &cached, sql_text(&q, 0), names));
		if (sql_close(&q) == SQLITE_ERROR)
			fprintf(stderr, "grizzly-supervisor: the indexes are checked only after the start: %s\n",
				sqlite3_errmsg(file.db));
		else if (q.rc != SQLITE_OK)
			err = errmsg_set(em, DB_CORRUPT, "cannot check the indexes: %s", sqlite3_errstr(q.rc));
	}
	sqlite3_finalize(cached);
	sqlite_file_close(&file);
	return err;
}

static enum db_err mark_stale(struct restore_source *s, const char *names, struct errmsg *em)
{
	struct sqlite_file file = {0};
	enum db_err err = restore_source_make_writable(s, em);

	fprintf(stderr, "grizzly-supervisor: the first start rebuilds these indexes, which are wrong: %s\n", names);
	if (err == DB_OK)
		err = open_source(&file, s, true, em);
	if (err == DB_OK && sql_exec(file.db, MARK_SQL, names) != SQLITE_OK)
		err = errmsg_set(em, DB_IO, "cannot mark the wrong indexes: %s", sqlite3_errmsg(file.db));
	sqlite_file_close(&file);
	return err == DB_OK ? restore_source_measure(s, em) : err;
}

enum db_err restore_indexes_check(struct restore_source *s, struct errmsg *em)
{
	char *names = NULL;
	enum db_err err = find_wrong(s, &names, em);

	if (err == DB_OK && names != NULL)
		err = mark_stale(s, names, em);
	sqlite3_free(names);
	return err;
}
