/* follow.h - GET /changes: sends the change feed to a client, the "follower" (docs/data/changes.md). */
#ifndef GRIZZLY_GATEWAY_LIVE_FOLLOW_H
#define GRIZZLY_GATEWAY_LIVE_FOLLOW_H

#include "common/http/server.h"

struct piece_cache;

/* The route's handler. cache outlives the HTTP server. */
void follow_start(struct piece_cache *cache, struct http_request *http);

#endif
