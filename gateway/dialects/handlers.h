/*
 * handlers.h - the HTTP handlers for clients of rqlite, of libSQL's POST / and of MCP, as http_route takes them.
 *
 * The worker's data is its front_worker; arg is not used. translation.h says how the rest of this folder works.
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_HANDLERS_H
#define GRIZZLY_GATEWAY_DIALECTS_HANDLERS_H

#include "common/http/server.h"

void rqlite_on_execute(void *arg, struct http_request *http);
void rqlite_on_query(void *arg, struct http_request *http);
void rqlite_on_request(void *arg, struct http_request *http);
void rqlite_on_nodes(void *arg, struct http_request *http); /* rqlite_nodes.c */
void libsql_on_batch(void *arg, struct http_request *http);
void mcp_on_message(void *arg, struct http_request *http);

#endif
