/* sweep.h - lets the server's owner close idle connections before their time, and spare the new ones. */
#ifndef GRIZZLY_COMMON_HTTP_SWEEP_H
#define GRIZZLY_COMMON_HTTP_SWEEP_H

#include "common/http/server.h"

/* Closes those that have been idle for about idle_ms, unless a request has just arrived. On the worker's thread. */
void http_worker_close_idle(struct http_worker *w, uint64_t idle_ms);
/* Whether a client has connected within about a second, and has not yet sent a whole request. Any thread. */
bool http_server_has_new_connections(const struct http_server *s);

#endif
