/*
 * fetch.h - the requests that commands send to a node. Any status but 200 is an error.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_FETCH_H
#define GRIZZLY_SUPERVISOR_COMMANDS_FETCH_H

#include "common/client/http_blocking.h"
#include "common/json/json.h"

struct fetch {
	const char *address; /* "host:port" */
	const char *path;
	const char *body; /* JSON for a POST; NULL: it is a GET */
	const char *token;
	const struct client_tls *tls;
	uint64_t timeout_ms; /* for the entire transfer; 0: it fails only if the node stalls */
	/* Includes resolving the name, loading the CAs and the TLS handshake. 0: a short default. */
	uint64_t connect_timeout_ms;
	/* Receives the body of a response with status 200. An error ends the transfer, and fetch_get() returns it. */
	enum db_err (*on_body)(void *arg, const struct http_transfer *t, const void *bytes, size_t len,
			       struct errmsg *em);
	void *arg;
};

/* DB_UNAVAILABLE: there was no connection. DB_CLOSED: the connection broke or stalled. DB_INVALID: the status is not
 * 200, and the message quotes the body. */
enum db_err fetch_get(const struct fetch *f, struct errmsg *em);
/* Like fetch_get(), but appends the body to out instead of calling on_body. DB_TOO_LARGE: it exceeds max bytes. */
enum db_err fetch_text(const struct fetch *f, size_t max, struct buf *out, struct errmsg *em);
/* Parses a body of up to 1 MiB. NULL after an error. */
struct json *fetch_json(const struct fetch *f, struct errmsg *em);

#endif
