/* remote_request.h - a request to another node, and the one place that writes its headers. Pure. */
#ifndef GRIZZLY_COMMON_CLIENT_REMOTE_REQUEST_H
#define GRIZZLY_COMMON_CLIENT_REMOTE_REQUEST_H

#include "common/base/buf.h"

#define REMOTE_ADDRESS_MAX 272 /* "host:port" and the NUL; a longer one is DB_INVALID */
#define REMOTE_LEVEL_MAX   3u  /* higher ones count as this */

struct remote_route;

/* Everything is copied when the request starts. */
struct remote_request {
	const char *address; /* "host:port" */
	const char *path;    /* "/query" */
	const void *body;    /* NULL: a GET; otherwise a POST */
	size_t body_len;
	/* body begins a shared mapping of more than body_len bytes, which is mapped again instead of being copied. */
	bool body_is_mapped;
	uint64_t deadline_ms; /* clock_mono_ms(); covers waiting, too */
	bool member;          /* address is one of this cluster's own, whatever remote.nodes says */
	bool is_read;         /* may be sent again when a kept connection turns out to have been closed, like any GET */
	const struct remote_route *route; /* for a federated request: where `address` comes from (remote_route.h) */

	/* The headers, of which between_nodes.h explains most. One that is NULL, "" or 0 is not sent. */
	const char *token;        /* never logged */
	const char *content_type; /* NULL: JSON */
	const char *accept, *role_max, *trace_id, *activity, *client;
	const uint8_t *cluster_id;
	uint64_t hops, timeout_ms, patience_ms, catalog_version, node_proof;
	bool is_forwarded, cancels_on_close;
	const char *const *headers; /* any others, as "Name: value", NULL-terminated; "Name:" is not sent */

	/* The rest is for remote_pool.h. */
	bool may_skip_pool; /* an HTTP worker may send it on a connection of its own */
	/* Goes whatever became of others before: the caller knows from elsewhere that the address is the one to ask,
	 * and makes its own pauses. */
	bool at_once;
	bool wants_own_connection; /* beyond max_connections, because such requests wait for each other */
	bool may_wait_for_lock;    /* so it gets such a connection if its response is late */
	/* How many nodes have passed on the client's request to this one; 0: it is the client's own. Each level may
	 * have one connection more than the one before: nodes that ask each other in a circle would otherwise hold all
	 * of them while they wait for one. */
	unsigned level;
	/* Is called once after a try_ function has returned DB_BUSY, when the head, bytes or the end have arrived. It
	 * runs on the pool's thread with nothing locked, must neither block nor call the fetch, and never runs after
	 * remote_fetch_free() has returned. May be NULL. */
	void (*notify)(void *arg);
	void *notify_arg;
	/* The request line and headers, in place of the fields above. The body then lasts until the call has ended. */
	const struct buf *head;
};

/* Returns DB_INVALID if the path, the token or one of `headers` could add a line to the request. Unless is_url is set,
 * the address must be "host:port", without a user, a path or a scheme. */
enum db_err remote_request_check(const struct remote_request *r, bool is_url, struct errmsg *em);
/* Appends the request line and the headers of a checked request. The second function must follow; its cluster_id is the
 * one that the connection's settings name, or NULL. */
void remote_request_put_head(struct buf *out, const struct remote_request *r);
void remote_request_end_head(struct buf *out, const uint8_t *cluster_id);
/* The time that the other node gets. It is a little less than ours, because its own TIMEOUT says more. */
uint64_t remote_request_timeout_ms(uint64_t deadline_ms, uint64_t now_ms);

#endif
