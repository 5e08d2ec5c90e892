/*
 * ready_deltas.h - page deltas that another thread makes before the seal.
 *
 * Every later write waits while a record is written, sent and synced, so a large record gains most from deltas. But the
 * writer would lose as much time by making them. An adoption therefore makes them on the trial's thread.
 *
 * This is only a cache: the seal uses a delta only if both the old and the new page are still those that it was made
 * from. Private to common/store. One thread at a time.
 */
#ifndef GRIZZLY_COMMON_STORE_READY_DELTAS_H
#define GRIZZLY_COMMON_STORE_READY_DELTAS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/store/images.h"
#include "common/wal/record.h"

/* Each delta needs an image on every node until the next checkpoint. So many fit into memory. */
#define READY_DELTAS_MAX (IMAGES_MEMORY_MAX / WAL_PAGE_SIZE)

struct ready_delta {
	uint32_t pgno;
	uint32_t image_chunk; /* from images_take() */
	uint8_t *image;       /* the new page, for readers; NULL once it is taken */
	uint64_t old_hash;
	size_t at, len; /* in ready_deltas.bytes */
};

/* All zero at first, apart from images. */
struct ready_deltas {
	struct images *images;
	struct ready_delta *items; /* ascending by page */
	size_t count, capacity;
	struct buf bytes;
};

/* Adds a page with a higher number than the earlier ones, unless it has changed too much. `old` must be verified.
 * Returns false if the limit is reached, or memory or disk space is short. The earlier deltas stay usable. */
bool ready_deltas_add(struct ready_deltas *d, uint32_t pgno, const uint8_t *old, const uint8_t *page);
/* Finds the delta that turns the page with old_hash into `page`. The caller then owns out->image. */
bool ready_deltas_take(struct ready_deltas *d, uint32_t pgno, uint64_t old_hash, const uint8_t *page,
		       struct ready_delta *out);
void ready_deltas_fini(struct ready_deltas *d);

#endif
