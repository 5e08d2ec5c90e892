/*
 * metrics.h - GET /metrics: a node's figures, and those of its supervisor, in Prometheus' text format.
 *
 * Every sample carries the labels node and role. What the supervisor knows (failovers, outages, the processes) it
 * leaves in run/metrics (supervisor/daemon/metrics.h), and every node of the host passes that on as it is: it is about
 * the cluster, with no label of the node that was asked.
 */
#ifndef GRIZZLY_NODE_ROUTES_METRICS_H
#define GRIZZLY_NODE_ROUTES_METRICS_H

#include "common/base/buf.h"

struct http_request;
struct node_env;

/* On the HTTP worker of the request. */
void metrics_put(struct buf *out, const struct node_env *env, struct http_request *http);
uint64_t metrics_resident_bytes(void); /* of this process, as top shows it; 0: unknown */

#endif
