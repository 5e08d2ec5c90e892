/* waiter.h - lets the owner of a thread run other work while that thread waits for another cluster. */
#ifndef GRIZZLY_FEDERATION_REMOTE_WAITER_H
#define GRIZZLY_FEDERATION_REMOTE_WAITER_H

#include <stdbool.h>
#include <stddef.h>

struct remote_waiter {
	/* That thread calls it before and after a wait, with the memory of its fetched rows. It may be NULL. */
	void (*set_waiting)(void *arg, bool is_waiting, size_t row_bytes);
	void *arg;
};

#endif
