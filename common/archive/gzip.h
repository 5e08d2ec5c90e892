/*
 * gzip.h - compresses and decompresses bytes in memory as one gzip member, at level 1.
 *
 * ISA-L does the work. The output goes to a sink in small pieces, so memory does not depend on its size. There is no
 * shared state; any thread may call these functions.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_GZIP_H
#define GRIZZLY_COMMON_ARCHIVE_GZIP_H

#include "common/base/buf.h"

/* put() receives the output in order. Its error ends the work and is returned. A decompression may have no put(). */
struct byte_sink {
	enum db_err (*put)(void *arg, const uint8_t *bytes, size_t len, struct errmsg *em);
	void *arg;
};

struct byte_sink byte_sink_to_buf(struct buf *out); /* appends to out */

/* If label is not NULL, it becomes the comment in the gzip header. */
enum db_err gzip_compress(const uint8_t *bytes, size_t len, const char *label, struct byte_sink sink,
			  struct errmsg *em) MUST_CHECK;
/* DB_CORRUPT: the input is damaged or truncated, has a label other than this one, or expands to more than bytes_max.
 * The CRC is verified last, so the caller discards the output after an error. */
enum db_err gzip_decompress(const uint8_t *bytes, size_t len, const char *label, uint64_t bytes_max,
			    struct byte_sink sink, struct errmsg *em) MUST_CHECK;

#endif
