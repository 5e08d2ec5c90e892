/*
 * counters.h - last_insert_rowid(), changes() and total_changes() as a request sees them.
 *
 * SQLite keeps them for as long as a connection lives, but requests share connections: here they begin at 0 with each
 * request, and go on from statement to statement. One per connection, on the connection's thread.
 *
 * The three functions are replaced by ours. changes() is SQLite's count, which we set with a DELETE from a virtual
 * table, for SQLite has no call that does. Before a statement runs, SQLite's last rowid is set to `unset`, a random
 * value. If that is still there afterwards, the statement has inserted no row, and the answer's last_insert_id is 0.
 */
#ifndef GRIZZLY_ENGINE_QUERY_COUNTERS_H
#define GRIZZLY_ENGINE_QUERY_COUNTERS_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/api/counter_values.h"

struct counters {
	sqlite3 *db;
	int64_t unset;
	int64_t last_rowid;           /* of the request's earlier statements; counts while SQLite's own is `unset` */
	int64_t total_before;         /* SQLite's total_changes when the request began */
	int64_t set_changes;          /* of counters_set(); counts while SQLite's total_changes is set_at_total */
	int64_t set_at_total;         /* -1: it does not count */
	bool is_in_statement;         /* between counters_begin_statement() and its end */
	bool is_capped;               /* SQLite's count stands for a larger set_changes */
	int64_t virtual_rows;         /* that change_nothing deletes */
	sqlite3_stmt *change_nothing; /* NULL until it is needed */
};

/* An SQLite result code. counters_fini() in any case, before db is closed; c outlives db's use of it. */
int counters_init(struct counters *c, sqlite3 *db);
void counters_fini(struct counters *c);

/* Sets all to 0; before a request's first statement, inside its transaction, with SQLite's
 * authorizer at rest. An SQLite result code. */
int counters_begin_request(struct counters *c);

/* The counters of one statement. A statement other than INSERT, UPDATE or DELETE sets only total_changes. */
struct result_counters {
	int64_t changes;
	int64_t total_changes; /* including the rows of its triggers and foreign key actions */
	int64_t last_rowid;    /* 0 unless has_inserted */
	bool has_inserted;
};

/* Around an INSERT, UPDATE or DELETE. The second sets all but total_changes. */
void counters_begin_statement(struct counters *c);
void counters_end_statement(struct counters *c, struct result_counters *result);
/* A deferred foreign key has failed the statement after its end. Only its triggers count then, as in SQLite. */
void counters_undo_statement(struct counters *c, struct result_counters *result);
int64_t counters_total(const struct counters *c); /* total_changes() */

/* Counts an INSERT, UPDATE or DELETE that has run on another connection. Pure. */
void counter_values_add(struct counter_values *values, const struct result_counters *result);

struct counter_values counters_get(const struct counters *c);
void counters_set(struct counters *c, const struct counter_values *values);
/* Call it after opening or closing a savepoint. Full-text tables then write pending terms, which SQLite counts. */
void counters_restore(struct counters *c, const struct counter_values *before);
/* Passes the changes() of counters_set() on to SQLite, which saves and restores it around each trigger. Call it before
 * an INSERT, UPDATE or DELETE, like counters_begin_request(). An SQLite result code. */
int counters_apply(struct counters *c);
/* Sets only SQLite's changes(), in time that grows with the count if that differs. Otherwise like counters_apply(). */
int counters_put_changes(struct counters *c, int64_t rows);

#endif
