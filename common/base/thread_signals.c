/* thread_signals.c - see thread_signals.h. Cannot fail: pthread_sigmask() does for bad arguments only. */
#include "common/base/thread_signals.h"

#include <stddef.h>

static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
#define FAULT_COUNT (sizeof(faults) / sizeof(faults[0]))

void thread_signals_block(sigset_t *before)
{
	sigset_t set;
	size_t i;

	sigfillset(&set);
	for (i = 0; i < FAULT_COUNT; i++)
		sigdelset(&set, faults[i]);
	pthread_sigmask(SIG_BLOCK, &set, before);
}
