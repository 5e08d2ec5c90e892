/*
 * reports.h - what the console shows: GET /cluster, /events, /history and /slow (docs/monitoring.md).
 *
 * A thread of its own reads the files and asks the supervisor, so that no HTTP worker waits. A second thread does the
 * writing, so that a hung disk does not stall /cluster. It publishes the node's facts (facts.h), and appends its load to
 * a file that the nodes of a host share, so the history outlives restarts and failovers. None of this needs a master.
 */
#ifndef GRIZZLY_NODE_ROUTES_REPORTS_H
#define GRIZZLY_NODE_ROUTES_REPORTS_H

#include "common/base/timings.h"
#include "common/http/server.h"
#include "common/query/diagnostics/slow_log.h"

struct node_env;
struct reports;

/* All is borrowed. */
struct reports_options {
	const char *node_id;
	const struct slow_log *slow_log;
	void (*collect_timings)(void *arg, struct timings *sum); /* adds those of all the node's threads */
	void *arg;
	const struct node_env *env;
};

enum db_err reports_create(struct reports **out, const struct reports_options *options, struct errmsg *em);
/* Answers the waiting requests and refuses later ones; before http_server_free(). NULL is fine. */
void reports_stop(struct reports *r);
void reports_free(struct reports *r); /* after reports_stop() and http_server_free(); NULL is fine */
/* On the request's worker, for any of the four paths. */
void reports_on_request(struct reports *r, struct http_request *req);

#endif
