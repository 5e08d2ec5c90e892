/*
 * table_watch.h - reports the tables that a trial connection uses, while its SQL runs.
 *
 * SQLite reads a b-tree's root page first, so the pages that the store tracks show each table, even one that only a
 * foreign key or a virtual table reads. The preupdate hook shows the writes. Internal tables are left out.
 */
#ifndef GRIZZLY_MASTER_WRITER_TABLE_WATCH_H
#define GRIZZLY_MASTER_WRITER_TABLE_WATCH_H

#include "engine/claims/finder/schema.h"
#include "engine/query/conn.h"

/* All zero at first, except for the first two fields. */
struct table_watch {
	void (*on_use)(void *arg, uint64_t table, bool writes); /* may repeat a table */
	void *arg;

	/* Private. */
	sqlite3 *db;
	const char *last_written; /* SQLite passes the same pointer for all rows of a table */
	struct claim_schema schema;
	struct unread_root {
		uint32_t pgno;
		uint64_t table;
	} * roots;
	size_t root_count, root_capacity;
};

/* Call it in the connection's transaction, before a claim finder begins. Call fini after an error too. */
enum query_code table_watch_begin(struct table_watch *watch, struct query_conn *trial, struct query_error *error);
/* Without this call, a written table is reported as read. */
void table_watch_writes(struct table_watch *watch, struct query_conn *trial);
void table_watch_poll(struct table_watch *watch); /* reports the reads since the last call */
void table_watch_fini(struct table_watch *watch); /* after the connection is closed */

#endif
