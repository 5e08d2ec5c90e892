/*
 * token_group.h - gives all partitions of a group the same tokens.
 *
 * A thread in each node exchanges its host's token set with every other partition: at the start, when the set or the
 * members change, and once a minute. Both sides merge the other's set into their files, and token_sync.h passes it on
 * to their other hosts. This needs no master, and an exchange may be lost or repeated. After its start, a node serves
 * only when it has tried the first exchanges, because a token may have been revoked while it was down.
 */
#ifndef GRIZZLY_NODE_TOKEN_GROUP_H
#define GRIZZLY_NODE_TOKEN_GROUP_H

#include "common/http/server.h"
#include "node/env.h"

enum db_err token_group_create(struct token_group **out, struct node_env *env, struct errmsg *em);
void token_group_stop(struct token_group *g); /* ends the thread; NULL is fine */
void token_group_free(struct token_group *g); /* after token_group_stop(); NULL is fine */

/* Runs the exchanges that are due on the caller's thread. It takes a few seconds at most for each partition. */
void token_group_await(void *env);

/* POST /tokens/group; arg is the struct node_env. The request and the response are sealed sets. */
void token_group_on_exchange(void *arg, struct http_request *req);

#endif
