/* loop_event.c - see loop_event.h. */
#include "supervisor/process/loop_event.h"

static void on_event(evutil_socket_t, short, void *arg)
{
	const struct loop_event *e = arg;

	e->run(e->arg);
}

void loop_event_init(struct loop_event *e, struct event_base *base, int fd, short what, void (*run)(void *), void *arg)
{
	*e = (struct loop_event){.run = run, .arg = arg};
	event_assign(&e->event, base, fd, what, on_event, e); /* both calls fail only for invalid arguments */
	if ((what & EV_SIGNAL) != 0)
		event_priority_set(&e->event, 0);
}

enum db_err loop_event_add(struct loop_event *e, uint64_t ms, struct errmsg *em)
{
	const struct timeval after = {(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)};

	if (event_add(&e->event, event_get_fd(&e->event) < 0 ? &after : NULL) != 0)
		return errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	return DB_OK;
}

void loop_event_cancel(struct loop_event *e)
{
	if (e->run != NULL)
		event_del(&e->event);
}
