/*
 * lock_clause.h - finds FOR [NO KEY] UPDATE [OF table, …] [NOWAIT | SKIP LOCKED], which SQLite does not know.
 *
 * The clause ends a SELECT of a read or of DML, or stands before its LIMIT. Anywhere else it is not recognised, so
 * SQLite reports a syntax error. Pure; any text is safe, and time is linear.
 */
#ifndef GRIZZLY_COMMON_SQL_LOCK_CLAUSE_H
#define GRIZZLY_COMMON_SQL_LOCK_CLAUSE_H

#include "common/base/buf.h"
#include "common/sql/lexer.h"

#define LOCK_CLAUSES_MAX 8 /* of a statement */

enum lock_policy { LOCK_WAIT, LOCK_NOWAIT, LOCK_SKIP };

struct lock_clause {
	const char *select;      /* the keyword that begins its SELECT, or the first one of a compound */
	struct sql_lexer text;   /* the clause */
	struct sql_lexer tables; /* the list after OF; empty if there is none */
	enum lock_policy policy;
};

struct lock_clauses {
	size_t count;
	struct lock_clause at[LOCK_CLAUSES_MAX];
};

/* A quick test of any number of statements. False: none has a clause. */
bool sql_may_have_lock_clause(const char *sql, const char *end);
/* Reads the first statement of the text, and returns whether it has a clause. */
bool sql_find_lock_clauses(struct lock_clauses *out, const char *sql, const char *end);
const struct lock_clause *lock_clauses_find(const struct lock_clauses *all, enum lock_policy policy); /* or NULL */
/* The clause to search next. SKIP LOCKED comes first, because the rows of others may depend on its picks. */
struct lock_clause lock_clauses_next(const struct lock_clauses *all);
/* Whether there is a list after OF, and FROM has all its names outside parentheses. Only then is it certain that the
 * clause locks nothing in a nested join. */
bool lock_tables_are_outermost(struct sql_lexer tables, struct sql_lexer from);

/* Appends the text with spaces in place of its first statement's clauses, so that all positions stay the same. A NUL
 * follows it, outside the buffer's length. */
void sql_put_without_locks(struct buf *out, const char *sql, const char *end);

/* Removes the marks of each comment that has the word `grizzly` and then FOR. A client that asks for advisory locks
 * sends its clauses so. */
void sql_uncomment_locks(char *sql, const char *end);
/* The same for such a statement in a buffer. If it has no clause and is no DML, its main SELECT gets one. False: nothing
 * locks, and the text is of no use. */
bool sql_spell_advisory_locks(struct buf *text, bool is_dml);

#endif
