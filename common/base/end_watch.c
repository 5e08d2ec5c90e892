/* end_watch.c - see end_watch.h. One thread, which waits for the other end or for the time to be up. */
#include "common/base/end_watch.h"

#include <unistd.h>

#include "common/base/log.h"

static void watch(void *arg)
{
	struct end_watch *e = arg;

	if (thread_wait(&e->thread, e->limit_ms)) {
		log_error("%s hangs for %u ms: the process exits at once", e->step, e->limit_ms);
		_exit(e->exit_code);
	}
}

enum db_err end_watch_start(struct end_watch *e, struct errmsg *em)
{
	return thread_start(&e->thread, "end-watch", 0, watch, e, em);
}
