/*
 * local_tables.h - looks up the tables and views that hide a quoted "host:port@table". On the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_LOCAL_TABLES_H
#define GRIZZLY_ENGINE_QUERY_LOCAL_TABLES_H

#include "common/sql/table_refs.h"
#include "engine/query/conn.h"

/* Sets whether c sees a table or view of that name, which may be temporary. */
enum query_code local_tables_look_up(struct query_conn *c, const char *name, bool *found, struct query_error *error);

/* All those names. If the schema cannot be read, a name counts as local, and the
 * statement then reports the error. */
struct local_names local_names_of(struct query_conn *c);

/* sql_find_refs() with those names. */
struct table_refs local_tables_find_refs(struct query_conn *c, const struct query_statement *s);

#endif
