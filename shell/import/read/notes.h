/* notes.h - tells the user where an import did not take the file literally: column, first line, and how often. */
#ifndef GRIZZLY_SHELL_IMPORT_READ_NOTES_H
#define GRIZZLY_SHELL_IMPORT_READ_NOTES_H

#include <stdint.h>
#include <stdio.h>

#include "common/base/err.h"

#define EXAMPLE_SIZE 48

/* How often something was seen, and its first occurrence. */
struct tally {
	uint64_t count, line;
	char example[EXAMPLE_SIZE];
};

struct notes {
	FILE *to;
	unsigned count;
};

/* The beginning of a value, printable, for a message. Returns out. */
const char *notes_example(char out[EXAMPLE_SIZE], const char *text, size_t len);

static inline void tally_add(struct tally *t, uint64_t line, const char *text, size_t len)
{
	if (t->count++ == 0) {
		t->line = line;
		notes_example(t->example, text, len);
	}
}

/* Prints a note, unless seen has counted nothing. column and seen may be NULL. */
void notes_add(struct notes *n, const char *column, const struct tally *seen, const char *fmt, ...) PRINTF_LIKE(4, 5);

#endif
