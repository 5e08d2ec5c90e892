/*
 * statements.h - runs a statement, or collects it if it belongs to a script's transaction.
 *
 * A script's BEGIN … COMMIT is one batch, unless it grows too large for a request, or has a command in its middle.
 */
#ifndef GRIZZLY_SHELL_SESSION_STATEMENTS_H
#define GRIZZLY_SHELL_SESSION_STATEMENTS_H

#include "shell/session/session.h"

/* sql is one statement. */
enum shell_status statements_run(struct session *s, const char *sql, size_t len);
/* Executes what the batch has collected; its transaction stays open. */
enum shell_status statements_flush(struct session *s);
/* Rolls the batch's transaction back, if there is one. Its remaining statements will be skipped. */
void statements_abort(struct session *s);

#endif
