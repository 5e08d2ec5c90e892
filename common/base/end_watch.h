/*
 * end_watch.h - ends the process when a step of shutting down takes too long.
 *
 * Ending joins threads and closes sockets of others' code, and one of those may never return: an NNG 1.5 whose
 * connection ended between two reads or writes of one message waits for ever in every later nng_close(). Nothing that
 * such a node would still do is needed, for it is made to be killed at any time; but while the process is there its
 * supervisor waits for it, and starts no other.
 */
#ifndef GRIZZLY_COMMON_BASE_END_WATCH_H
#define GRIZZLY_COMMON_BASE_END_WATCH_H

#include "common/base/thread.h"

struct end_watch {
	const char *step; /* names in the log what hangs */
	unsigned limit_ms;
	int exit_code;
	struct thread thread; /* all zero at first */
};

/* From now on the process has limit_ms to get to thread_stop(&e->thread); else it ends at once, with exit_code.
 * DB_NOMEM: there is no thread for it. */
enum db_err end_watch_start(struct end_watch *e, struct errmsg *em) MUST_CHECK;

#endif
