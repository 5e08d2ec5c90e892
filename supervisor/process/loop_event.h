/* loop_event.h - an event of libevent that is embedded in its owner, and whose callback gets only that owner. */
#ifndef GRIZZLY_SUPERVISOR_PROCESS_LOOP_EVENT_H
#define GRIZZLY_SUPERVISOR_PROCESS_LOOP_EVENT_H

#include <event2/event.h>
#include <event2/event_struct.h>

#include "common/base/err.h"

struct loop_event {
	struct event event;
	void (*run)(void *arg);
	void *arg;
};

/* fd and what are those of event_new(). Signals get the highest priority. */
void loop_event_init(struct loop_event *e, struct event_base *base, int fd, short what, void (*run)(void *), void *arg);
/* Makes the event pending. A timer is due after ms; the other events ignore ms. DB_NOMEM. */
enum db_err loop_event_add(struct loop_event *e, uint64_t ms, struct errmsg *em) MUST_CHECK;
void loop_event_cancel(struct loop_event *e); /* before its owner is freed; e may be all zero */

#endif
