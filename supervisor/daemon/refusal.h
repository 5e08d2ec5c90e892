/*
 * refusal.h - tells clients at the cluster's endpoint why there is no master, when that has lasted for seconds.
 *
 * Connections made while there is no master wait in the endpoint's backlog for the next one, which is right for a
 * failover of milliseconds. After some seconds the supervisor, which has the listening socket too, accepts them: it
 * reads one request of each, answers with 503 NO_MASTER and the reason, and closes. It stops as soon as there is a
 * master. Of a request it looks only at the length and whether it comes from a web page or its EventSource. With "tls"
 * it speaks TLS as the nodes do, with the present files, even if their certificate has expired: that may be why there
 * is no master.
 *
 * At most REFUSAL_CONNECTIONS_MAX at a time, each for at most REFUSAL_MS; the others keep waiting. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_REFUSAL_H
#define GRIZZLY_SUPERVISOR_DAEMON_REFUSAL_H

#include <stdbool.h>

#include "common/config/config.h"
#include "common/base/err.h"

#define REFUSAL_CONNECTIONS_MAX 64
#define REFUSAL_MS              2000
#define REFUSAL_BYTES_MAX       (1u << 20) /* read of a request; the rest of a longer one is not awaited */

struct event_base;
struct refusal;

struct refusal_options {
	struct event_base *base; /* borrowed, like listen_fd */
	int listen_fd;
	const struct cluster_config *config; /* borrowed: "tls" and "http.cors_origins" */
	bool (*wanted)(void *arg); /* is there still no master? Asked before each connection is taken from its queue */
	void *arg;
};

/* Does nothing until refusal_set(). DB_NOMEM. */
enum db_err refusal_create(struct refusal **out, const struct refusal_options *options, struct errmsg *em);
/* reason: accept, and say this. NULL: leave the connections to a master. r may be NULL. */
void refusal_set(struct refusal *r, const char *reason);
void refusal_free(struct refusal *r); /* NULL is fine */

#endif
