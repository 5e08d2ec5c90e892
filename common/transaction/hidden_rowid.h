/*
 * hidden_rowid.h - which rowids a concurrent transaction does not tell its client.
 *
 * A table with a primary key such as a UUID has rowids as well, which SQLite generates. Two transactions that insert
 * into it get the same one on their snapshots, and if they were shown it, the second COMMIT would be a conflict. Such a
 * rowid is no key of the program's, so the answer has null in its place. On the connection's thread.
 */
#ifndef GRIZZLY_COMMON_TRANSACTION_HIDDEN_ROWID_H
#define GRIZZLY_COMMON_TRANSACTION_HIDDEN_ROWID_H

#include "common/query/conn.h"

/* Whether the table of an INSERT that has just run has a primary key other than its rowid. False when that cannot be
 * found out: a rowid that is shown costs a conflict at most. */
bool rowid_is_hidden(struct query_conn *c, struct statement *s);

#endif
