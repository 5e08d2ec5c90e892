/*
 * needs.h - lists the rights that SQL needs, from its text alone.
 *
 * SQLite's authorizer cannot do this: it misses tables (common/sql/table_walk.h), and reports those behind views and
 * triggers, which need no rights. Pure; any text is safe, and time is linear.
 */
#ifndef GRIZZLY_ENGINE_RIGHTS_NEEDS_H
#define GRIZZLY_ENGINE_RIGHTS_NEEDS_H

#include "common/auth/table_roles.h"
#include "common/sql/lexer.h"

enum need_kind {
	NEED_TABLE,     /* `right` on a table, view or table-valued function */
	NEED_CTE,       /* the statement reads a common table expression (CTE) of this name */
	NEED_COMMAND,   /* an INSERT names a column like its table, as the commands of a full-text table do */
	NEED_FUNCTION,  /* the name stands before a parenthesis, so it may also be a keyword */
	NEED_PRAGMA,    /* `name` is the keyword */
	NEED_STATEMENT, /* no read, DML, PRAGMA, conditional DDL or transaction control; its first word */
	NEED_REMOTE,    /* host:port@table */
	NEED_UNKNOWN,   /* the text is not understood at this token */
};

struct need {
	enum need_kind kind;
	enum table_right right;
	struct sql_token name; /* without its schema */
	const char *end;       /* of the statement */
};

struct need_handler {
	/* It may be asked twice about a name, and a name that it refuses may still turn out to be a CTE. */
	bool (*allows)(void *arg, const struct need *need);
	void *arg;
};

/* Takes the next statement of a text that is not blank. False: the handler's last call has refused it. */
bool needs_take_statement(struct sql_lexer *text, const struct need_handler *handler);

#endif
