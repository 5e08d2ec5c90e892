/*
 * wakeups.h - the queue of transactions whose waits have ended. Any thread adds to it, with any lock held, and one HTTP
 * worker tells their routers. A lost wakeup only costs time, because a router also repeats its step by itself.
 */
#ifndef GRIZZLY_PARTITION_CLAIMS_WAKEUPS_H
#define GRIZZLY_PARTITION_CLAIMS_WAKEUPS_H

#include <pthread.h>

#include "gateway/front_request.h"

struct wakeup {
	uint64_t claimant;
	unsigned partition; /* its router, unless is_end */
	bool is_end;        /* a thread that is no worker has ended the transaction, which has row locks there */
};

typedef void wakeup_sender(struct front_worker *w, struct wakeup wakeup);

/* Private. */
struct wakeups {
	pthread_mutex_t mutex;
	struct wakeup *items;
	size_t count, capacity;
	struct front_worker *worker;
	wakeup_sender *send;
	struct http_task task; /* is posted while there are items */
};

void wakeups_init(struct wakeups *q);
void wakeups_fini(struct wakeups *q);
void wakeups_set_sender(struct wakeups *q, struct front_worker *w, wakeup_sender *send); /* NULL: the worker stops */
void wakeups_add(struct wakeups *q, struct wakeup wakeup);

#endif
