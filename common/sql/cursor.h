/*
 * cursor.h - runs Grizzly's own statements on a SQLite connection.
 *
 *	struct sql_cursor q = sql_open(db, "SELECT name FROM sqlite_schema WHERE type = %Q", type);
 *
 *	while (sql_next(&q))
 *		puts(sql_text(&q, 0));
 *	return sql_close(&q);
 *
 * A cursor keeps its first error and then does nothing, so the caller checks once, at the end. Errors are SQLite's
 * result codes. Formats are those of sqlite3_mprintf(), so pass a finished text with "%s".
 */
#ifndef GRIZZLY_COMMON_SQL_CURSOR_H
#define GRIZZLY_COMMON_SQL_CURSOR_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* `{.stmt = stmt}` is a cursor on a statement that the caller has prepared, and keeps. `{0}` has no rows. */
struct sql_cursor {
	sqlite3_stmt *stmt;
	int rc;
	int bound; /* the number of parameters that have a value */
	bool owns_stmt;
};

struct sql_cursor sql_open(sqlite3 *db, const char *format, ...);
struct sql_cursor sql_vopen(sqlite3 *db, const char *format, va_list ap);
/* Prepares *stmt only if it is NULL. Its owner finalizes it. */
struct sql_cursor sql_open_cached(sqlite3 *db, sqlite3_stmt **stmt, const char *sql);
/* Records rc, unless the cursor has failed before. Returns whether it is still free of errors. */
bool sql_check(struct sql_cursor *q, int rc);

/* Each binds the next parameter. Texts and blobs are borrowed, and a null pointer binds NULL. */
void sql_bind_int(struct sql_cursor *q, int64_t value);
void sql_bind_text(struct sql_cursor *q, const char *text);
void sql_bind_blob(struct sql_cursor *q, const void *bytes, size_t len);
/* Binds the next parameters to `count` columns of another statement's row. */
void sql_bind_columns(struct sql_cursor *q, sqlite3_stmt *row, int first, int count);

/* Returns false after the last row, and after an error. */
bool sql_next(struct sql_cursor *q);
int64_t sql_int(const struct sql_cursor *q, int column);
/* Valid until the next row. Returns "" for NULL, and when the cursor fails for lack of memory. */
const char *sql_text(struct sql_cursor *q, int column);
/* Steps, and copies the row's first value for sqlite3_free(). Returns NULL if there is none, and after an error. */
char *sql_next_text(struct sql_cursor *q);

/* Finalizes or resets the statement. Returns the first error, or SQLITE_OK. */
int sql_close(struct sql_cursor *q);
/* Runs a statement that has no rows, and closes the cursor. */
int sql_run(struct sql_cursor *q);

/* These return the first value of the first row. They return 0 or NULL if there is none, after an error, and if *rc is
 * an error already. rc may be NULL if an error means the same as no row. The text is for sqlite3_free(). */
int64_t sql_query_int(sqlite3 *db, int *rc, const char *format, ...);
char *sql_query_text(sqlite3 *db, int *rc, const char *format, ...);
/* Runs any number of statements. */
int sql_exec(sqlite3 *db, const char *format, ...);
void sql_finalize(void *stmt); /* for a cache of statements, whose errors have been dealt with */
/* A counter of sqlite3_db_status(), which fails only for an unknown one. */
size_t sql_status(sqlite3 *db, int counter);
/* Whether two values have the same type and content. */
bool sql_values_equal(sqlite3_value *a, sqlite3_value *b);
/* Replaces *stmt, which may be NULL, unless it has this text already. Frees sql, which is NULL if memory ran out. */
int sql_prepare(sqlite3 *db, sqlite3_stmt **stmt, char *sql);

#endif
