/*
 * link_rep.c - REP: see link.h. Our own end is an rpc_server.
 *
 * libnng's REP socket is served by a thread of ours. A promotion or a demotion waits for locks, for the disk and for
 * other sockets to close. On one core NNG has only two threads for callbacks, and a PULL link may hold one of them.
 */
#include "common/wire/link.h"

#include <nng/protocol/reqrep0/rep.h>
#include <stdlib.h>

#include "common/base/thread.h"
#include "common/wire/libnng.h"
#include "common/wire/link_priv.h"
#include "common/wire/rpc_server.h"

#define REPLY_TIMEOUT_MS 1000 /* for a peer that does not read its replies */

struct link_rep {
	struct rpc_server *own; /* NULL: the rest is used */
	struct libnng_listener *listener;
	link_request_fn on_request;
	void *arg;
	struct thread thread;
};

/* The request becomes the reply. */
static void answer(struct link_rep *r, nng_msg *msg, struct buf *reply)
{
	buf_clear(reply);
	r->on_request(r->arg, nng_msg_body(msg), nng_msg_len(msg), reply);
	nng_msg_clear(msg);
	if (reply->len == 0 || reply->failed || nng_msg_append(msg, reply->data, reply->len) != 0 ||
	    link_msg_send(libnng_listener_socket(r->listener), msg, 0) != 0)
		nng_msg_free(msg); /* the peer runs into its deadline */
}

static void serve(void *arg)
{
	struct link_rep *r = arg;
	nng_aio *request = libnng_listener_aio(r->listener);
	struct buf reply = {0};

	for (;;) {
		nng_recv_aio(libnng_listener_socket(r->listener), request);
		nng_aio_wait(request);
		if (nng_aio_result(request) != 0)
			break;
		answer(r, nng_aio_get_msg(request), &reply);
	}
	buf_fini(&reply);
}

static enum db_err start_libnng(struct link_rep *r, const char *url, struct errmsg *em)
{
	enum db_err err = libnng_listener_create(&r->listener, nng_rep0_open, url, NULL, NULL, em);
	int rv;

	if (err != DB_OK)
		return err;
	rv = nng_socket_set_ms(libnng_listener_socket(r->listener), NNG_OPT_SENDTIMEO, REPLY_TIMEOUT_MS);
	if (rv != 0)
		return link_error(em, rv, "cannot set up a socket for", url);
	return thread_start(&r->thread, "link-rep", 0, serve, r, em);
}

enum db_err link_rep_create(struct link_rep **out, const char *url, link_request_fn on_request, void *arg,
			    struct errmsg *em)
{
	struct link_rep *r = calloc(1, sizeof(*r));
	enum db_err err;

	*out = NULL;
	if (r == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	r->on_request = on_request;
	r->arg = arg;
	err = link_url_is_nng(url) ? start_libnng(r, url, em) : rpc_server_create(&r->own, url, on_request, arg, em);
	if (err == DB_OK)
		*out = r;
	else
		link_rep_free(r);
	return err;
}

void link_rep_free(struct link_rep *r)
{
	if (r == NULL)
		return;
	rpc_server_free(r->own);
	libnng_listener_stop(r->listener); /* which ends the thread */
	thread_join(&r->thread);
	free(r);
}
