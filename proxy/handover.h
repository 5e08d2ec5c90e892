/* handover.h - carries out rules/drain.h, so that the next proxy on an inherited socket takes over without an error. */
#ifndef GRIZZLY_PROXY_HANDOVER_H
#define GRIZZLY_PROXY_HANDOVER_H

#include <sys/queue.h>

#include "common/http/server.h"
#include "proxy/rules/drain.h"

struct proxy;

struct handover {
	/* The main thread sets these before PROXY_HANDING_OVER. */
	struct http_server *server;
	int listener;
	uint64_t grace_ms;

	struct http_worker *worker;
	struct drain drain;
	atomic_bool closes_connections;
	SLIST_HEAD(, delayed_response) delayed;
};

/* The timer calls it during PROXY_HANDING_OVER, which it ends with PROXY_DRAINING. */
void handover_advance(struct proxy *p, uint64_t now_ms);

/* Takes the request and the body, and responds after DRAIN_THROTTLE. False: out of memory, so respond now. */
bool handover_delay(struct handover *h, struct http_request *http, int status, const char *content_type,
		    struct buf *body);

/* Whether it is time to break off a feed or live query that began at began_ms. */
bool handover_ends_live_request(const struct handover *h, uint64_t began_ms, uint64_t now_ms);

#endif
