/* routes.h - the proxy's HTTP server: its own /health, /ready and /metrics, and the jobs for all other paths. */
#ifndef GRIZZLY_PROXY_ROUTES_H
#define GRIZZLY_PROXY_ROUTES_H

#include "common/http/server.h"
#include "proxy/proxy.h"

/* Initialises *p on the server's worker, which also finishes it. */
enum db_err proxy_create_server(struct http_server **out, struct proxy *p, unsigned connections_max, struct errmsg *em);

#endif
