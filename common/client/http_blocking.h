/*
 * http_blocking.h - the blocking HTTP client, for the shell, the commands and background threads. An event loop uses
 * http_client.h instead. Both use HTTP/1.1, follow no redirect and ignore the proxy variables of the environment.
 *
 * A client keeps its connections open between requests, and belongs to one thread at a time. Its sockets are closed
 * on exec.
 */
#ifndef GRIZZLY_COMMON_CLIENT_HTTP_BLOCKING_H
#define GRIZZLY_COMMON_CLIENT_HTTP_BLOCKING_H

#include "common/base/buf.h"
#include "common/client/client_tls.h"

#define HTTP_BLOCKING_POLL_MS 50

/* Zero-initialise it. */
struct http_blocking {
	void *multi; /* libcurl's handle, created by the first request */
};

/* One request and its response. All pointers are borrowed. A time limit of 0 means none. */
struct http_transfer {
	const char *method;         /* NULL: POST if there is a body, otherwise GET */
	const char *address;        /* "host:port" */
	const char *base_url;       /* instead of address: an http or https URL without a query or a fragment */
	const char *path;           /* begins with a slash */
	const char *bearer_token;   /* NULL: none */
	const char *const *headers; /* "Name: value", NULL-terminated; NULL: none */
	const void *body;           /* JSON, unless headers has a Content-Type; NULL: none */
	size_t body_len;
	struct client_tls tls; /* tls.on selects the scheme for an address, and must be set for an https URL */
	uint64_t connect_timeout_ms, timeout_ms;
	unsigned stall_timeout_s; /* how long the server may send nothing */
	bool once;                /* use a new connection, because libcurl repeats a request if a reused one breaks */
	bool never_resends;       /* fail with DB_IO instead of such a repeat */
	bool expects_continue;    /* let the server refuse a large body before it is sent */
	bool reset_on_close;      /* close with a TCP reset, which the server notices at once */

	/* Receives the body of the response piece by piece, whatever the status, and returns false to stop. An empty
	 * body is one piece of length 0, so that the headers can always be read. */
	bool (*on_body)(struct http_transfer *t, const void *bytes, size_t len);
	struct buf *response; /* without on_body, the body is appended here, up to response_max bytes */
	size_t response_max;
	/* Is called before each wait, which lasts HTTP_BLOCKING_POLL_MS at most, and returns false to stop. May be NULL. */
	bool (*may_wait)(struct http_transfer *t);
	void *arg;

	/* Results. The callbacks may read status and sent. */
	long status;       /* 0: no status line arrived */
	bool sent;         /* the server may have received the request */
	bool unreachable;  /* the name was not resolved, or the connection was refused */
	bool timed_out;    /* one of the time limits was reached */
	bool untrusted;    /* the server's certificate was rejected, or the CA file is unusable */
	const char *cause; /* a short text for an error that does not vary between attempts; static */
	void *easy;        /* private */
};

/* Sends the request and reads the response. On an error, *em has a detailed text without the address.
 *   DB_OK           The response is complete. It may have any status.
 *   DB_IO           The connection failed or a time limit was reached; see t->sent.
 *   DB_CLOSED       on_body() or may_wait() returned false.
 *   DB_TOO_LARGE    The body is longer than response_max.
 *   DB_INVALID      The address, the path, the token or a header is malformed. Nothing was sent.
 *   DB_NOMEM */
enum db_err http_blocking_run(struct http_blocking *c, struct http_transfer *t, struct errmsg *em);
void http_blocking_fini(struct http_blocking *c); /* closes the connections */

/* For on_body(): returns a header of the response, or NULL. The value is valid until on_body() returns. */
const char *http_transfer_header(const struct http_transfer *t, const char *name);
/* True for an http or https URL without a user, a query or a fragment. */
bool http_url_is_valid(const char *url);
/* Writes the "host:port" of such a URL, with the scheme's port if it has none. False: the URL is not valid, or it has a
 * path that http_url_base_len() does not remove. */
bool http_url_address(const char *url, char out[CONFIG_ADDRESS_MAX]);
/* The length of a cluster's URL without final slashes, and without a path that only the drivers' routes have. */
size_t http_url_base_len(const char *url, size_t len);

#endif
