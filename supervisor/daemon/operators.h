/*
 * operators.h - the daemon's only way to its operators and their service manager.
 *
 * Signals, the control socket with its commands (supervisor/daemon/answers.h), and the state that the service manager
 * sees. A command that changes the cluster becomes an event for the core, through tell(). Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_OPERATORS_H
#define GRIZZLY_SUPERVISOR_DAEMON_OPERATORS_H

#include <event2/event.h>

#include "common/base/err.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/daemon/nodes.h"

/* Priorities of the event base. Signals come first, answers to commands when nothing else is left to do in a turn of
 * the loop. So a signal that was sent before a request is handled before it: a supervisor that was told to end does not
 * answer that it runs. */
#define OPERATORS_PRIORITIES 3

struct operators; /* body in operators.c */

struct operators_options {
	struct event_base *base; /* borrowed, like the rest */
	const struct cluster *cluster;
	struct cluster_config *config; /* changed by a reload */
	char *data_dir;                /* PATH_MAX bytes, see datadir_follow() */
	const char *host;
	const char *peer_list; /* the value of --peers, or NULL */
	struct timeline *timeline;
	uint64_t started_ms;
	void (*tell)(void *arg, const struct cluster_event *ev);
	void *arg;
};

/* Takes signals from now on; they are handled once the loop runs. DB_NOMEM. */
enum db_err operators_create(struct operators **out, const struct operators_options *options, struct errmsg *em);
/* Listens for commands, and to the other hosts (supervisor/net/peers.h). DB_BUSY, DB_INVALID, DB_IO, DB_NOMEM. */
enum db_err operators_listen(struct operators *o, struct nodes *nodes, struct errmsg *em);
/* Tells the service manager that the supervisor is up. */
void operators_ready(struct operators *o);
void operators_free(struct operators *o); /* NULL is fine */

/* The number of problems that `status` shows now. After operators_listen(). */
size_t operators_count_problems(const struct operators *o);

/* A new version of the members was stored. */
void operators_members_changed(struct operators *o);
/* The results of the core: CLUSTER_SWITCHOVER_DONE, CLUSTER_CHANGE_DONE. */
void operators_switchover_done(struct operators *o, bool ok, const char *text);
void operators_change_done(struct operators *o, bool ok, const char *text);

#endif
