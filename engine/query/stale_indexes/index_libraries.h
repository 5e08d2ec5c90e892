/*
 * index_libraries.h - records which libraries have computed the entries of each index.
 *
 * A computed index is a partial index, or an index on an expression, on a generated column, or on a column
 * with certain defaults (column_defaults.h). Its entries depend on results that change between library versions, such
 * as round(2.675, 2). Such an index is stale for a node with other versions, which must not use it (stale_indexes.h).
 *
 * The table _grizzly_libraries appears with the first computed index, and has a row for each:
 *   libraries  functions_libraries() of the master that built it, with tzdata if it uses a time zone; NULL: unknown
 *   error      why that master could not rebuild it, or NULL
 *   master     the cluster and term of the last master that wrote anything. Releases up to 0.3.0 did not maintain the
 *              table, so it is valid only if this value matches the last write in the log.
 *
 * An index that does not match its table is stale too. It gets a row with unknown libraries, so the master rebuilds it.
 * If it is not computed, it loses that row once it is right.
 *
 * A full-text table has a row too, which says how its REALs were spelled (full_text_repair.h).
 *
 * One more row, ARCHITECTURE_ROW, has the master's functions_architecture() as its libraries. All indexes are stale for
 * a node with another architecture, and also without that row. Masters up to 0.8.0 delete it and the rows of full-text
 * tables, and change the schema version when they do. That matters, because they count fewer indexes as computed.
 *
 * The schema version changes whenever an index becomes stale or usable, so readers can cache the list.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STALE_INDEXES_INDEX_LIBRARIES_H
#define GRIZZLY_ENGINE_QUERY_STALE_INDEXES_INDEX_LIBRARIES_H

#include "common/api/answer.h"

#define INDEX_MASTER_MAX 64

struct query_conn;

/* The state of the writer's connection. */
struct index_libraries {
	char master[INDEX_MASTER_MAX]; /* empty on all other connections */
	bool is_recorded;              /* the table has this master */
	bool is_invalid;               /* the next commit marks all libraries as unknown; do not wait for a write */
	bool is_mixed;                 /* see FULL_TEXT_REPAIR_MIXED */
	bool has_stale;                /* false: no index is stale */
};

/* Makes c the connection that maintains the table. former is the master of the last write. Writes nothing. */
void index_libraries_take_over(struct query_conn *c, const char *former, const char *master);

/* Whether the next commit must update the table. If so, call the other two before and after that commit. */
bool index_libraries_is_due(struct query_conn *c);
enum query_code index_libraries_record(struct query_conn *c, struct query_error *error);
void index_libraries_on_commit(struct query_conn *c);

/* Makes a wrong index stale, in the open transaction. Unless failure is NULL, the index is not rebuilt, and failure says
 * why. */
enum query_code index_libraries_mark_wrong(struct query_conn *c, const char *name, const char *failure,
					   struct query_error *error);

/* Rebuilds the first index that has other libraries, in the open transaction. *is_done: there was none. If that
 * transaction fails, call it again with the message as failure. It then only verifies the index, and records the
 * message if the index is wrong. */
enum query_code index_libraries_rebuild(struct query_conn *c, const char *failure, bool *is_done,
					struct query_error *error);

#endif
