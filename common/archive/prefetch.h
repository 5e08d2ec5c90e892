/*
 * prefetch.h - downloads the objects of a plan ahead of the one thread that consumes them in order.
 *
 * At most 16 requests run at a time. The objects that are held in memory have at most 96 MiB together, unless a single
 * one is larger.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_PREFETCH_H
#define GRIZZLY_COMMON_ARCHIVE_PREFETCH_H

#include "common/archive/log_objects.h"

struct prefetch;

struct prefetched {
	char name[OBJECT_NAME_MAX];
	struct buf bytes;
};

/* Borrows its arguments. Returns NULL if memory is short. */
struct prefetch *prefetch_create(struct bucket *bucket, const uint8_t cluster_id[16], const struct log_plan *plan);
void prefetch_free(struct prefetch *p); /* waits for the requests that have begun; NULL is allowed */

/* Waits for the next object. *out is valid, and may be modified, until the next call. The errors are bucket_get()'s,
 * and no call may follow one. */
enum db_err prefetch_next(struct prefetch *p, struct prefetched **out, struct errmsg *em) MUST_CHECK;

#endif
