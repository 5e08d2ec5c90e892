/*
 * space.h - gets disk space back from the nodes that keep old log on a file system.
 *
 * Every node removes old log when little space is free (common/wal/retention.h). To ask for more than they leave free,
 * a process occupies the free space with an unlinked file until enough has come together. This needs no messages, so it
 * also reaches the nodes of other clusters.
 *
 * That has no effect under a quota that statvfs() does not show, or on ZFS, where fallocate() occupies nothing. There the
 * process demands space by a lock on its working directory, which the nodes of that data directory see.
 *
 * Any thread; the functions block.
 */
#ifndef GRIZZLY_COMMON_FILE_SPACE_H
#define GRIZZLY_COMMON_FILE_SPACE_H

#include <stdbool.h>
#include <stdint.h>

#define SPACE_PATIENCE_MS 1500u /* even an idle node reacts to a shortage within this time */

struct space_request {
	const char *dir;
	uint64_t bytes;
	uint64_t reserve_bytes;      /* must be free in addition, and is never occupied */
	bool (*is_needless)(void *); /* optional; true ends the wait with success */
	void *arg;
	uint64_t shortfall_max; /* if more than this is lacking, it fails at once; 0: the size of the file system */
};

/* Whether this errno means a full disk or an exhausted quota. */
bool space_is_lacking(int error);
/* Demands space until the returned descriptor is closed. -1: it cannot. */
int space_demand(const char *dir);
/* Whether a process demands space on dir's file system, however much seems to be free. */
bool space_is_demanded(const char *dir);
/* Returns the free bytes of dir's file system, or UINT64_MAX if it does not tell. */
uint64_t space_free_bytes(const char *dir);
/* Waits until the space is free, without reserving it. False: no more has come free for SPACE_PATIENCE_MS. */
bool space_reclaim(const struct space_request *request);
/* Extends a file in dir that ends at offset, and reclaims space if necessary. Returns what posix_fallocate() does. */
int space_allocate(const char *dir, int fd, uint64_t offset, uint64_t bytes);

#endif
