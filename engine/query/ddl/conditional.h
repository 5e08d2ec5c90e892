/*
 * conditional.h - finds out whether CREATE … IF NOT EXISTS or DROP … IF EXISTS has anything to do.
 *
 * Programs send these at each start, so every role that may write can use them while they change nothing. SQLite never
 * executes them for such a role. On the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_CONDITIONAL_H
#define GRIZZLY_ENGINE_QUERY_DDL_CONDITIONAL_H

#include "engine/query/conn.h"

/* For a role that can have no temporary objects. error->code is QUERY_OK unless the lookup has failed. */
bool conditional_ddl_is_no_op(struct query_conn *c, const char *sql, struct query_error *error);

#endif
