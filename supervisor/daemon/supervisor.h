/*
 * supervisor.h - the daemon: one thread, one libevent loop around the cluster core.
 *
 * It gives the core what happens (ends of processes, answers, timers, signals, commands), and carries out what
 * cluster_step() decides (processes, requests, the term file). Everything below runs on the calling thread; NNG's
 * threads only post to mailboxes. The process must work inside the data directory.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_SUPERVISOR_H
#define GRIZZLY_SUPERVISOR_DAEMON_SUPERVISOR_H

#include "common/config/config.h"
#include "common/base/err.h"

struct supervisor; /* body in supervisor.c */

/* Adopts the nodes that an earlier supervisor left running, binds or takes over the endpoint, listens for commands, and
 * takes the first decisions: on DB_OK nodes have been started. data_dir is absolute, and passed to the nodes. config is
 * copied. peers, token_file and restore_from are the borrowed values of those options, as in env.h. DB_BUSY: an
 * address is in use; DB_NOTFOUND: the nodes' programs; others as the message says. */
enum db_err supervisor_create(struct supervisor **out, const struct cluster_config *config, const char *data_dir,
			      const char *peers, const char *token_file, const char *restore_from, struct errmsg *em);
/* Runs until the cluster was stopped by a command, SIGTERM or SIGINT. DB_NOTFOUND, only with peers: it has learned
 * at its start that this host was removed, and the caller joins anew. DB_GAP, only after a signal: a restore would lack
 * writes of this host. */
enum db_err supervisor_run(struct supervisor *s, struct errmsg *em);
void supervisor_free(struct supervisor *s); /* nodes that run go on running */

#endif
