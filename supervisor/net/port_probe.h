/*
 * port_probe.h - tests whether ports of other hosts accept new connections.
 *
 * The listeners of every release must not notice a probe. So it sends nothing: a replica would take any bytes at its
 * replication port for a sign of its master. At a port for members it completes the TLS handshake, unless it skips TLS
 * altogether, and then waits for the greeting with which every link begins. That exposes a proxy which accepts the
 * connection and cannot pass it on. Silence is no failure, because the node may be busy, and some proxies wait for the
 * client to speak. An HTTP port only has to accept the connection.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_PORT_PROBE_H
#define GRIZZLY_SUPERVISOR_NET_PORT_PROBE_H

#include <stdatomic.h>

#include "common/auth/tls_members.h"
#include "common/config/address_book.h"

#define PORT_PROBES_MAX (6 * MEMBERS_MAX)
#define PORT_REASON_MAX 96

struct port_probe {
	char address[ADDRESS_BOOK_DIAL_MAX]; /* "ip:port" */
	bool is_http;
	bool skips_tls;                /* it only sees whether the connection stays open, which costs far less */
	char failure[PORT_REASON_MAX]; /* the result, for people; "": the port is open */
	bool is_ignored;               /* the failure is that nothing came back at all */
};

/* Runs the probes in parallel, and blocks for 8 s at most. tls is NULL without TLS. Once *stopping is set, it returns
 * soon, and the results mean nothing. */
void port_probe_run(struct port_probe *probes, size_t count, struct tls_members *tls, const atomic_bool *stopping);

#endif
