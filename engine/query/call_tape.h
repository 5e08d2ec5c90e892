/*
 * call_tape.h - records the results of extensions' non-deterministic functions, so that a replay gets them again.
 *
 * A replayed call gets its recorded result only if its inputs are the same: its arguments, and all that it reads from
 * the database. So a tape never hides a change of the data. A function that has read nothing is not called again.
 *
 * SQLite's interface gives the hooks in extension_hooks.c no argument of ours, so the tape in use belongs to the thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_CALL_TAPE_H
#define GRIZZLY_ENGINE_QUERY_CALL_TAPE_H

#include <sqlite3.h>

#include "common/api/request.h"

#define CALL_TAPE_BYTES_MAX ((size_t)8 << 20)

typedef void scalar_function(sqlite3_context *context, int argc, sqlite3_value **argv);

/* The calls of one statement. All zero: an empty tape that records. */
struct call_tape {
	struct buf bytes;
	bool is_replayed;
	bool is_incomplete; /* some call could not be recorded */
	bool has_reads;     /* some call has used the database */
};

/* Rewinds the tape, and uses it for this thread's calls on the connection. NULL ends that. */
void call_tape_use(struct call_tape *tape, sqlite3 *db);

/* Gives the context the function's result, or the recorded one. */
void call_tape_call(scalar_function *function, sqlite3_context *context, int argc, sqlite3_value **argv);

/* These report what a function does. They have no effect unless call_tape_call() is running it with a tape. */
void call_tape_note_result(sqlite3_context *context, const struct query_value *v); /* NULL: it cannot be recorded */
void call_tape_note_subtype(sqlite3_context *context, unsigned subtype);
void call_tape_note_statement(sqlite3_stmt *stmt);
void call_tape_note_row(sqlite3_stmt *stmt);
void call_tape_note_read(const void *bytes, size_t len);

#endif
