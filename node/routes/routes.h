/*
 * routes.h - what this node answers at which path: the table of routes, and those that are answered from what is
 * known without asking anybody. Queries go to gateway/frontend.h, backups to node/backup/backup.h.
 *
 * Called on the HTTP workers' threads.
 */
#ifndef GRIZZLY_NODE_ROUTES_ROUTES_H
#define GRIZZLY_NODE_ROUTES_ROUTES_H

#include "common/http/server.h"

struct node_env;

/* The server does not listen yet. Errors of http_server_create(). */
enum db_err endpoints_create_server(struct http_server **out, struct node_env *env, struct errmsg *em);

#endif
