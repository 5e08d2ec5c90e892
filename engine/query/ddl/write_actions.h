/*
 * write_actions.h - whether a write or its triggers may run an ON DELETE or ON UPDATE action.
 *
 * Rebuilds and dump-like scripts run some writes with foreign keys off. A later check can find their violations, but
 * cannot make up for an action. As in schema_edit.h, the functions read nothing while *error is set.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_WRITE_ACTIONS_H
#define GRIZZLY_ENGINE_QUERY_DDL_WRITE_ACTIONS_H

#include "common/sql/outline.h"
#include "engine/query/ddl/schema_edit.h"

/* Whether it is an INSERT that neither replaces nor updates rows, into a table without triggers. */
bool write_only_adds_rows(struct query_conn *c, const struct sql_outline *head, const char *table,
			  struct query_error *error);

/* Whether a statement may run an action, and SQLite can prepare it with foreign keys on. *plain_insert remembers the
 * last INSERT without actions, which a dump repeats for each row. Set it to 0 whenever the schema may have changed. */
bool write_needs_actions(struct query_conn *c, const char *sql, uint64_t *plain_insert, struct query_error *error);

#endif
