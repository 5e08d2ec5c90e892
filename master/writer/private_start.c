/* private_start.c - see private_start.h. Cannot fail. */
#include "master/writer/private_start.h"

#include <sys/param.h>

#include "master/writer/time_slice.h"

/* A run opens two connections, which parse about 50 bytes of SQLite's schema objects in a microsecond each. That may
 * take a fifth of the write's time. */
#define SCHEMA_BYTES_PER_US 5
#define RUNS_IN_TIME_LIMIT  3 /* one that is refused, one on the writer thread, and a reserve */
#define WINDOW_SHARE        10

enum private_start private_start_choose(const struct private_start_facts *f)
{
	if (!f->has_idle_thread || f->needed_us < MAX(PRIVATE_START_MIN_US, f->schema_bytes / SCHEMA_BYTES_PER_US))
		return PRIVATE_START_NEVER;
	if (f->is_in_place)
		return PRIVATE_START_NOW;
	if (f->remaining_us / RUNS_IN_TIME_LIMIT < MAX(f->needed_us, f->elapsed_us) || f->is_spoiled ||
	    f->lock_is_in_use)
		return PRIVATE_START_NEVER;
	return f->has_run || f->is_shared || f->others_wait ? PRIVATE_START_NOW : PRIVATE_START_IF_OTHERS_COME;
}

uint64_t private_start_window_us(uint64_t needed_us)
{
	return MAX(SLICE_FIRST_US, needed_us / WINDOW_SHARE);
}
