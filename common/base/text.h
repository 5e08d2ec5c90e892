/*
 * text.h - reads texts with a byte-order mark or in UTF-16, as PowerShell and Notepad write them.
 *
 * The mark says which encoding it is; a text without one is taken for UTF-8.
 */
#ifndef GRIZZLY_COMMON_BASE_TEXT_H
#define GRIZZLY_COMMON_BASE_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"

/* Whether text_to_utf8() has to look at it: it may begin with a mark. */
static inline bool text_is_special(const void *bytes, size_t len)
{
	const uint8_t *b = bytes;

	return len >= 2 && (b[0] >= 0xef || (b[0] == 0 && b[1] == 0));
}

/* Makes *bytes and *len the text in UTF-8 without a mark: behind the mark, or in *converted, which is the caller's for
 * buf_fini(). DB_INVALID: it cannot be read, em names the encoding; DB_NOMEM. */
enum db_err text_to_utf8(const void **bytes, size_t *len, struct buf *converted, struct errmsg *em);

#define TEXT_UTF8_MAX 4 /* bytes of a character */
/* Writes the character at out, and returns the place behind it. */
char *text_put_utf8(char *out, uint32_t c);

/* The bytes of the character at s, of which left can be read; 0: that is no UTF-8 (RFC 3629: nothing overlong, no
 * surrogates). */
size_t text_utf8_size(const char *s, size_t left);
/* How many of the first bytes are whole UTF-8 characters. */
size_t text_utf8_valid_len(const char *text, size_t len);

/* Copies a message, cut at size, with invisible characters written out: "U+FEFF". */
void text_show(char *out, size_t size, const char *text);

#endif
