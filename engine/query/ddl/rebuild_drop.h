/*
 * rebuild_drop.h - keeps the DROP TABLE of a rebuild (rebuild.h) from changing the table's children.
 *
 * Such a DROP runs with foreign keys off. If a table has the name again at the end of the transaction, no child may
 * have lost its parent row. Otherwise it was no rebuild, and its foreign key actions run then. They are refused instead
 * if an earlier transaction has made the copy, because the RENAME probably follows in a later one.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_REBUILD_DROP_H
#define GRIZZLY_ENGINE_QUERY_DDL_REBUILD_DROP_H

#include "engine/query/conn.h"

typedef int rebuild_step_fn(struct query_conn *c, const struct statement *s, enum auth_role role, bool may_write);

/* Whether a postponed DROP makes rebuild_step() necessary for every INSERT, UPDATE and DELETE. */
bool rebuild_watches_writes(const struct query_conn *c);
/* Wraps the first step of an admin's statement whose has_head is set. Returns a code of step.h. */
int rebuild_step(struct query_conn *c, const struct statement *s, rebuild_step_fn *step);

/* Call it before a client's transaction commits. After an error nothing has changed, so the client can go on. */
enum query_code rebuild_finish(struct query_conn *c, struct query_error *error);

#endif
