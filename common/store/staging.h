/*
 * staging.h - pages that are put into the writer's overlay before its transaction begins. Adoptions do that.
 *
 * SQLite takes staged pages for another connection's commit. Unlike a commit, they can be dropped again, and then the
 * next commit would repeat their change counter and schema cookie with other content. A connection that has seen both
 * would keep its cached pages or its parsed schema. Two rules prevent that:
 *
 * (1) Staging and dropping each begin a new epoch. A connection drops its cache before it writes in a new epoch.
 * (2) The schema cookie of dropped pages is never used again.
 *
 * Private to common/store. Owner thread.
 */
#ifndef GRIZZLY_COMMON_STORE_STAGING_H
#define GRIZZLY_COMMON_STORE_STAGING_H

#include <stdbool.h>
#include <stdint.h>

#include "common/store/overlay.h"
#include "common/store/ready_deltas.h"

/* All zero at first. */
struct staging {
	bool is_staged;
	struct ready_deltas deltas; /* of the staged pages */
	uint64_t epoch;
	uint32_t tip_cookie;      /* when pages were last staged */
	uint32_t staged_distance; /* of their cookie from that */
	uint32_t used_cookies;    /* So many cookies after tip_cookie must be skipped. */
};

/* Exchanges the writer's empty overlay with pages, which include page 1. Takes the deltas. */
void staging_begin(struct staging *st, struct overlay *writer, struct overlay *pages, struct ready_deltas *deltas,
		   uint32_t tip_cookie);
/* Empties the writer's overlay if it has staged pages. */
void staging_drop(struct staging *st, struct overlay *writer);

/* Before each seal, for (2). Returns whether the transaction moves the cookie beyond the used ones. */
bool staging_before_seal(struct staging *st, struct overlay *writer);
/* After each successful seal, with that result. */
void staging_after_seal(struct staging *st, bool has_new_cookie);

#endif
