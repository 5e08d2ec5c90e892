/* guard.c - see guard.h. Cannot fail. */
#include "engine/query/functions/guard.h"

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "engine/query/functions/table_function.h"

/* Work that takes about as long as one operation. */
#define STEPS_OF_AN_OP 16
#define BYTES_OF_AN_OP 64 /* of new memory */

#define ALLOCATIONS_PERIOD 1024 /* between two questions while a statement is prepared: some 0.3 ms */

#define BLOCK_HEADER_BYTES 16 /* what malloc() adds to each block */
#define OVERDRAFT_BYTES    (2 << 20)

/* SQLite's own allocator, and the armed guard of this thread. SQLite passes no context to its memory functions. */
static sqlite3_mem_methods memory;
static _Thread_local struct guard *running;

enum guard_stop guard_check(struct guard *g)
{
	if (g->stop == GUARD_NO_MEMORY)
		return g->stop;
	if (g->cancelled != NULL && atomic_load_explicit(g->cancelled, memory_order_relaxed))
		g->stop = GUARD_CANCELLED;
	else if (g->deadline_ms != 0 && clock_mono_ms() >= g->deadline_ms)
		g->stop = GUARD_TOO_LATE;
	else if (g->yields != NULL && g->yields(g->yields_arg))
		g->stop = GUARD_OVER_BUDGET;
	return g->stop;
}

void guard_note_statement(struct guard *g)
{
	if (g->has_interrupted) {
		g->spared_max = 2 * g->spared_max + 1;
		g->spared = 0;
	}
	g->has_interrupted = false;
}

/* Whether an extension may be running a statement inside the client's. */
static bool is_nested(sqlite3 *db)
{
	unsigned busy = 0;

	for (sqlite3_stmt *s = sqlite3_next_stmt(db, NULL); s != NULL; s = sqlite3_next_stmt(db, s))
		busy += sqlite3_stmt_busy(s) && !table_function_runs(s);
	return busy > 1;
}

/* Counts ops more operations. True: the statement is to stop. */
static bool count(struct guard *g, uint64_t ops)
{
	if (!g->armed)
		return false;
	g->ops += ops;
	if (g->ops_max != 0 && g->ops > g->ops_max && g->stop != GUARD_NO_MEMORY)
		g->stop = GUARD_OVER_BUDGET;
	if (guard_check(g) == GUARD_GO)
		return false;
	if (g->spared < g->spared_max && is_nested(g->extended)) {
		g->spared++;
		return false;
	}
	return g->has_interrupted = true;
}

static int on_progress(void *arg)
{
	return count(arg, GUARD_PERIOD_OPS);
}

bool guard_spend(struct guard *g, uint64_t ops)
{
	return !count(g, ops);
}

bool guard_work(struct guard *g, size_t steps)
{
	if (g == NULL)
		return true;
	g->steps += steps;
	if (g->steps < GUARD_PERIOD_STEPS)
		return true;
	steps = g->steps;
	g->steps = 0;
	return !count(g, steps / STEPS_OF_AN_OP);
}

/* One more allocation of a statement that is being prepared. */
static bool count_allocation(struct guard *g)
{
	g->allocations++;
	if (g->allocations_max != 0 && g->allocations > g->allocations_max) {
		g->stop = GUARD_OVER_BUDGET;
		return true;
	}
	return g->allocations % ALLOCATIONS_PERIOD == 0 && guard_check(g) != GUARD_GO;
}

static bool counts_as_too_much(int bytes)
{
	if (running->preparing && count_allocation(running))
		return true;
	return bytes >= GUARD_ALLOCATION_BYTES && count(running, (uint64_t)bytes / BYTES_OF_AN_OP) &&
	       (running->preparing || running->extended == NULL);
}

static inline bool refuses(int bytes)
{
	bool is_refused;

	if (running == NULL || (!running->preparing && bytes < GUARD_ALLOCATION_BYTES))
		return false;
	running->is_in_allocator = true;
	is_refused = counts_as_too_much(bytes);
	running->is_in_allocator = false;
	return is_refused;
}

bool guard_is_in_allocator(void)
{
	return running != NULL && running->is_in_allocator;
}

/* The overdraft lets most statements reach the progress handler, and lets SQLite roll them back. */
static int64_t on_excess(void)
{
	running->stop = GUARD_NO_MEMORY;
	if (!running->armed)
		return INT64_MAX;
	return running->extended != NULL ? memory_get_limits()->request_bytes / 4 : OVERDRAFT_BYTES;
}

/* The allocator rounds sizes up, so the meter learns a block's size afterwards. */
static void *watched_malloc(int bytes)
{
	void *block = refuses(bytes) ? NULL : memory.xMalloc(bytes);

	if (block == NULL || memory_charge(memory.xSize(block) + BLOCK_HEADER_BYTES))
		return block;
	memory.xFree(block);
	return NULL;
}

static void watched_free(void *block)
{
	memory_charge(-(memory.xSize(block) + BLOCK_HEADER_BYTES));
	memory.xFree(block);
}

static void *watched_realloc(void *old, int bytes)
{
	void *block;

	if (refuses(bytes) || !memory_charge(bytes - memory.xSize(old)))
		return NULL;
	block = memory.xRealloc(old, bytes);
	memory_charge(memory.xSize(block != NULL ? block : old) - bytes); /* an excess stops the statement later */
	return block;
}

int guard_watch_memory(void)
{
	sqlite3_mem_methods watched;
	int rc = sqlite3_config(SQLITE_CONFIG_GETMALLOC, &memory);

	if (rc != SQLITE_OK)
		return rc;
	watched = memory;
	watched.xMalloc = watched_malloc;
	watched.xFree = watched_free;
	watched.xRealloc = watched_realloc;
	return sqlite3_config(SQLITE_CONFIG_MALLOC, &watched);
}

void guard_set_preparing(bool preparing)
{
	if (running != NULL)
		running->preparing = preparing;
}

void guard_install(struct guard *g, sqlite3 *db)
{
	guard_disarm(g);
	guard_watch(g, db);
}

void guard_watch(struct guard *g, sqlite3 *db)
{
	sqlite3_progress_handler(db, GUARD_PERIOD_OPS, on_progress, g);
}

void guard_arm(struct guard *g, uint64_t ops_max, uint64_t deadline_ms, const atomic_bool *cancelled)
{
	*g = (struct guard){.armed = true,
			    .ops_max = ops_max,
			    .deadline_ms = deadline_ms,
			    .cancelled = cancelled,
			    .yields = g->yields,
			    .yields_arg = g->yields_arg,
			    .extended = g->extended};
	if (running != NULL)
		memory_meter_stop();
	running = g;
	memory_meter_start(on_excess);
}

void guard_disarm(struct guard *g)
{
	*g = (struct guard){.yields = g->yields, .yields_arg = g->yields_arg, .extended = g->extended};
	if (running != g)
		return;
	running = NULL;
	memory_meter_stop();
}

struct guard *guard_suspend(void)
{
	struct guard *g = running;

	running = NULL;
	if (g != NULL)
		memory_meter_stop();
	return g;
}

void guard_resume(struct guard *g)
{
	running = g;
	if (g != NULL)
		memory_meter_start(on_excess);
}
