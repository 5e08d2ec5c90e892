/*
 * temporary_child.h - the signals of `temporary`, and the children for which it waits: the restore and the command.
 *
 * The signals that would end the process are blocked and read from a descriptor, so that it can always clean up. Main
 * thread.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_TEMPORARY_CHILD_H
#define GRIZZLY_SUPERVISOR_COMMANDS_TEMPORARY_CHILD_H

#include <signal.h>

#include "supervisor/commands/commands.h"

/* These are a shell's exit codes. */
#define EXIT_CANNOT_EXECUTE 126
#define EXIT_NOT_FOUND      127
#define EXIT_BY_SIGNAL      128 /* plus the signal's number */

struct temporary_signals {
	int fd;                 /* is readable while a signal is pending; -1: not open */
	sigset_t original_mask; /* for the children */
};

bool temporary_signals_passes_on(int sig);
/* Call it before any thread is started. Signals that the process ignores, as under nohup, stay ignored. */
enum db_err temporary_signals_init(struct temporary_signals *s, struct errmsg *em);
void temporary_signals_fini(struct temporary_signals *s);
/* Waits up to timeout_ms for a signal, and returns its number, or 0. */
int temporary_signals_take(const struct temporary_signals *s, int timeout_ms);

/* These run a child, pass the signals on to it, and wait for its end. *code is its exit code as a shell reports it.
 * The child is ended if this process dies. */

/* The process must have no other thread yet. The restore prints everything on the standard error. */
enum db_err temporary_child_restore(const struct temporary_signals *s, const struct arguments *options, int *code,
				    struct errmsg *em);
/* words[0] is searched in PATH. */
enum db_err temporary_child_execute(const struct temporary_signals *s, char **words, int *code, struct errmsg *em);

#endif
