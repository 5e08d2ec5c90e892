/*
 * text_stream.h - a window that moves over a file's text, which is valid UTF-8 whatever the file has.
 *
 * Undoes gzip, converts encodings and drops the byte-order mark. A reader looks at the bytes from p to end, moves p
 * over each whole record, and asks for more when a record goes on beyond end. Memory is that of the largest record.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_TEXT_STREAM_H
#define GRIZZLY_SHELL_IMPORT_READ_TEXT_STREAM_H

#include <iconv.h>
#include <stdbool.h>
#include <stdint.h>
#include <zlib.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "shell/transfer/file_format.h"

#define TEXT_STREAM_READ_BYTES ((size_t)256 << 10)

struct text_stream {
	const char *p, *end; /* text_stream_more() moves these bytes */
	bool is_last;        /* the text ends at end */
	uint64_t line;       /* of p, from 1 */
	int record_mib_max;  /* of the text of one row or statement; a reader may raise it */
	/* The rest is private. */
	gzFile file;
	uint64_t file_bytes;
	const char *encoding; /* NULL: UTF-8 */
	iconv_t converter;    /* NULL: UTF-8 */
	struct buf raw;       /* read and not yet converted */
	struct buf window;
};

/* fd is borrowed and must be seekable. encoding: a name for iconv, or NULL; a byte-order mark overrides it.
 * text_stream_close() must follow, also after an error. */
enum db_err text_stream_open(struct text_stream *s, int fd, const char *encoding, struct errmsg *em);
void text_stream_close(struct text_stream *s);
enum db_err text_stream_rewind(struct text_stream *s, struct errmsg *em);

/* Extends the window, or sets is_last. Fails when the window has record_mib_max already. */
enum db_err text_stream_more(struct text_stream *s, struct errmsg *em);
/* Moves p forward and counts the lines. `to` must not be between CR and LF. */
void text_stream_advance(struct text_stream *s, const char *to);
/* How much of the file has been read, from 0 to 1. */
double text_stream_fraction(const struct text_stream *s);

/* Counts line ends: LF, CR LF and CR. */
uint64_t text_stream_count_lines(const char *p, const char *end);
/* DB_INVALID with the message "line N: …". */
enum db_err stop_at_line(struct errmsg *em, uint64_t line, const char *fmt, ...) PRINTF_LIKE(3, 4);

#endif
