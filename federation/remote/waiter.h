/* waiter.h - lets the owner of a thread run other work while that thread waits for another cluster. */
#ifndef GRIZZLY_FEDERATION_REMOTE_WAITER_H
#define GRIZZLY_FEDERATION_REMOTE_WAITER_H

#include <stdbool.h>

struct remote_waiter {
	void (*set_waiting)(void *arg, bool is_waiting); /* on that thread, before and after a wait; may be NULL */
	void *arg;
};

#endif
