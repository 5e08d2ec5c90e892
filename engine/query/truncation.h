/*
 * truncation.h - keeps SQLite's truncate optimization on a connection whose rows are watched, or once were.
 *
 * A DELETE without WHERE frees its table's pages without changing them, but only if SQLite compiles it while the
 * connection has no preupdate hook. So the hook is removed before such a statement, unless someone needs each row.
 * The watch is then told that the whole table changes. A trigger may not fire, and its statement writes other rows too,
 * so a DELETE in a trigger truncates only while nobody watches, or if the watch may miss rows. The same holds for the
 * commands of a full-text table.
 */
#ifndef GRIZZLY_ENGINE_QUERY_TRUNCATION_H
#define GRIZZLY_ENGINE_QUERY_TRUNCATION_H

#include "engine/query/conn.h"

/* These enclose the steps of a statement that has may_truncate. The first returns an SQLite result code. */
int truncation_begin(struct query_conn *c, struct statement *s);
void truncation_end(struct query_conn *c);

#endif
