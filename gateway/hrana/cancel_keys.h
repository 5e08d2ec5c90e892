/*
 * cancel_keys.h - the cancel keys of this master's running requests, and the keys that were cancelled. Any thread.
 *
 * A client that is interrupted may have no baton for its transaction. So it sends a random key with its requests, by
 * which POST /cancel finds them. A cancel can overtake its request, so a cancelled key refuses later requests.
 */
#ifndef GRIZZLY_GATEWAY_HRANA_CANCEL_KEYS_H
#define GRIZZLY_GATEWAY_HRANA_CANCEL_KEYS_H

#include "common/api/activity.h"

#define CANCEL_BUCKETS         512
#define CANCEL_KEYS_PER_BUCKET 8

/* It is a part of a request, and begins zeroed. */
struct cancellable {
	uint64_t key; /* 0: the request has none */

	/* Private. */
	uint64_t activity_id;
	bool is_listed;
	LIST_ENTRY(cancellable) listed;
};

struct cancel_bucket {
	LIST_HEAD(, cancellable) running;
	uint64_t cancelled[CANCEL_KEYS_PER_BUCKET]; /* a ring */
	size_t cancelled_count;
};

/* All zero at first, but for the mutex, which its owner initializes. */
struct cancel_keys {
	pthread_mutex_t mutex;
	struct cancel_bucket buckets[CANCEL_BUCKETS];
};

/* The same text gives each token another key. 0: the text is NULL or invalid. */
uint64_t cancel_key_of(const char *text, const char *token);

/* It may be called again for the same request. False: the key was cancelled, so the request must not run. */
bool cancel_keys_enter(struct cancel_keys *all, struct cancellable *c, uint64_t activity_id);
void cancel_keys_leave(struct cancel_keys *all, struct cancellable *c); /* also if it has not entered */

/* Tells the key's requests to stop. Call it again until it returns true, which says that all have left. */
bool cancel_keys_cancel(struct cancel_keys *all, uint64_t key, struct activities *activities);

#endif
