/* readiness.h - GET /ready and GET /master, for load balancers. They are handlers whose arg is the struct node_env. */
#ifndef GRIZZLY_NODE_ROUTES_READINESS_H
#define GRIZZLY_NODE_ROUTES_READINESS_H

#include "common/http/server.h"

void readiness_on_ready(void *arg, struct http_request *req);
void readiness_on_master(void *arg, struct http_request *req);

/* Whether /ready succeeds, and a replica has caught up since it started. Otherwise reason says why not. */
bool readiness_is_current(void *arg, char *reason, size_t size);

#endif
