/* progress.c - see progress.h. */
#include "shell/import/load/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/clock.h"

#define INTERVAL_MS 100
#define ERASE_LINE  "\r\x1b[K"

void progress_show(struct progress *p, uint64_t count, const char *unit, const char *verb, double fraction)
{
	uint64_t now_ms = clock_mono_ms(), left_s;
	double elapsed_s;

	if (p->began_ms == 0)
		*p = (struct progress){.began_ms = now_ms, .first_count = count, .first_fraction = fraction};
	if (now_ms - p->shown_ms < INTERVAL_MS || fraction <= p->first_fraction || !isatty(STDERR_FILENO))
		return;
	elapsed_s = (double)(now_ms - p->began_ms + 1) / 1000;
	left_s = fraction < 1 ? (uint64_t)(elapsed_s * (1 - fraction) / (fraction - p->first_fraction)) : 0;
	fprintf(stderr, ERASE_LINE "%" PRIu64 " %ss %s, %.0f%%, %.0f %ss/s, %" PRIu64 ":%02" PRIu64 " left", count,
		unit, verb, fraction * 100, (double)(count - p->first_count) / elapsed_s, unit, left_s / 60,
		left_s % 60);
	p->shown_ms = now_ms;
}

void progress_clear(struct progress *p)
{
	if (p->shown_ms != 0)
		fputs(ERASE_LINE, stderr);
	*p = (struct progress){0};
}
