/* wakeups.c - see wakeups.h. */
#include "partition/claims/wakeups.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/container.h"

static void send_all(struct http_task *task)
{
	struct wakeups *q = CONTAINER_OF(task, struct wakeups, task);
	struct wakeup *items;
	size_t count;

	pthread_mutex_lock(&q->mutex);
	items = q->items;
	count = q->count;
	q->items = NULL;
	q->count = q->capacity = 0;
	pthread_mutex_unlock(&q->mutex);
	for (size_t i = 0; i < count && q->worker != NULL; i++) /* Only this thread changes the worker. */
		q->send(q->worker, items[i]);
	free(items);
}

void wakeups_add(struct wakeups *q, struct wakeup wakeup)
{
	pthread_mutex_lock(&q->mutex);
	if (q->worker != NULL && ARRAY_RESERVE(q->items, q->capacity, q->count + 1)) {
		q->items[q->count++] = wakeup;
		if (q->count == 1)
			http_worker_post(q->worker->worker, &q->task);
	}
	pthread_mutex_unlock(&q->mutex);
}

void wakeups_set_sender(struct wakeups *q, struct front_worker *w, wakeup_sender *send)
{
	pthread_mutex_lock(&q->mutex);
	q->worker = w;
	q->send = send;
	pthread_mutex_unlock(&q->mutex);
}

void wakeups_init(struct wakeups *q)
{
	*q = (struct wakeups){.task.run = send_all};
	pthread_mutex_init(&q->mutex, NULL);
}

void wakeups_fini(struct wakeups *q)
{
	pthread_mutex_destroy(&q->mutex);
	free(q->items);
}
