/*
 * standby.h - a host that is in no cluster yet waits to be taken in (supervisor/net/admission.h).
 *
 * Meanwhile it answers the commands status and stop, SIGTERM and the service manager. With --join it also asks the
 * cluster to add it (join_request.h). Called by `run`, with the supervisor's lock held.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_STANDBY_H
#define GRIZZLY_SUPERVISOR_COMMANDS_STANDBY_H

#include "common/config/config.h"
#include "common/base/err.h"

struct standby;

/* Listens for the cluster whose token is in D/token. join: NULL, or the value of --join. Both are borrowed. DB_INVALID:
 * "bind" is no address for a host. DB_BUSY: a port is in use. */
enum db_err standby_create(struct standby **out, struct cluster_config *config, const char *join, struct errmsg *em);
/* What it waits for, for people. */
const char *standby_text(const struct standby *s);
/* DB_OK: the data directory is a member's now. DB_CLOSED: it was stopped. */
enum db_err standby_wait(struct standby *s, struct errmsg *em);
void standby_free(struct standby *s); /* NULL is fine */

#endif
