/*
 * transport.h - an outgoing TCP connection, with or without TLS. No function blocks; the caller's loop waits.
 *
 * Some error texts begin as libcurl's do, so that both clients report the same fault in the same words.
 */
#ifndef GRIZZLY_COMMON_CLIENT_TRANSPORT_H
#define GRIZZLY_COMMON_CLIENT_TRANSPORT_H

#include <event2/event.h>

#include "common/client/client_tls.h"
#include "common/client/lookup.h"

/* The caller sets the fields before fd, sets fd to -1, and zeroes the rest. */
struct transport {
	struct client_tls tls;
	struct client_contexts *contexts; /* borrowed */
	struct lookup *lookup;            /* is released when the connection is made or closed */
	struct lookup *renewal;           /* likewise; see lookup_start() */
	uint64_t deadline_ms;             /* for the lookup, all addresses and the handshake together */
	unsigned keepalive_s;             /* between TCP keepalive probes, of which five may fail; 0: after 60 s */
	int fd;
	SSL *ssl;
	unsigned tried;    /* addresses */
	bool has_received; /* a byte of a response has come over TLS */
	/* After an error: one side has refused the other's certificate, or the server does not speak TLS. */
	bool is_tls_mismatch;
};

struct transport_wait {
	int fd;
	short what; /* EV_READ or EV_WRITE */
	uint64_t ms;
};

/* Goes on connecting. DB_BUSY: wait as *wait says, and call it again. Any other error is final. */
enum db_err transport_connect(struct transport *t, bool timed_out, struct transport_wait *wait, struct errmsg *em);
/* These two add the number of bytes to *count. Errors: DB_BUSY (try later), DB_CLOSED (an orderly end), DB_IO,
 * DB_UNAVAILABLE (the server has refused the handshake after all, and so has read nothing). */
enum db_err transport_read(struct transport *t, void *bytes, size_t len, size_t *count, struct errmsg *em);
enum db_err transport_write(struct transport *t, const void *bytes, size_t len, size_t *count);
/* Whether the peer has neither closed the connection nor sent anything. The loop may not have seen that yet. */
bool transport_is_quiet(const struct transport *t);
void transport_close(struct transport *t);

#endif
