/*
 * notes.h - tells the user where an import does not take the file literally: column, first line, and how often.
 *
 * A note is a remark on a result that is right. A doubt is a place where two readings fit, or where data would be lost.
 * The checks go on after a doubt, so that one refusal can name them all.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_NOTES_H
#define GRIZZLY_SHELL_IMPORT_READ_NOTES_H

#include <stdint.h>
#include <stdio.h>

#include "common/base/buf.h"

#define EXAMPLE_SIZE 48

/* How often something was seen, and its first occurrence. */
struct tally {
	uint64_t count, line;
	char example[EXAMPLE_SIZE];
};

struct notes {
	FILE *to; /* NULL: they are only counted */
	unsigned count, doubts;
	struct buf options; /* that settle the doubts, each before a space; for buf_fini() */
};

/* The beginning of a value, printable, for a message. Returns out. */
const char *notes_example(char out[EXAMPLE_SIZE], const char *text, size_t len);

/* Returns "OPTION NAME=VALUE" in out, quoted for a shell; NULL if memory is short. value may be NULL. */
const char *notes_option(struct buf *out, const char *option, const char *name, const char *value);

static inline void tally_add(struct tally *t, uint64_t line, const char *text, size_t len)
{
	if (t->count++ == 0) {
		t->line = line;
		notes_example(t->example, text, len);
	}
}

/* Prints a note, unless seen has counted nothing. column and seen may be NULL. */
void notes_add(struct notes *n, const char *column, const struct tally *seen, const char *fmt, ...) PRINTF_LIKE(4, 5);
/* The same for a doubt. `options` has the likeliest remedy, quoted for a shell; NULL: no option is one. */
void notes_doubt(struct notes *n, const char *column, const struct tally *seen, const char *options, const char *fmt,
		 ...) PRINTF_LIKE(5, 6);
/* Prints the options and fails if there has been a doubt. */
enum db_err notes_refuse_doubts(const struct notes *n, struct errmsg *em);

#endif
