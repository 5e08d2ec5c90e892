/*
 * reports.h - what the console shows: GET /cluster, /events, /history, /slow, /archive and /partitions/N/….
 *
 * Each request gets a thread, so that no HTTP worker waits for a file or another process. The sampler thread does the
 * writing, so that a hung disk does not stall /cluster. It publishes the node's facts (facts.h), and appends its load to
 * a file that the nodes of a host share, so the history outlives restarts and failovers. None of this needs a master.
 */
#ifndef GRIZZLY_NODE_ROUTES_REPORTS_H
#define GRIZZLY_NODE_ROUTES_REPORTS_H

#include "common/http/server.h"

struct node_env;
struct reports;

/* After the HTTP server is created, and before it listens. Stop and free *out also after an error. */
enum db_err reports_create(struct reports **out, struct node_env *env, struct errmsg *em);
/* Answers the waiting requests and refuses later ones; before http_server_free(). NULL is fine. */
void reports_stop(struct reports *r);
void reports_free(struct reports *r); /* after reports_stop() and http_server_free(); NULL is fine */
void reports_on_request(void *env, struct http_request *req);

#endif
