/*
 * nodes.h - the daemon's only way to the nodes: starts and watches their processes, and sends them requests.
 *
 * Carries out what the cluster core decides about a node. Ends of processes and answers come back as events for the
 * core, through tell(). Keeps run/supervisor.json (supervisor/datadir/pid_file.h), by which a later supervisor finds the
 * processes. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_NODES_H
#define GRIZZLY_SUPERVISOR_DAEMON_NODES_H

#include "supervisor/datadir/pid_file.h"
#include "supervisor/env.h"

struct nodes; /* body in nodes.c */

/* Adopts env->processes, which roster describes. DB_NOTFOUND: the nodes' programs were not found. DB_IO, DB_NOMEM. */
enum db_err nodes_create(struct nodes **out, struct supervisor_env *env, const struct roster *roster,
			 struct errmsg *em);
void nodes_free(struct nodes *ns); /* nodes that run go on running; NULL is fine */

/* Starts the node of a CLUSTER_SPAWN. Returns NULL, or why it cannot be started, valid until its next start. */
const char *nodes_start(struct nodes *ns, const struct cluster_action *a);
/* Tells node n to end, for the command `restart`. The core then starts it again. */
enum db_err nodes_restart(struct nodes *ns, unsigned n, struct errmsg *em);
/* Sends the request of a CLUSTER_SEND. False: it cannot be sent, and will not be answered. */
bool nodes_ask(struct nodes *ns, const struct cluster_action *a);
/* Takes a sample of node n's process. Did it work since the one before? */
bool nodes_probe(struct nodes *ns, unsigned n, bool starting);
/* Reads the certificates again that the links to other hosts use. */
enum db_err nodes_reload(struct nodes *ns, struct errmsg *em);

/* Writes run/supervisor.json, now or in a moment: a failover should not wait for it. */
void nodes_record(struct nodes *ns);
void nodes_record_soon(struct nodes *ns);

#endif
