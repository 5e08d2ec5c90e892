/*
 * dump.h - a snapshot as a script, like that of `sqlite3 .dump`. Every value reads back exactly.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DUMP_DUMP_H
#define GRIZZLY_ENGINE_QUERY_DUMP_DUMP_H

#include "engine/query/exec.h"

/* Takes one row of a table. It has set the dump's error if it returns false. */
typedef bool dump_row_fn(void *arg, const struct query_value *values, size_t count);

struct query_dump {
	char *const *tables; /* these with their indexes and triggers, as far as they exist */
	size_t table_count;  /* 0: the whole database */
	bool keeps_rowids;
	const atomic_bool *cancelled;
	struct query_sink sink; /* gets all of the script */
	/* For a group of several partitions: runs a SELECT in all of them, at the same moment for every call. */
	enum query_code (*read_group)(void *arg, const char *select, dump_row_fn *take, void *take_arg,
				      struct query_error *error);
	void *read_arg;
};

/* c only reads. After an error the script lacks its COMMIT. */
enum query_code query_dump(struct query_conn *c, const struct query_dump *dump, struct query_error *error);

#endif
