/*
 * index_check.h - has SQLite compare one index with its table.
 *
 * PRAGMA integrity_check does that on one snapshot (whole_check.c). If it cannot decide, or the log grows too much
 * meanwhile, SELECTs compare a slice of rows or entries at a time, each on a new snapshot (sliced_check.c).
 */
#ifndef GRIZZLY_ENGINE_QUERY_INDEX_CHECK_INDEX_CHECK_H
#define GRIZZLY_ENGINE_QUERY_INDEX_CHECK_INDEX_CHECK_H

#include "common/store/store.h"

enum index_verdict {
	INDEX_INTACT,
	INDEX_WRONG,
	INDEX_UNCHECKED, /* the check has failed, or the index is stale */
	INDEX_GONE,
	INDEX_STOPPED, /* by may_go_on() */
};

struct index_check {
	struct store *store;
	sqlite3 *db; /* a trial connection of schema_conn_open(), which is used only for checks */
	const char *name;
	const char *definition;       /* if not NULL, it replaces the index's text in the schema */
	uint64_t log_bytes_max;       /* a snapshot is given up once the log has grown by this much */
	bool (*may_go_on)(void *arg); /* called for each page and every few rows; it may sleep */
	void *arg;
};

/* Changes nothing. For INDEX_WRONG and INDEX_UNCHECKED, why has the reason. */
enum index_verdict index_check_run(const struct index_check *check, struct errmsg *why);

/* Whether a row of PRAGMA integrity_check is about this index. Pure. */
bool index_is_in_finding(const char *finding, const char *index);

#endif
