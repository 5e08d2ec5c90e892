/*
 * standby.h - a host that is in no cluster yet waits to be taken in (supervisor/net/admission.h).
 *
 * Meanwhile it answers the commands status and stop, SIGTERM and the service manager. With --join it also asks the
 * cluster to add it (join_request.h), and with --peers it asks the listed hosts (roll_call.h). Called by `run`, with
 * the supervisor's lock held.
 */
#ifndef GRIZZLY_SUPERVISOR_JOIN_STANDBY_H
#define GRIZZLY_SUPERVISOR_JOIN_STANDBY_H

#include <stdatomic.h>

#include "common/base/err.h"
#include "supervisor/net/peer_list.h"

struct standby;

/* Everything is borrowed. */
struct standby_options {
	struct cluster_config *config;
	const char *join;              /* NULL, or the endpoints of --join */
	const struct peer_list *peers; /* NULL, or the list of --peers */
	bool was_removed;              /* with peers: the data directory is that of a former member */
};

/* Listens for the cluster whose token is in D/token. DB_INVALID: "bind" is no address for a host. DB_BUSY: a port is in
 * use. */
enum db_err standby_create(struct standby **out, const struct standby_options *options, struct errmsg *em);
/* What it waits for, for people. */
const char *standby_text(const struct standby *s);
/* DB_OK: the data directory is a member's now, or *founds: this host is to found the cluster. DB_CLOSED: it was
 * stopped. */
enum db_err standby_wait(struct standby *s, bool *founds, struct errmsg *em);
void standby_free(struct standby *s); /* also after an error; NULL is fine */

/* A job returns soon after *stopping is set. */
typedef enum db_err (*standby_job_fn)(void *arg, struct standby *s, const atomic_bool *stopping, struct errmsg *em);
/* Runs a long job on a thread, and answers operators meanwhile, but no other hosts. Returns the job's result, or
 * DB_CLOSED if it was stopped. */
enum db_err standby_run_job(struct cluster_config *config, standby_job_fn job, void *arg, struct errmsg *em);
/* Sets the text that `status` shows, and logs it if it is new. A job's thread may call it. */
void standby_say(struct standby *s, const char *text);

#endif
