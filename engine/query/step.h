/*
 * step.h - sqlite3_step() for a client's statement, with what SQLite does not do itself: ALTER COLUMN, the lengths in
 * vector indexes, the watch over extensions, the change feed's schema events, table rebuilds, and a partition's checks.
 *
 * An extension may run SQL of its own, even inside a SELECT, as SpatiaLite's AddGeometryColumn() does. Such SQL needs
 * the same role as the client's would, and a write must reach the writer. An extension may also swallow the errors of
 * its SQL, so an interruption or a denial fails the statement here. On the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STEP_H
#define GRIZZLY_ENGINE_QUERY_STEP_H

#include "engine/query/conn.h"

/* Result codes beside SQLite's. After each, the caller must roll back to a savepoint from before the statement. */
#define STEP_REFUSED (SQLITE_ABORT | 0x7E00) /* c->refusal is the error; conn_error() knows that */
#define STEP_WRITES  (SQLITE_ABORT | 0x7F00) /* an extension wanted to write, which the statement may not here */
/* Like STEP_REFUSED, for an error of the change feed. It fails a stream's whole transaction, as the store's limit
 * does. */
#define STEP_NOT_CAPTURED (SQLITE_ABORT | 0x7D00)

/* Whether the statement's conflict clause decides what remains of it after this error. SQLite can stop in the middle of
 * a row for any other error, including a wrong type in a STRICT table, or a child row that a cascade has missed. */
static inline bool step_is_conflict(int rc)
{
	return (rc & 0xFF) == SQLITE_CONSTRAINT && rc != SQLITE_CONSTRAINT_DATATYPE &&
	       rc != SQLITE_CONSTRAINT_FOREIGNKEY;
}

/* For a connection that has extensions. */
void step_watch_extensions(struct query_conn *c);

/* The authorizer has entered its phase for the statement. may_write: whether the caller keeps what it writes.
 * c->authorizer.nested_role tells afterwards whether an extension has written. */
int step_statement(struct query_conn *c, const struct statement *s, enum auth_role role, bool may_write);

/* Resets the statement, and adds its work to c->work. */
void step_reset(struct query_conn *c, struct statement *s);

/* If s drops or alters a table, tells c->row_watch with the operation SQLITE_DROP_TABLE, because the preupdate hook
 * reports no rows then. step_statement() does so itself. An SQLite result code. */
int step_report_changed_table(struct query_conn *c, const struct statement *s);

#endif
