/*
 * log.c - common/base/log.h for the simulator: what the cores log appears in the trace, at its simulated time.
 */
#include "common/base/log.h"

#include <stdio.h>

#include "tests/sim/sim_log.h"

static const struct world *traced; /* NULL: lines are dropped */

void sim_log_to(const struct world *w)
{
	traced = w;
}

void log_at(enum log_level level, const char *fmt, ...)
{
	char text[512];
	va_list ap;

	(void)level;
	if (traced == NULL)
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	trace(traced, "    %s", text);
}

void log_init(const char *name, enum log_level level)
{
	(void)name;
	(void)level;
}

const char *log_level_name(enum log_level level)
{
	static const char *const names[] = {"debug", "info", "warn", "error"};

	return names[level];
}
