/*
 * exchange.h - one HTTP request to one server. The connection is kept for the next request.
 *
 * A statement may take minutes, so silence alone is no failure. A server that is silent for two seconds is asked on a
 * second connection whether it still works; that finds a frozen process or a lost host.
 */
#ifndef GRIZZLY_SHELL_CLIENT_EXCHANGE_H
#define GRIZZLY_SHELL_CLIENT_EXCHANGE_H

#include "common/client/http_blocking.h"
#include "shell/client/target.h"

enum exchange_end {
	EXCHANGE_WHOLE,       /* the answer came whole, with any HTTP status */
	EXCHANGE_NOT_SENT,    /* there was no connection */
	EXCHANGE_BROKEN,      /* the server may have executed the request */
	EXCHANGE_STOPPED,     /* by on_body() */
	EXCHANGE_INTERRUPTED, /* by Ctrl-C; the connection is closed */
};

struct exchange {
	const char *url, *path;
	const struct buf *body;    /* JSON to POST; NULL: GET */
	const char *header;        /* one more line; NULL: none */
	const char *secret_header; /* that of own_proxy.h, if the request goes there */
	const char
	    *cancel_key; /* Not NULL: Ctrl-C cancels the request on the server, and waits briefly for its response. */
	bool awaits_end; /* After Ctrl-C, it waits briefly for the end of a response that has begun. */
	bool ignores_interrupt;
	const char *probe_path; /* is asked while the server is silent; NULL: no probes */
	bool once;              /* use a new connection: libcurl repeats a request by itself when a kept one breaks */
	bool never_resends;     /* report that as EXCHANGE_BROKEN instead */
	bool is_probe;          /* use the second connection */
	long timeout_ms;        /* 0: none */
	uint64_t silence_ms;    /* if not 0, the read timeout once the body has begun; it replaces the probes */
	bool (*on_body)(struct exchange *x, const void *bytes, size_t len); /* false: stop. NULL: discard the body */
	void *arg;
	/* Results. */
	long http_status;         /* set before on_body() */
	bool has_request_id;      /* likewise: the response has the header that a node always sends */
	const char *content_type; /* valid within on_body() */
	struct errmsg why;
};

/* Set target, and zero the rest. */
struct connection {
	const struct target *target;
	struct http_blocking requests, probes;
};

enum exchange_end exchange_run(struct connection *c, struct exchange *x);

#endif
