/*
 * guard.h - stops a running statement: too many operations, too much memory, too late, or nobody left to answer.
 *
 * SQLite calls it about every GUARD_PERIOD_OPS virtual-machine steps; when it says stop, the step fails with
 * SQLITE_INTERRUPT and guard.stop tells why. One operation may build a value of many megabytes, so it is also asked
 * whenever SQLite wants that much memory: refused it, the step fails with SQLITE_NOMEM, and guard.stop tells why as
 * well. Functions that take long without memory ask by themselves, and so does the store before each page, for
 * operations that read a whole table (conn.c). Preparing a statement is one long call without any operation,
 * and a short text may grow without end there, by its views and common table expressions: then each
 * allocation counts. Armed only around a client's statements, so that no COMMIT or ROLLBACK of ours is ever
 * interrupted. The thread's memory meter (memory.h) is on for as long. One per connection, on its thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_GUARD_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_GUARD_H

#include <sqlite3.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GUARD_PERIOD_OPS       250
#define GUARD_PERIOD_STEPS     ((size_t)1 << 18) /* of guard_work() */
#define GUARD_ALLOCATION_BYTES (64 << 10)        /* of SQLite's, from which on the guard is asked */

/* Of SQLite's parser and planner, while they prepare a request's statements. */
#define GUARD_BRIEF_ALLOCATIONS 50000    /* 20 ms, about */
#define GUARD_MOST_ALLOCATIONS  30000000 /* what 16 MiB of SQL may take */

enum guard_stop { GUARD_GO, GUARD_OVER_BUDGET, GUARD_TOO_LATE, GUARD_CANCELLED, GUARD_NO_MEMORY };

struct guard {
	bool armed;
	uint64_t ops;             /* since it was armed */
	size_t steps;             /* of guard_work(), not yet counted in ops */
	uint64_t ops_max;         /* 0: no limit */
	uint64_t allocations;     /* while statements were prepared, since it was armed */
	uint64_t allocations_max; /* 0: no limit */
	bool preparing;
	bool is_in_allocator;
	uint64_t deadline_ms;         /* clock_mono_ms(); 0: none */
	const atomic_bool *cancelled; /* NULL: never */
	/* Called whenever the clock is looked at. True: the statement gives way to others (GUARD_OVER_BUDGET). NULL:
	 * never. Arming the guard anew does not change it. */
	bool (*yields)(void *arg);
	void *yields_arg;
	/* Likewise: the connection if it has extensions, else NULL. Their error handling is poor. sqlite-vec crashes on
	 * a failed allocation, so a running statement has a large overdraft. SpatiaLite repeats an interrupted
	 * statement of its own for ever, so each repetition is spared twice as long. */
	sqlite3 *extended;
	uint64_t spared, spared_max; /* times that such a statement was not interrupted */
	bool has_interrupted;        /* since a statement last began */
	enum guard_stop stop;
};

void guard_install(struct guard *g, sqlite3 *db); /* g outlives db's use of it */
void guard_watch(struct guard *g, sqlite3 *db);   /* the same, but g keeps its state */
void guard_arm(struct guard *g, uint64_t ops_max, uint64_t deadline_ms, const atomic_bool *cancelled);
void guard_disarm(struct guard *g);
/* Around statements that a virtual table runs on another connection, with that connection's guard. The first returns
 * the thread's armed guard, or NULL, for the second. */
struct guard *guard_suspend(void);
void guard_resume(struct guard *g);

/* Around each sqlite3_prepare() of a client's statement. It fails with SQLITE_NOMEM when it is to stop. */
void guard_set_preparing(bool preparing);

/* Whether SQLite's allocator has called `yields`, which must not block then: the thread may hold a mutex. */
bool guard_is_in_allocator(void);

/* On a connection with extensions, whenever any statement begins. */
void guard_note_statement(struct guard *g);

/* Asks the clock and the flag at once, the budget aside. */
enum guard_stop guard_check(struct guard *g);

/* Counts ops operations for work beside SQLite. False: the statement is not to begin. */
bool guard_spend(struct guard *g, uint64_t ops);

/* Counts steps, of about a nanosecond each, that an SQL function has done. False: it is to end with SQLITE_INTERRUPT.
 * g may be NULL. */
bool guard_work(struct guard *g, size_t steps);

/* Has SQLite ask the armed guard of a thread before it allocates much there. Once per process, before SQLite is
 * initialized. An SQLite result code. */
int guard_watch_memory(void);

#endif
