/*
 * endpoint.h - the cluster's listening socket: bound once and inherited by every node.
 *
 * Called by the supervisor's main thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_ENDPOINT_H
#define GRIZZLY_SUPERVISOR_DAEMON_ENDPOINT_H

#include "common/config/members.h"
#include "common/base/err.h"
#include "supervisor/process/launcher.h"

/* Sets *fd to a non-blocking socket that listens at bind:http_port. If nodes run (nodes[i].pidfd is not -1) it is the
 * one that they inherited, see supervisor/process/launcher.h. If they do not hand it over within 2 s they hang: they are
 * killed, their entries become PROCESS_NONE, and the address is bound anew. DB_BUSY: another program has the port.
 * DB_INVALID: no address of this host, or the running nodes listen at another one. DB_IO. The message names the
 * settings to change. */
enum db_err endpoint_open(int *fd, const struct cluster_config *config, const struct members *members,
			  struct process nodes[CONFIG_NODES_MAX], struct errmsg *em);
/* DB_INVALID: fd is not a socket that listens at bind:http_port. */
enum db_err endpoint_check(int fd, const struct cluster_config *config, struct errmsg *em);
/* DB_BUSY: another program has the http_read_port that a node would now read from the files. The nodes share that
 * port, so a new one would not notice another cluster there. */
enum db_err endpoint_check_read_port(const struct process nodes[CONFIG_NODES_MAX], struct errmsg *em);

#endif
