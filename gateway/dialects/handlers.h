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
void rqlite_on_load(struct http_request *http, bool must_be_file);
void libsql_on_batch(void *arg, struct http_request *http);
void mcp_on_message(void *arg, struct http_request *http);

/* These refuse what Grizzly lacks, in a form that the client shows to its user. */
void libsql_on_protobuf(void *arg, struct http_request *http);
void libsql_on_sync_probe(void *arg, struct http_request *http);
void libsql_on_sync(void *arg, struct http_request *http);

/* rqlite_nodes.c */
void rqlite_on_nodes(void *arg, struct http_request *http);
/* Answers with 301 and the same target on the master. False: this node is the master or knows none; nothing is done. */
bool rqlite_redirect(struct http_request *http);

#endif
