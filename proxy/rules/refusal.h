/*
 * refusal.h - the proxy's own response to a Hrana request that it has given up. Pure.
 *
 * Drivers forget their transaction at an HTTP error, so that the rest of it would commit. The response therefore has
 * status 200 and the baton of a lost transaction. It comes from the code with which a node refuses a request.
 */
#ifndef GRIZZLY_PROXY_RULES_REFUSAL_H
#define GRIZZLY_PROXY_RULES_REFUSAL_H

#include "engine/hrana/pipeline.h"

/* p is freshly parsed. baton is the stream's on the master, which the client's ROLLBACK then ends; "": it has none.
 * Returns false if the client has no stream to lose, and should get an HTTP error. */
bool refusal_put(struct buf *out, struct pipeline *p, const char *baton, const struct query_error *error);

#endif
