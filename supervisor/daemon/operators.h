/*
 * operators.h - the daemon's only way to its operators and their service manager.
 *
 * Signals, the control socket with its commands (supervisor/daemon/answers.h), and the state that the service manager
 * sees. A command that changes the cluster becomes an event for the core, through tell(). Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_OPERATORS_H
#define GRIZZLY_SUPERVISOR_DAEMON_OPERATORS_H

#include "supervisor/daemon/answers.h"

/* Priorities of the event base. Signals come first, answers to commands when nothing else is left to do in a turn of
 * the loop. So a signal that was sent before a request is handled before it: a supervisor that was told to end does not
 * answer that it runs. */
#define OPERATORS_PRIORITIES 3

struct operators; /* body in operators.c */

/* Takes signals from now on; they are handled once the loop runs. DB_NOMEM. */
enum db_err operators_create(struct operators **out, struct supervisor_env *env, struct errmsg *em);
/* Sets up *answers, and listens for commands and to the other hosts. DB_BUSY, DB_INVALID, DB_IO, DB_NOMEM. */
enum db_err operators_listen(struct operators *o, struct answers *answers, struct errmsg *em);
/* Tells the service manager that the supervisor is up. */
void operators_ready(struct operators *o);
bool operators_have_signalled(const struct operators *o); /* a signal has asked for the stop */
void operators_free(struct operators *o); /* NULL is fine */

#endif
