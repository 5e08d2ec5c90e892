/*
 * kept_state.h - what SQLite keeps for a connection, and the server only for a request. Pure.
 *
 * The shell sends PRAGMAs such as foreign_keys before each write. It knows last_insert_rowid() and changes() from
 * earlier responses, and writes them into the statement.
 */
#ifndef GRIZZLY_SHELL_SESSION_KEPT_STATE_H
#define GRIZZLY_SHELL_SESSION_KEPT_STATE_H

#include "common/base/buf.h"
#include "shell/session/statement_facts.h"

#define CHANGES_UNKNOWN (-1) /* the last change was part of a script's transaction */
#define CHANGES_LOST    (-2) /* and that transaction has ended, so the server does not know it either */

enum { KEPT_FOREIGN_KEYS, KEPT_DEFER_FOREIGN_KEYS, KEPT_PRAGMA_COUNT = 5 };

/* Zero: the server's defaults. */
struct kept_pragmas {
	bool changed[KEPT_PRAGMA_COUNT];
};

/* False: the statement does not set one of them. */
bool kept_pragmas_set(struct kept_pragmas *p, const struct statement_facts *facts);
/* If the statement sets one of them to any value, gives that one its default. */
void kept_pragmas_reset(struct kept_pragmas *p, const struct statement_facts *facts);
/* Whether the statement names one that keeps its value if it is set inside a transaction. */
bool kept_pragmas_outlive_transaction(const struct statement_facts *facts);
/* If the statement asks for one of them, appends a SELECT of its value and returns true. */
bool kept_pragmas_put_query(const struct kept_pragmas *p, const struct statement_facts *facts, struct buf *out);
/* Appends a statement for each that is not at its default, and returns their number. */
size_t kept_pragmas_put(const struct kept_pragmas *p, struct buf *out);

/* Appends the statement with these values in it. False: it calls total_changes() or changes(), and neither the shell
 * nor the server knows the value. */
bool kept_counters_put(int64_t last_rowid, int64_t changes, bool in_transaction, const char *sql, size_t len,
		       struct buf *out);

#endif
