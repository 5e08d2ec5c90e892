/*
 * gunzip.h - reads a file or a pipe once, and decompresses it if it is gzip.
 *
 * gzread() ignores whatever follows the last valid member, such as appended rows or a member with a damaged header.
 * This reader returns the same bytes, and also tells whether there was such a tail.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_GUNZIP_H
#define GRIZZLY_SHELL_IMPORT_READ_GUNZIP_H

#include <stdbool.h>
#include <stddef.h>
#include <zlib.h>

#include "common/base/err.h"

struct gunzip {
	bool is_gzip;
	bool has_tail; /* other than padding; it is known only at the end */
	/* The rest is private. */
	int fd;
	bool is_in_member, is_in_tail;
	z_stream z;
	Bytef input[32 << 10];
};

/* Borrows fd. gunzip_close() must follow in any case. */
enum db_err gunzip_open(struct gunzip *g, int fd, struct errmsg *em);
void gunzip_close(struct gunzip *g);
/* Returns fewer than size bytes only at the end, and after an error: em->err tells which. */
size_t gunzip_read(struct gunzip *g, char *out, unsigned size, struct errmsg *em);

#endif
