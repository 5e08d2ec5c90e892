/*
 * rebuild_drop.h - keeps DROP TABLE from changing the table's children.
 *
 * Any DROP may belong to a rebuild, in which a migration gives the table's name to a new table. So it runs with foreign
 * keys off, and their check is postponed: at the end of the transaction, no child may have lost its parent row.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_REBUILD_DROP_H
#define GRIZZLY_ENGINE_QUERY_DDL_REBUILD_DROP_H

#include "engine/query/conn.h"

typedef int rebuild_step_fn(struct query_conn *c, const struct statement *s, enum auth_role role, bool may_write);

/* Whether an earlier DROP makes rebuild_step() necessary for every INSERT, UPDATE and DELETE. */
bool rebuild_watches_writes(const struct query_conn *c);
/* Wraps the first step of an admin's statement whose has_head is set. Returns a code of step.h. */
int rebuild_step(struct query_conn *c, const struct statement *s, rebuild_step_fn *step);

/* Call it before a client's transaction commits. After an error nothing has changed, so the client can go on. */
enum query_code rebuild_finish(struct query_conn *c, struct query_error *error);

#endif
