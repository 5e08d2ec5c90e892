/*
 * resume.h - continues an answer that broke off, with the answer to the same request sent again.
 *
 * The second answer's beginning is compared, by checksum, with what was delivered of the first, and is not delivered again.
 * If they are equal, the receiver gets exactly the second answer, which is of one snapshot. Pure.
 */
#ifndef GRIZZLY_SHELL_CLIENT_RESUME_H
#define GRIZZLY_SHELL_CLIENT_RESUME_H

#include "shell/base/result_sink.h"

struct resume_mark {
	uint64_t calls, checksum;
};

/* Zero-initialise it and set receiver. */
struct resume {
	struct result_sink receiver;
	bool read_to_end;          /* even when the receiver has abandoned the answer */
	bool (*is_unwanted)(void); /* may be NULL; true: the rest is read, but not delivered */
	struct resume_mark delivered, current;
	bool differs;   /* the answer does not begin as the one before did */
	bool abandoned; /* by the receiver */
};

/* The sink for the next answer. */
struct result_sink resume_begin(struct resume *r);

#endif
