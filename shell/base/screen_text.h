/*
 * screen_text.h - UTF-8 text on a terminal: how wide it is, where it wraps, and what must not reach the terminal.
 *
 * Widths are those of wcwidth(), so LC_CTYPE must be a UTF-8 locale. Pure otherwise.
 */
#ifndef GRIZZLY_SHELL_BASE_SCREEN_TEXT_H
#define GRIZZLY_SHELL_BASE_SCREEN_TEXT_H

#include "common/base/buf.h"

/* Whether the bytes are UTF-8 without a NUL. */
bool screen_is_text(const char *text, size_t len);
/* Appends text with control characters (except line feed and tab) and bytes that are not UTF-8 as \x1b, and
 * with characters that change the direction of text as \u202e. */
void screen_put_escaped(struct buf *out, const char *text, size_t len);

struct screen_line {
	size_t len;   /* bytes to show */
	size_t width; /* their columns */
	size_t next;  /* where the next line begins */
};

/* The first line of text when it is wrapped to width_max columns, between words if possible. It takes at least one
 * character. A word ends at a blank, and before a wide character: Chinese and Japanese have no blanks. */
struct screen_line screen_wrap(const char *text, size_t len, size_t width_max);
/* The columns of the widest line. */
size_t screen_width(const char *text, size_t len);
/* The columns of the widest word that has at most width_max. */
size_t screen_word_width(const char *text, size_t len, size_t width_max);
/* Appends the line of text that has the byte `at`, escaped and shortened, and a line that points to this byte. */
void screen_put_marked(struct buf *out, const char *text, size_t len, size_t at);

#endif
