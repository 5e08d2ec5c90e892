/*
 * history.h - what was typed, kept between sessions in ~/.grizzly_history or $GRIZZLY_HISTORY.
 *
 * The file has mode 0600 and one entry a line, with \n for a line break and \\ for a backslash. Entries are appended at
 * once, so shells that run side by side keep each other's.
 */
#ifndef GRIZZLY_SHELL_PROMPT_HISTORY_H
#define GRIZZLY_SHELL_PROMPT_HISTORY_H

#include <histedit.h>
#include <limits.h>

struct typed_history {
	History *entries;    /* NULL: out of memory */
	char path[PATH_MAX]; /* "": nothing is saved */
};

void typed_history_init(struct typed_history *h);
void typed_history_fini(struct typed_history *h);
/* Ignores an entry that begins with a blank or repeats the last one. */
void typed_history_add(struct typed_history *h, const char *entry);

#endif
