/*
 * port_health.h - decides when one port of another host is probed, and when it counts as unreachable. Pure.
 *
 * A probe also fails if the port's owner has just ended, or if its host is down or cut off. Those have problems of their
 * own. So a failure counts only once the owner has been heard of again, over the connections that exist.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_PORT_HEALTH_H
#define GRIZZLY_SUPERVISOR_NET_PORT_HEALTH_H

#include "supervisor/net/port_probe.h"

#define PORT_INTERVAL_MS 5000u
#define PORT_RETRY_MS    1000u /* after a failure */
#define PORT_FAILURES    3u    /* in a row make a port unreachable */
#define PORT_TLS_EVERY   12u   /* one of so many successful probes in a row includes the TLS handshake */

/* All zero: no process is known to listen there. */
struct port_health {
	char address[ADDRESS_BOOK_DIAL_MAX];
	int64_t pid;
	bool is_probing;
	uint64_t due_ms;
	uint64_t failed_ms;            /* the end of a failed probe that does not count yet; 0: none */
	unsigned failures;             /* that count, up to PORT_FAILURES */
	unsigned successes;            /* in a row */
	char failure[PORT_REASON_MAX]; /* "": the last probe has succeeded */
};

/* The process pid (0: unknown) was running at heard_ms, and should be reachable at address. */
void port_health_set_owner(struct port_health *h, const char *address, int64_t pid, uint64_t heard_ms);
/* True: the caller probes h->address, and then calls port_health_end_probe(). */
bool port_health_begin_probe(struct port_health *h, uint64_t now_ms);
bool port_health_needs_handshake(const struct port_health *h); /* in that probe */
/* The result is ignored if the owner has changed meanwhile. */
void port_health_end_probe(struct port_health *h, const struct port_probe *probe, uint64_t now_ms);
bool port_health_is_unreachable(const struct port_health *h);

#endif
