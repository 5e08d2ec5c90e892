/*
 * mailbox.h - brings the answers of nodes from NNG's threads to the supervisor's loop.
 *
 * The memory for an answer is allocated when its request is sent, so an answer cannot fail for want of memory. NNG's
 * thread decodes the answer and posts it here; an eventfd wakes the loop, which takes everything at once. Each request
 * comes back exactly once, even if its link breaks.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_MAILBOX_H
#define GRIZZLY_SUPERVISOR_DAEMON_MAILBOX_H

#include "common/http/inbox.h"
#include "supervisor/env.h"
#include "supervisor/net/rpc_client.h"
#include "supervisor/process/loop_event.h"

struct mail {
	struct http_task task;
	unsigned node;
	uint32_t seq;
	enum db_err err; /* DB_OK: status is the answer */
	struct wire_node_status status;
	char sender[WIRE_NAME_MAX];
	struct mailbox *owner;
};

struct mailbox {
	const uint8_t *cluster_id; /* answers without it are DB_INVALID */
	void (*deliver)(void *arg, const struct mail *mail); /* NULL: mail is dropped */
	void *arg;
	struct http_inbox inbox;
	struct loop_event event;
};

/* deliver() runs on the loop, for the oldest mail first. Call mailbox_fini() also after an error. */
enum db_err mailbox_init(struct mailbox *m, const struct supervisor_env *env,
			 void (*deliver)(void *, const struct mail *), void *arg, struct errmsg *em);
/* Frees what was not delivered. Free every link that mailbox_ask() used before. */
void mailbox_fini(struct mailbox *m);

/* Sends the request of a CLUSTER_SEND over link, or over far if link is NULL. The outcome comes as mail with its node and seq. DB_NOMEM,
 * DB_CLOSED: no mail will come. Loop thread. */
enum db_err mailbox_ask(struct mailbox *m, struct link_req *link, struct rpc_client *far,
			const struct cluster_action *a);

#endif
