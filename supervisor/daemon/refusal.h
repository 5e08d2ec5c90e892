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

#include <sys/queue.h>

#include "supervisor/cluster/cluster.h"
#include "supervisor/env.h"
#include "supervisor/process/loop_event.h"

#define REFUSAL_CONNECTIONS_MAX 64
#define REFUSAL_AFTER_MS        5000u
#define REFUSAL_MS              2000
#define REFUSAL_BYTES_MAX       (1u << 20) /* read of a request; the rest of a longer one is not awaited */

/* Its members are private. */
struct refusal {
	struct supervisor_env *env;
	struct loop_event accept_event;
	struct tls_server *tls; /* while clients are refused */
	LIST_HEAD(, refused_client) clients;
	unsigned count;
	uint64_t absent_ms; /* since when no node accepts at the endpoint; 0: one does */
	bool tls_tried;
	char reason[CLUSTER_REASON_MAX];
};

void refusal_init(struct refusal *r, struct supervisor_env *env); /* does nothing until refusal_update() */
/* Call it a few times a second, with the reason that clients are told if they are refused. */
void refusal_update(struct refusal *r, const char *reason, uint64_t now_ms);
void refusal_fini(struct refusal *r);

#endif
