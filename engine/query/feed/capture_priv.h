/*
 * capture_priv.h - the state of a capture, shared by its files.
 *
 * capture.c follows transactions and stores their events. capture_rows.c makes the events of rows, and capture_schema.c
 * those of the schema and of renamed or dropped rows. capture_shadow.c removes those of a dump's shadow tables.
 * capture_keys.c stores for Kafka the rows whose key an ALTER changes.
 *
 * A hook cannot fail its statement. So the first error is kept, and fails the statement when its step returns. It
 * remains until a rollback to an earlier savepoint, and until then the batch cannot commit.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FEED_CAPTURE_PRIV_H
#define GRIZZLY_ENGINE_QUERY_FEED_CAPTURE_PRIV_H

#include "common/feed/table.h"
#include "common/sql/outline.h"
#include "engine/query/feed/capture.h"
#include "engine/query/feed/capture_buffer.h"

/* The state at a savepoint. */
struct capture_mark {
	struct capture_offset end;
	uint64_t committed_bytes, repeated_bytes;
	bool has_failed, has_barrier;
};

/* A CREATE, ALTER or DROP that is running. */
struct capture_ddl {
	sqlite3_stmt *stmt; /* NULL: there is none */
	const char *sql;
	bool is_top_level; /* it is the client's statement, not one of an extension */
	bool creates;
	bool hides_rows;             /* the rows that it changes make no events */
	int64_t version, last_rowid; /* of sqlite_schema, before it */
};

/* The table of a running RENAME TO or DROP TABLE; otherwise all zero. */
struct capture_leaving {
	struct sql_table table;
	struct buf description;      /* its 'T' entry, if the events omit its rows */
	char *new_name;              /* NULL for a DROP */
	bool is_emptied;             /* each of its rows has a delete event */
	struct capture_offset start; /* of those events */
};

/* The table of a running ALTER that names a column of its key; otherwise all zero. */
struct capture_keys {
	struct sql_table table;
	struct buf old_rows; /* `data` with a delete for each row */
	uint64_t room;       /* for those bytes, and again for the new rows */
	bool has_rows;       /* old_rows is complete */
};

struct capture {
	struct query_conn *c;
	capture_prune_fn *prune;
	void *prune_arg;
	const struct feed_settings *settings; /* may be NULL */
	uint64_t transaction_bytes_max; /* the option event_bytes_max, even while a partition's commit lifts that */
	sqlite3_stmt *join, *newest, *insert;
	struct query_error error;
	bool is_group, is_moving;

	/* The open batch. */
	bool has_joined; /* the virtual table takes part in the transaction */
	bool has_ddl, has_dumped_tables;
	bool has_barrier;   /* the open transaction began with one */
	uint32_t statement; /* then the number of the client's statement, from 1 */
	struct capture_buffer buffer;
	uint64_t committed_bytes;   /* the end of the last commit event */
	uint64_t repeated_bytes;    /* of the events for renamed and dropped rows */
	struct capture_mark *marks; /* by the savepoint's level */
	size_t mark_capacity;
	struct capture_ddl ddl;
	struct capture_leaving leaving;
	struct capture_keys keys;

	struct captured_table *tables; /* the most recently used one is first */
	bool tables_are_stale;
	struct captured_table *pending; /* if set, the last event lacks its new row, which SQLite has yet to write */
	size_t pending_offset;          /* of that event in buffer.tail */
};

/* capture.c */

/* The settings of the client's statement, while the capture runs its own. */
struct capture_saved {
	enum authorizer_phase phase;
	int length_limit;
};

/* The capture's own statements run between these two calls, without the authorizer's checks or a limit on length. */
struct capture_saved capture_enter(struct capture *cp);
void capture_leave(struct capture *cp, struct capture_saved saved);
/* Returns whether there is no error, after checking rc, the buffer's allocations and the transaction's size. */
bool capture_check(struct capture *cp, int rc);
enum query_code capture_result(struct capture *cp, struct query_error *error); /* the same check, as a client's error */
/* Calls capture_buffer_begin_event(). Returns false after an error. */
bool capture_begin_event(struct capture *cp, const struct buf *description);

/* capture_rows.c */

void capture_finish_pending(struct capture *cp); /* selects the new row that the last event lacks, if any */
/* Adds an insert or a delete event for each row. Returns false after an error, or if it stopped at bytes_max. */
bool capture_all_rows(struct capture *cp, const char *table, enum feed_op op, uint64_t bytes_max);
void capture_forget_tables(struct capture *cp);

/* capture_schema.c */

/* Returns how many of the batch's bytes do not count towards feed.keep_bytes. */
uint64_t capture_uncounted_bytes(struct capture *cp);

/* capture_keys.c. Call these between capture_enter() and capture_leave(). */

/* Before a client's ALTER TABLE. room is the most bytes of old rows. */
void capture_keys_begin(struct capture *cp, const struct sql_outline *head, uint64_t room);
void capture_keys_end(struct capture *cp, bool has_event); /* directly after its schema event, if it has one */

/* capture_shadow.c */

/* Removes the events of tables that have since become the shadow tables of a dump's virtual tables. */
void capture_remove_shadow_events(struct capture *cp);

#endif
