/* upstream.h - one request from the proxy to a host. It is abandoned if that host fails and another is ready. */
#ifndef GRIZZLY_PROXY_UPSTREAM_H
#define GRIZZLY_PROXY_UPSTREAM_H

#include <sys/queue.h>

#include "common/json/framer.h"
#include "proxy/rules/failure.h"
#include "proxy/rules/relay_rules.h"

#define CANCEL_KEY_SIZE 33

struct proxy;

struct upstream_request {
	int host;
	const char *method; /* NULL: POST */
	enum url_path prefix;
	const char *path;
	const char *options;         /* behind the "?"; may be NULL */
	struct span headers;         /* whole lines */
	const char *idempotency_key; /* may be NULL */
	struct span body;            /* lasts until the end of the request */
	/* If the response is lost, nobody has the baton of the new transaction. The proxy then cancels it. */
	bool may_begin;
	bool wants_bucket; /* adds SUGGEST_DECIDER_HEADER */
	bool only_reads;   /* adds ONLY_READS_HEADER */
};

/* All zero at first. It can be used again after on_end. */
struct upstream {
	/* The owner sets these. */
	bool (*on_body)(struct upstream *u, struct span piece); /* of status 200; false pauses; NULL: see `body` */
	void (*on_end)(struct upstream *u);
	bool (*is_repeatable)(struct upstream *u); /* NULL: always */

	/* The response. Only `failure` is valid if it has not come. */
	int status;
	char content_type[128];
	bool has_request_id;   /* An error response has the header that every node sends. */
	struct buf head, body; /* The latter has what on_body has not got. */
	struct failure failure;
	uint64_t generation;      /* of the hosts, when it was sent */
	uint64_t failed_since_ms; /* of a failure: now, or since when its host has been silent */
	uint64_t started_ms;

	/* Private. */
	LIST_ENTRY(upstream) listed;
	struct proxy *proxy;
	struct http_call *call;
	int host;
	uint64_t received_bytes;
	bool is_abandoned, is_cancelled;
	enum url_path prefix;
	struct span headers;
	char cancel_key[CANCEL_KEY_SIZE];
};

/* False: u->failure is set, and on_end is not called. */
bool upstream_start(struct upstream *u, struct proxy *p, const struct upstream_request *r);
void upstream_resume(struct upstream *u);
void upstream_cancel(struct upstream *u); /* without on_end; it need not be running */
void upstream_fini(struct upstream *u);   /* cancels it */

/* Appends one line for upstream_request.headers. */
void upstream_put_header(struct buf *out, const char *name, const char *value);

/* Calls each() for the response's headers, without white space around their values. */
void upstream_walk_headers(struct upstream *u, void (*each)(void *arg, const char *name, const char *value), void *arg);

void upstreams_check(struct proxy *p, uint64_t now_ms); /* abandons those whose host has failed */
bool upstreams_are_slow(const struct proxy *p, uint64_t now_ms);

#endif
