/*
 * load.h - loads a script of any size, or replaces the database by a SQLite file, in a transaction of its own.
 *
 * No page of a file is taken over. Its schema is created under the rules for an admin's statements, and its rows are
 * inserted. So its page size, encoding and journal mode do not matter, and a crafted file cannot damage the database.
 * The cluster's own tables stay as they are, and those of the file are ignored.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DUMP_LOAD_H
#define GRIZZLY_ENGINE_QUERY_DUMP_LOAD_H

#include "engine/query/dump/dump.h"

struct query_load {
	uint8_t *bytes; /* borrowed, with a NUL behind them; the header of a file is changed */
	size_t len;
	const atomic_bool *cancelled;          /* stops and undoes it; may be NULL */
	bool resets_feed;                      /* the change feed is on, and a file makes its positions GONE */
	int64_t last_insert_id, rows_affected; /* set by a script, as its last statements left them */
};

bool query_load_is_file(const struct query_load *load);

/* On a connection that writes, outside a batch. Commits; after an error nothing has changed. */
enum query_code query_load(struct query_conn *c, struct query_load *load, uint64_t deadline_ms,
			   struct query_error *error);
/* The same with what source sees in the place of a file. Of dump, it uses `cancelled` and read_group(). */
enum query_code query_load_from(struct query_conn *c, struct query_conn *source, const struct query_dump *dump,
				struct query_error *error);
/* Drops everything but the cluster's own tables, in a batch without foreign keys. */
enum query_code query_drop_all(struct query_conn *c, struct query_error *error);

#endif
