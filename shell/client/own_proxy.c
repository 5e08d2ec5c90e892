/* own_proxy.c - see own_proxy.h. */
#include "shell/client/own_proxy.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/config/bind.h"
#include "proxy/routes.h"

#define CONNECTIONS_MAX 64

struct running_proxy {
	struct proxy_options options;
	struct proxy proxy;
	struct http_server *server;
	int fd;
};

static enum db_err serve(struct running_proxy *r, unsigned *port, struct errmsg *em)
{
	struct sockaddr_in bound = {0};
	int listener;

	if (bind_listen(&r->fd, "127.0.0.1", 0, CONNECTIONS_MAX, em) != DB_OK)
		return em->err;
	if (getsockname(r->fd, (struct sockaddr *)&bound, &(socklen_t){sizeof(bound)}) != 0)
		return errmsg_errno(em, errno, "cannot listen at 127.0.0.1");
	*port = ntohs(bound.sin_port);
	if (proxy_create_server(&r->server, &r->proxy, CONNECTIONS_MAX, em) != DB_OK)
		return em->err;
	return http_server_listen(r->server, r->fd, true, &listener, em);
}

enum db_err own_proxy_start(struct own_proxy *p, const struct target *target, unsigned long retry_ms, struct errmsg *em)
{
	struct running_proxy *r = p->running = calloc(1, sizeof(*r));
	unsigned port = 0;

	if (r == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	snprintf(p->secret_header, sizeof(p->secret_header), PROXY_SECRET_HEADER ": %08x%08x%08x%08x", arc4random(),
		 arc4random(), arc4random(), arc4random());
	r->options.shells_secret = p->secret_header + strlen(PROXY_SECRET_HEADER ": ");
	r->options.urls = target->urls;
	r->options.tls = target->tls;
	r->options.retry_ms = retry_ms;
	r->proxy.options = &r->options;
	r->fd = -1;
	log_init("grizzly", LOG_LEVEL_ERROR);
	if (serve(r, &port, em) != DB_OK) {
		own_proxy_stop(p);
		return em->err;
	}
	snprintf(p->url, sizeof(p->url), "http://127.0.0.1:%u", port);
	return DB_OK;
}

void own_proxy_stop(struct own_proxy *p)
{
	if (p->running == NULL)
		return;
	http_server_free(p->running->server);
	if (p->running->fd >= 0)
		close(p->running->fd);
	free(p->running);
	*p = (struct own_proxy){0};
}
