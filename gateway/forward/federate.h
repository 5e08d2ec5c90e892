/*
 * federate.h - a request whose tables are all of one other cluster is sent there whole.
 *
 * That is done by whichever node it came to, whatever its role: none of the data is here. The answer comes through as a
 * stream, no faster than the client reads, with our own end and "remote": who was asked, how often, for how much.
 *
 * What goes wrong with the other node is REMOTE_ERROR and names node and table; what is wrong with the statement itself
 * (an SQL error, a constraint) keeps its code. On a worker's thread.
 */
#ifndef GRIZZLY_GATEWAY_FORWARD_FEDERATE_H
#define GRIZZLY_GATEWAY_FORWARD_FEDERATE_H

#include "gateway/front_request.h"

/* For ROUTE_OTHER_CLUSTER. Takes the request. */
void federate_start(struct front_request *req);
/* Now and then: gives up what no client is there for any more. */
void federate_look_after(struct front_worker *w);
/* The worker stops, and its fetches have ended: gives up what still waits for slow clients. */
void federate_stop(struct front_worker *w);

#endif
