/*
 * vector_index.h - CREATE INDEX i ON t(libsql_vector_idx(v)), and vector_top_k('i', q, k).
 *
 * The search is exact: it reads the table, and needs of the index only its column, metric and WHERE. The index itself
 * is an ordinary one on an expression, whose value is the length of the vector, negative for doubles. The function does
 * not know which length the column wants. So after a statement that has called it, the two ends of each vector index
 * are looked at. On the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_VECTOR_INDEX_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_VECTOR_INDEX_H

#include <sqlite3.h>
#include <stdbool.h>

#include "common/api/answer.h"

#define VECTOR_INDEX_FUNCTION "libsql_vector_idx"

struct vector_check {
	bool is_due;           /* the function was called, or the schema has changed */
	bool may_have_copied;  /* an INSERT may have written to an index without calling the function */
	bool has_run_triggers; /* alone, it has the indexes looked at only if a trigger may copy one */
	sqlite3_stmt *stmt;    /* for the indexes of the schema that it was prepared with; the owner finalizes it */

	/* Of the current step. */
	const char *inserts_into; /* borrowed */
	bool has_written;         /* the function was called */
	bool has_searched_target; /* after that, vector_top_k() has read inserts_into */
};

/* Around each step of a client's statement. inserts_into: the table of an INSERT, else NULL. */
void vector_index_begin_step(struct vector_check *check, sqlite3_stmt *stmt, const char *inserts_into);
void vector_index_end_step(struct vector_check *check);

/* Whether it creates a UNIQUE vector index, to which all vectors would be equal. */
bool vector_index_is_unique(const char *statement);

/* An SQLite result code. check outlives db's use of it; NULL: lengths are not checked on this connection. */
int vector_index_install(sqlite3 *db, struct vector_check *check);

/* SQLITE_OK: every vector index is well-formed, and has only vectors of its column's length and type, and the source of
 * an INSERT has not searched the new rows. SQLITE_MISMATCH: error says what is wrong. Else an error of db. Unless
 * is_due is set, only the indexes that the statement may have written to count. It may reset sqlite3_changes64(). */
int vector_index_check(sqlite3 *db, struct vector_check *check, const char *statement, struct query_error *error);

#endif
