/*
 * status.h - what a node tells about itself: GET /status.
 */
#ifndef GRIZZLY_NODE_ROUTES_STATUS_H
#define GRIZZLY_NODE_ROUTES_STATUS_H

#include "common/base/buf.h"

struct catalog;
struct node_env;

/* catalog is NULL for a cluster without partitions. */
void status_put_json(struct buf *out, const struct node_env *env, const struct catalog *catalog);

#endif
