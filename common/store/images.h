/*
 * images.h - whole pages for readers, where the log holds only what changed in them.
 *
 * A record that changes some bytes of a page is stored as these bytes (common/wal/page_delta.h). Readers need the page:
 * the owner thread makes its image once, in a place of this module, and gives the place back when no reader
 * can come to need it any more. Places lie in chunks; those that are empty go back to the system.
 * The first IMAGES_MEMORY_MAX bytes are memory. When a long read keeps more images than that from being checkpointed,
 * the rest lies in unlinked scratch files, whose blocks are allocated beforehand: a full disk is an error and not a
 * SIGBUS. Any thread; a lock inside.
 */
#ifndef GRIZZLY_COMMON_STORE_IMAGES_H
#define GRIZZLY_COMMON_STORE_IMAGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

#define IMAGES_MEMORY_MAX ((size_t)96 << 20)

struct images;

struct images *images_create(const char *dir); /* where scratch files go; borrowed. NULL: out of memory */
void images_free(struct images *im);           /* NULL is fine; every place must have been given back */

/* While this is allowed, a place for which the disk has no room lies in memory, even beyond IMAGES_MEMORY_MAX. */
void images_exceed_memory(struct images *im, bool is_allowed);

/* The bytes of all places that are held. */
size_t images_held_bytes(struct images *im);

/* A place of WAL_PAGE_SIZE bytes, whatever is in them. *chunk, never 0, is what to give back. DB_FULL, DB_IO, DB_NOMEM.
 */
enum db_err images_take(struct images *im, uint8_t **place, uint32_t *chunk, struct errmsg *em);
void images_give_back(struct images *im, uint8_t *place, uint32_t chunk);

#endif
