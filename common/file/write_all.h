/*
 * write_all.h - write(), pwrite() and pread() that continue after a short transfer or a signal.
 *
 * They return false and set errno if they fail; a part of the bytes may have been transferred then.
 */
#ifndef GRIZZLY_COMMON_FILE_WRITE_ALL_H
#define GRIZZLY_COMMON_FILE_WRITE_ALL_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/base/err.h"

bool write_all(int fd, const void *bytes, size_t len) MUST_CHECK;
bool write_all_at(int fd, const void *bytes, size_t len, off_t offset) MUST_CHECK;
bool read_all_at(int fd, void *out, size_t len, off_t offset) MUST_CHECK; /* EIO: the file ends before */

#endif
