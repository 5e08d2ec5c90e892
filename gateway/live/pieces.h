/*
 * pieces.h - a cache of formatted lines of the change feed, which followers share, and the limits on its memory.
 *
 * A node has one piece_cache, which any thread may use. A piece can be found for as long as it is being sent to any
 * client, and while it is one of the latest.
 */
#ifndef GRIZZLY_GATEWAY_LIVE_PIECES_H
#define GRIZZLY_GATEWAY_LIVE_PIECES_H

#include <sys/queue.h>

#include "common/feed/lines.h"

#define PIECE_BYTES          ((size_t)256 << 10) /* A stored row above this size is "large". */
#define PIECES_SNAPSHOTS_MAX 8

struct piece_cache;

/* The result of one feed_lines_read(). It does not change once it is in the cache. */
struct piece {
	struct feed_lines from, to; /* before and after the read; their `tables` and `role` are not valid */
	struct buf text;

	/* Private. */
	struct piece_cache *cache;
	LIST_ENTRY(piece) listed;
	unsigned references;
	char filter[];
};

struct piece_cache *piece_cache_create(void); /* NULL: out of memory */
void piece_cache_free(struct piece_cache *c); /* NULL is fine; all references have been released */

/* filter is the text of the option `tables`. Both functions return a reference, or NULL. */
struct piece *piece_find(struct piece_cache *c, const struct feed_lines *from, const char *filter);
struct piece *piece_add(struct piece_cache *c, const struct piece *content, const char *filter); /* takes the text */
void piece_release(const void *bytes, size_t len, void *piece); /* an http_release; NULL is fine */

/* Permits limit the work that takes much memory: snapshots and large rows. Large rows are read one at a time, and only
 * while their pieces total less than memory_limits.held_bytes. */
enum piece_permit { PERMIT_NONE, PERMIT_LARGE_ROW, PERMIT_SNAPSHOT };
bool piece_permit_take(struct piece_cache *c, enum piece_permit permit);
void piece_permit_return(struct piece_cache *c, enum piece_permit permit);

#endif
