/* progress.h - one line on stderr that is rewritten while work goes on, if stderr is a terminal. */
#ifndef GRIZZLY_SHELL_IMPORT_LOAD_PROGRESS_H
#define GRIZZLY_SHELL_IMPORT_LOAD_PROGRESS_H

#include <stdint.h>

/* All zero at first. */
struct progress {
	uint64_t began_ms, shown_ms;
	uint64_t first_count; /* at the first call: rates leave out what an earlier run did */
	double first_fraction;
};

/* "12000 rows committed, 40%, 6000 rows/s, 0:03 left". fraction: of the whole work, from 0 to 1. */
void progress_show(struct progress *p, uint64_t count, const char *unit, const char *verb, double fraction);
void progress_clear(struct progress *p);

#endif
