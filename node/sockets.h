/*
 * sockets.h - the sockets that a node listens on: the cluster's endpoint, its own HTTP port, replication and acks.
 *
 * The endpoint's socket is bound by the supervisor and inherited by every node, by the LISTEN_FDS convention; only the
 * master accepts on it. A new supervisor gets it back from any node, over run/<id>.fd.
 */
#ifndef GRIZZLY_NODE_SOCKETS_H
#define GRIZZLY_NODE_SOCKETS_H

#include "common/base/err.h"

struct node_env;
struct own_listeners;

/* Sets endpoint_fd (-1: this node was started by hand). */
void sockets_inherit(struct node_env *env);
/* Binds our own HTTP port. DB_BUSY: it is in use. */
enum db_err sockets_bind_http(struct node_env *env, struct errmsg *em);
enum db_err sockets_describe(const struct node_env *env, struct own_listeners *out, struct errmsg *em); /* after that */
/* Starts the receivers of replication and acks, whose messages go to the roles. DB_BUSY: a port is in use. */
enum db_err sockets_start_receivers(struct node_env *env, struct errmsg *em);
/* After that, and regularly: opens their ports, if only other hosts need them and there are some. Errors likewise. */
enum db_err sockets_open_to_hosts(struct node_env *env, struct errmsg *em);
/* From now on a supervisor may ask for the endpoint's socket: the main thread answers on fdpass_fd. */
enum db_err sockets_offer_endpoint(struct node_env *env, struct errmsg *em);

/* Accepts at http_read_port, if there is one. */
enum db_err sockets_join_read_port(struct node_env *env, struct errmsg *em);
/* New connections there go to the other nodes from now on. */
void sockets_leave_read_port(struct node_env *env);

#endif
