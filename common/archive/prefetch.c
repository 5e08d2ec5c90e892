/* prefetch.c - see prefetch.h. Each download has a short-lived thread, and a semaphore limits the requests. */
#include "common/archive/prefetch.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/thread.h"

#define REQUESTS_MAX 16
#define AHEAD_MAX    64 /* more than the requests, so that one slow response does not hold up the others */
#define BYTES_MAX    ((size_t)96 << 20)

struct download {
	struct prefetch *owner;
	struct thread thread;
	size_t index, bytes_max;
	struct prefetched object;
	enum db_err err;
	struct errmsg em;
};

struct prefetch {
	struct bucket *bucket;
	const uint8_t *cluster_id;
	const struct log_plan *plan;
	size_t started, taken;
	size_t bytes; /* of the downloads that are started and not yet released */
	sem_t requests;
	atomic_size_t needed;                 /* downloads from this index on are skipped */
	struct download downloads[AHEAD_MAX]; /* a ring */
};

static void run_download(void *arg)
{
	struct download *d = arg;

	while (sem_wait(&d->owner->requests) != 0)
		; /* interrupted */
	if (d->index < atomic_load(&d->owner->needed)) {
		d->err = bucket_get(d->owner->bucket, d->object.name, d->bytes_max, &d->object.bytes, &d->em);
		if (d->err != DB_OK && d->index < atomic_load(&d->owner->needed))
			atomic_store(&d->owner->needed, d->index); /* the consumer stops at the first error */
	}
	sem_post(&d->owner->requests);
}

/* The consumer allocates the buffers, because malloc would keep freed memory in each thread's arena. */
static void start_downloads(struct prefetch *p)
{
	for (; p->started < p->plan->count && p->started - p->taken < AHEAD_MAX; p->started++) {
		struct download *d = &p->downloads[p->started % AHEAD_MAX];

		d->owner = p;
		d->index = p->started;
		d->bytes_max = (size_t)p->plan->steps[d->index].entry->size;
		log_object_name(p->cluster_id, p->plan->steps[d->index].entry, d->object.name);
		if (p->started > p->taken && (d->bytes_max > BYTES_MAX || p->bytes + d->bytes_max > BYTES_MAX))
			return;
		p->bytes += d->bytes_max;
		if (buf_reserve(&d->object.bytes, d->bytes_max))
			d->err = DB_OK;
		else
			d->err = errmsg_set(&d->em, DB_NOMEM, "no memory for the object \"%s\"", d->object.name);
		if (d->err == DB_OK && thread_start(&d->thread, "download", 0, run_download, d, &d->em) != DB_OK)
			d->err = d->em.err;
	}
}

enum db_err prefetch_next(struct prefetch *p, struct prefetched **out, struct errmsg *em)
{
	struct download *d;

	assert(p->taken < p->plan->count);
	if (p->taken > 0) {
		d = &p->downloads[(p->taken - 1) % AHEAD_MAX];
		p->bytes -= d->bytes_max;
		buf_fini(&d->object.bytes);
	}
	start_downloads(p);
	d = &p->downloads[p->taken++ % AHEAD_MAX];
	thread_join(&d->thread);
	*out = &d->object;
	return d->err == DB_OK ? DB_OK : errmsg_set(em, d->err, "%s", d->em.text);
}

struct prefetch *prefetch_create(struct bucket *bucket, const uint8_t cluster_id[16], const struct log_plan *plan)
{
	struct prefetch *p = calloc(1, sizeof(*p));

	if (p == NULL)
		return NULL;
	*p = (struct prefetch){.bucket = bucket, .cluster_id = cluster_id, .plan = plan, .needed = plan->count};
	sem_init(&p->requests, 0, REQUESTS_MAX);
	return p;
}

void prefetch_free(struct prefetch *p)
{
	if (p == NULL)
		return;
	atomic_store(&p->needed, 0);
	for (size_t i = 0; i < AHEAD_MAX; i++) {
		thread_join(&p->downloads[i].thread);
		buf_fini(&p->downloads[i].object.bytes);
	}
	sem_destroy(&p->requests);
	free(p);
}
