/*
 * script_scope.h - BEGIN … COMMIT, savepoints and PRAGMAs in a request, which act for the rest of that request and no
 * longer.
 *
 * Requests share a connection, and its transaction too: the writer runs many in one. So SQLite does not get these
 * statements. BEGIN and SAVEPOINT open savepoints inside the request's own; their names are made from their depth, and
 * cannot clash with ours. PRAGMAs switch settings, which are put back when the request ends, however it ends. (SQLite
 * ignores PRAGMA foreign_keys inside a transaction, but not sqlite3_db_config().) Temporary tables, views and triggers
 * are dropped when the request has succeeded, and undone with everything else when it fails.
 *
 * The request stays one transaction: of two times BEGIN … COMMIT in it both are done or neither. A BEGIN without a
 * COMMIT fails the request.
 */
#ifndef GRIZZLY_ENGINE_QUERY_SCRIPT_SCOPE_H
#define GRIZZLY_ENGINE_QUERY_SCRIPT_SCOPE_H

#include <stdbool.h>
#include <stddef.h>

#include "engine/query/pragmas.h"
#include "common/api/request.h"

struct query_conn;
struct statement;
struct scope_level;

struct script_scope {
	struct scope_level *top;     /* the client's innermost savepoint; NULL: no transaction is open */
	size_t depth;                /* how many there are */
	bool switched[SWITCH_COUNT]; /* differs from what it is between requests */
	const char *last_switched;   /* the last PRAGMA that changed a switch, by name; NULL: none */
	int analysis_limit;          /* 0: none */
	bool temporary;              /* something temporary was created */
	bool temporary_last;         /* by the statement that ran last */
	bool unenforced_inside;      /* foreign keys were turned off inside the open transaction */
	struct dumped_table *dumped; /* see dumped_tables.h */
};

/* Executes a statement whose control is not CONTROL_NONE. */
enum query_code scope_run(struct query_conn *c, enum auth_role role, struct statement *s,
			  struct query_error *error);

/* Notes whether any other statement, which has run, made something temporary. */
void scope_note(struct query_conn *c, const struct statement *s);

/* At the end of a request whose statements all succeeded, before its own savepoint is released: refuses one that leaves
 * a transaction open, or that only sets up things for a next request. wrote: some statement wrote. */
enum query_code scope_finish(struct query_conn *c, bool wrote, struct query_error *error);
/* Sets the error for a request whose last statement creates a temporary object. */
enum query_code scope_refuse_unused_temporary(struct query_error *error);

/* Drops the temporary tables, views and triggers that the request has made; before its savepoint is released. On an
 * error the request must be undone: what stayed would hide the database's own tables from the next request on this
 * connection. */
enum query_code scope_drop_temporary(struct query_conn *c, struct query_error *error);

/* Turns foreign keys on or off until scope_reset(), or until the request switches them. */
void scope_enforce(struct query_conn *c, bool on);

/* For a stream: sets the switches as it left them on another connection; rolls back its open transaction. */
enum query_code scope_set_switches(struct query_conn *c, const bool switched[SWITCH_COUNT], struct query_error *error);
enum query_code scope_roll_back(struct query_conn *c, struct query_error *error);

/* Sets PRAGMA analysis_limit until scope_reset(). As in SQLite, a negative one is ignored. An SQLite result code. */
int scope_limit_analysis(struct query_conn *c, long long limit);

/* Appends the PRAGMA that gives a switch this state. */
void scope_put_switch(struct buf *out, enum pragma_switch which, bool is_switched);

/* Puts everything back: after every request, a failed one only when it has been undone. */
void scope_reset(struct query_conn *c);

/* CONSTRAINT when a deferred foreign key is violated: it would only fail the COMMIT, and with it the requests of
 * others. */
enum query_code scope_check_deferred(struct query_conn *c, struct query_error *error);
bool scope_has_violation(const struct query_conn *c); /* the same without an error */
/* Call it after a write. While SQLite counts a violation, older orphans that get their parent make the count negative.
 * That hides later violations, so c->may_miscount_violations asks for a commit before the next request. */
void scope_note_violations(struct query_conn *c);

#endif
