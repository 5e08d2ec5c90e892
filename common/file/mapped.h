/*
 * mapped.h - accesses a mapped file where that may fail.
 *
 * A load raises SIGBUS if the disk does not deliver the page. So does a store if the file system has no block for it,
 * and a copy-on-write file system needs a new block even to overwrite. Any thread.
 */
#ifndef GRIZZLY_COMMON_FILE_MAPPED_H
#define GRIZZLY_COMMON_FILE_MAPPED_H

#include <stdbool.h>
#include <stddef.h>

/* Returns the result of use(arg), or false if SIGBUS has ended it. So it must not lock or allocate anything. */
bool mapped_try(bool (*use)(const void *arg), const void *arg);
/* Like memcpy(). False: SIGBUS has ended it. */
bool mapped_copy(void *to, const void *from, size_t len);
/* For the handler of SIGBUS. Returns only if the thread is in neither function. */
void mapped_on_bus_error(void);

#endif
