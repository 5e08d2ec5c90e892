/*
 * join_request.h - sends ADD REPLICA for this host to a cluster, as any client with the token could.
 *
 * It asks again while the cluster cannot be reached or has no master, for JOIN_PATIENCE_MS, and for as long as another
 * change of the members is under way. Success does not show here: the cluster's welcome arrives before the answer.
 * Without endpoints it sends only what join_request_send() asks for, and reports each failure. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_JOIN_JOIN_REQUEST_H
#define GRIZZLY_SUPERVISOR_JOIN_JOIN_REQUEST_H

#include <event2/event.h>

#include "common/config/config.h"
#include "common/base/err.h"

#define JOIN_PATIENCE_MS 20000u

struct join_request;

struct join_request_options {
	struct event_base *base; /* borrowed, like the rest */
	const struct cluster_config *config;
	const char *endpoints; /* "host:port", or several with commas, which are asked in turn; or NULL */
	const char *own_address;
	const char *token;
	void (*failed)(void *arg, const struct errmsg *em); /* it has given up */
	void *arg;
};

/* DB_INVALID: an endpoint is no address, or all are on this host. Free *out also after an error. */
enum db_err join_request_create(struct join_request **out, const struct join_request_options *options,
				struct errmsg *em);
void join_request_free(struct join_request *j); /* NULL is fine */
/* Sends REMOVE REPLICA for old_node, or ADD REPLICA if that is 0. Does nothing while a request is under way, or if the
 * same statement has just been sent. Only the cluster with this hexadecimal id accepts a removal, because in another
 * cluster the number would mean another host's node. */
void join_request_send(struct join_request *j, const char *endpoint, unsigned old_node, const char *cluster);

#endif
