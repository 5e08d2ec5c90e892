/* probes.h - asks the hosts for /ready, and tells rules/hosts.h the results. */
#ifndef GRIZZLY_PROXY_PROBES_H
#define GRIZZLY_PROXY_PROBES_H

#include "common/base/buf.h"
#include "proxy/rules/hosts.h"

struct proxy;

struct probe {
	struct proxy *proxy;
	struct http_call *call; /* NULL: none is running */
	int status;
	bool is_tls_mismatch;
	struct buf body;
	char why[ERRMSG_TEXT_MAX]; /* the host is not ready */
};

void probes_send(struct proxy *p, enum traffic traffic, uint64_t now_ms); /* those that are due */
void probes_fini(struct proxy *p);
/* Says for a client why no host is ready. */
void probes_explain(const struct proxy *p, char out[ERRMSG_TEXT_MAX]);

#endif
