/*
 * stale_indexes.h - refuses the statements that would use a stale index (index_libraries.h).
 *
 * SQLite cannot be told to ignore an index. So while one is stale, each statement's program is searched for its root
 * page. Otherwise a read costs one comparison, and a look at the schema version after each commit.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STALE_INDEXES_STALE_INDEXES_H
#define GRIZZLY_ENGINE_QUERY_STALE_INDEXES_STALE_INDEXES_H

#include "common/api/answer.h"
#include "engine/query/stale_indexes/computed_indexes.h"

struct query_conn;
struct statement;

struct stale_indexes {
	struct computed_indexes list;
	sqlite3_stmt *version_stmt;
	bool is_cached; /* list belongs to the next two values */
	int schema_version;
	unsigned data_version;
	bool has_run_ddl;  /* so an unrecorded index may be the connection's own, and not yet committed */
	uint64_t read_lsn; /* of a statement that ended before the list was refreshed, for conn_snapshot_lsn(); or 0 */
};

/* Brings c->indexes.list up to date. Returns an SQLite result code. */
int stale_indexes_refresh(struct query_conn *c);

/* Returns true if an index is stale, and then sets the error that its users get. The reason is
 * QUERY_REASON_STALE_INDEX if any index awaits its rebuild. An unreadable schema counts as having no index. */
bool stale_indexes_find(struct query_conn *c, struct query_error *error);

/* Calls sqlite3_step(), or returns STEP_REFUSED. may_write is as for step_statement(). */
int stale_indexes_step(struct query_conn *c, const struct statement *s, bool may_write);

void stale_indexes_fini(struct stale_indexes *indexes);

#endif
