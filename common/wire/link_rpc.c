/*
 * link_rpc.c - REQ: see link.h.
 *
 * link_req_send() also looks after the dialer, once a second at most: without requests nobody needs the connection.
 *
 * Each request is a context of the REQ socket with its own aio, which lives from link_req_send() to the end of its
 * callback. Resending is off, and the context is closed with the request: what was given up never gets sent.
 * lock guards the list of calls and is held while an operation of NNG is started, so that link_req_free() either
 * prevents it or cancels it; it is never held during a user's callback.
 *
 * Closing a socket while a reply arrives may hang NNG (libnng.h). So a thread of its own closes it, and no caller, exit
 * or exec waits for that. If a request was given up, its reply may still come: the thread then waits until the peer has
 * hung up. LINGER_MS limits the wait, or a peer that lives on would collect such connections without end.
 */
#include "common/wire/link.h"

#include <nng/protocol/reqrep0/req.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/wire/link_priv.h"

#define LINGER_MS 60000u

/* Outlives its link_req. */
struct req_socket {
	nng_socket sock;
	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t changed;
	int pipes;
	bool lingers; /* the closing thread waits for the end of the present connection */
};

struct link_call {
	LIST_ENTRY(link_call) entry;
	struct link_req *owner;
	nng_socket sock; /* that it was begun on */
	nng_ctx ctx;
	nng_aio *aio;
	const nng_msg *request; /* only its address is used */
	bool sent;              /* handed to a connection; now the reply is awaited */
	uint64_t deadline_ms;
	link_reply_fn on_reply;
	void *arg;
};

struct link_req {
	struct req_socket *socket;
	char url[LINK_URL_MAX];
	pthread_mutex_t lock;
	pthread_cond_t idle; /* calls became empty */
	bool closing;
	bool answered; /* the present connection has brought a reply */
	bool gave_up;  /* on a request that socket has sent */
	LIST_HEAD(, link_call) calls;
	nng_dialer dialer;
	bool dialing; /* dialer is one */
	struct link_tally tally;
	uint64_t looked_ms; /* when tally was taken */
};

/* ---- sockets */

static void on_pipe_event(nng_pipe, nng_pipe_ev event, void *arg)
{
	struct req_socket *s = arg;

	pthread_mutex_lock(&s->lock);
	s->pipes += event == NNG_PIPE_EV_ADD_PRE ? 1 : -1;
	s->lingers &= event != NNG_PIPE_EV_REM_POST;
	pthread_cond_signal(&s->changed);
	pthread_mutex_unlock(&s->lock);
}

static void close_when_safe(void *arg)
{
	struct req_socket *s = arg;
	uint64_t until_us = clock_mono_us() + LINGER_MS * (uint64_t)1000;

	pthread_mutex_lock(&s->lock);
	while (s->lingers && clock_wait(&s->changed, &s->lock, until_us))
		;
	pthread_mutex_unlock(&s->lock);
	nng_close(s->sock);
	pthread_cond_destroy(&s->changed);
	pthread_mutex_destroy(&s->lock);
	free(s);
}

static void socket_retire(struct req_socket *s, bool lingers)
{
	pthread_mutex_lock(&s->lock);
	s->lingers = lingers && s->pipes > 0;
	pthread_mutex_unlock(&s->lock);
	if (thread_start(NULL, "link-close", 0, close_when_safe, s, NULL) != DB_OK)
		log_warn("link: no thread to close a socket; it stays open");
}

static void leave_socket(struct link_req *r)
{
	if (r->dialing) /* a redial would take a place at the peer, and the close may cut its handshake short */
		nng_dialer_set_ms(r->dialer, NNG_OPT_RECONNMINT, LINK_NEVER_MS);
	socket_retire(r->socket, r->gave_up);
}

/* Gives r a new socket, and retires the old one, if any. On an error r stays as it was. Lock held, or r is new. */
static enum db_err socket_open(struct link_req *r, bool wait, struct errmsg *em)
{
	struct req_socket *s = calloc(1, sizeof(*s));
	nng_dialer dialer;
	enum db_err err;
	int rv;

	if (s == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	pthread_mutex_init(&s->lock, NULL);
	pthread_cond_init(&s->changed, NULL);
	rv = nng_req0_open(&s->sock);
	if (rv == 0)
		rv = nng_pipe_notify(s->sock, NNG_PIPE_EV_ADD_PRE, on_pipe_event, s);
	if (rv == 0)
		rv = nng_pipe_notify(s->sock, NNG_PIPE_EV_REM_POST, on_pipe_event, s);
	if (rv == 0)
		rv = nng_socket_set_size(s->sock, NNG_OPT_RECVMAXSZ, LINK_MESSAGE_MAX);
	/* A caller that waits gives up when its connection ends. A dialer that reconnects just as it is freed would
	 * leave the listener a connection that is over before it has shaken hands, which NNG takes badly (link.c). */
	if (rv == 0)
		rv = wait ? link_set_redial(s->sock, LINK_NEVER_MS, LINK_NEVER_MS)
			  : link_set_redial(s->sock, LINK_RECONNECT_MIN_MS, LINK_RECONNECT_MAX_MS);
	err = rv == 0 ? link_dial(&dialer, s->sock, r->url, wait, em)
		      : link_error(em, rv, "cannot open a socket for", r->url);
	if (err != DB_OK) {
		socket_retire(s, false);
		return err;
	}
	if (r->socket != NULL)
		leave_socket(r);
	r->socket = s;
	r->dialer = dialer;
	r->dialing = true;
	r->answered = r->gave_up = false;
	r->tally = (struct link_tally){0};
	r->looked_ms = clock_mono_ms();
	return DB_OK;
}

/* ---- requests */

/* The end of a call: tells the user, then forgets it. */
static void call_finish(struct link_call *call, enum db_err err, nng_msg *reply)
{
	struct link_req *r = call->owner;

	pthread_mutex_lock(&r->lock);
	if (call->sent && call->sock.id == r->socket->sock.id) {
		r->answered = err == DB_OK || (r->answered && err != DB_UNAVAILABLE);
		r->gave_up |= err == DB_TIMEOUT || err == DB_CLOSED;
	}
	if ((err == DB_TIMEOUT && !call->sent) || (err == DB_CLOSED && !r->closing))
		err = DB_UNAVAILABLE;
	pthread_mutex_unlock(&r->lock);
	nng_ctx_close(call->ctx); /* before the callback: from here on nothing can be sent */
	call->on_reply(call->arg, err, reply == NULL ? NULL : nng_msg_body(reply),
		       reply == NULL ? 0 : nng_msg_len(reply));
	nng_msg_free(reply);
	nng_aio_reap(call->aio); /* frees it after the callback we are in */
	pthread_mutex_lock(&r->lock);
	LIST_REMOVE(call, entry);
	if (LIST_EMPTY(&r->calls))
		pthread_cond_broadcast(&r->idle);
	pthread_mutex_unlock(&r->lock);
	free(call);
}

/* Fails if the link is being freed, or the deadline has passed. */
static enum db_err call_receive(struct link_call *call)
{
	struct link_req *r = call->owner;
	uint64_t now_ms = clock_mono_ms();
	enum db_err err;

	pthread_mutex_lock(&r->lock);
	call->sent = true;
	link_msg_may_leak(call->request);
	err = r->closing ? DB_CLOSED : now_ms >= call->deadline_ms ? DB_TIMEOUT : DB_OK;
	if (err == DB_OK) {
		nng_aio_set_timeout(call->aio, (nng_duration)(call->deadline_ms - now_ms));
		nng_ctx_recv(call->ctx, call->aio); /* the call may end on another thread once lock is released */
	}
	pthread_mutex_unlock(&r->lock);
	return err;
}

static void call_step(void *arg)
{
	struct link_call *call = arg;
	int rv = nng_aio_result(call->aio);
	enum db_err err = link_err(rv);
	nng_msg *msg = nng_aio_get_msg(call->aio);

	nng_aio_set_msg(call->aio, NULL);
	if (rv != 0) {
		nng_msg_free(msg); /* a failed send gives the request back */
		call_finish(call, err, NULL);
	} else if (call->sent) {
		call_finish(call, DB_OK, msg);
	} else if ((err = call_receive(call)) != DB_OK) {
		call_finish(call, err, NULL);
	}
}

static enum db_err call_create(struct link_call **out, struct link_req *r, const void *bytes, size_t len)
{
	struct link_call *call = calloc(1, sizeof(*call));
	nng_msg *msg = link_msg_alloc(len);
	int rv = call == NULL || msg == NULL ? NNG_ENOMEM : nng_ctx_open(&call->ctx, r->socket->sock);

	if (rv == 0 && ((rv = nng_ctx_set_ms(call->ctx, NNG_OPT_REQ_RESENDTIME, NNG_DURATION_INFINITE)) != 0 ||
			(rv = nng_aio_alloc(&call->aio, call_step, call)) != 0))
		nng_ctx_close(call->ctx);
	if (rv != 0) {
		nng_msg_free(msg);
		free(call);
		return link_err(rv);
	}
	memcpy(nng_msg_body(msg), bytes, len);
	call->owner = r;
	call->sock = r->socket->sock;
	nng_aio_set_msg(call->aio, msg);
	call->request = msg;
	*out = call;
	return DB_OK;
}

/* Replaces a dialer that has given up: see link.c. Lock held. */
static void tend_dialer(struct link_req *r)
{
	struct errmsg em = {0};
	uint64_t now_ms = clock_mono_ms();
	bool was_dialing = r->dialing;

	if (now_ms - r->looked_ms < LINK_STALL_MS)
		return;
	r->looked_ms = now_ms;
	if (r->dialing) {
		if (!link_dialer_stalled(r->dialer, &r->tally))
			return;
		log_info("link: connecting to %s had stopped; starting again", r->url);
		nng_dialer_close(r->dialer);
	}
	r->tally = (struct link_tally){0};
	r->dialing = link_dial(&r->dialer, r->socket->sock, r->url, false, &em) == DB_OK;
	if (!r->dialing && was_dialing)
		log_warn("link: %s; trying again", em.text);
}

enum db_err link_req_send(struct link_req *r, const void *bytes, size_t len, uint64_t timeout_ms,
			  link_reply_fn on_reply, void *arg)
{
	struct link_call *call = NULL;
	struct errmsg em = {0};
	enum db_err err;

	if (timeout_ms > LINK_NEVER_MS)
		timeout_ms = LINK_NEVER_MS;
	pthread_mutex_lock(&r->lock);
	if (!r->closing && r->gave_up && !r->answered && socket_open(r, false, &em) != DB_OK) /* libnng.h, (5) */
		log_warn("link: %s", em.text);
	err = r->closing ? DB_CLOSED : call_create(&call, r, bytes, len);
	if (err == DB_OK) {
		tend_dialer(r);
		call->on_reply = on_reply;
		call->arg = arg;
		call->deadline_ms = clock_mono_ms() + timeout_ms;
		LIST_INSERT_HEAD(&r->calls, call, entry);
		nng_aio_set_timeout(call->aio, (nng_duration)timeout_ms);
		nng_ctx_send(call->ctx, call->aio);
	}
	pthread_mutex_unlock(&r->lock);
	return err;
}

static enum db_err req_open(struct link_req **out, const char *url, bool wait, struct errmsg *em)
{
	struct link_req *r;
	enum db_err err;

	*out = NULL;
	if (strlen(url) >= LINK_URL_MAX)
		return errmsg_set(em, DB_INVALID, "\"%s\" is too long for an address", url);
	r = calloc(1, sizeof(*r));
	if (r == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	memcpy(r->url, url, strlen(url) + 1);
	err = socket_open(r, wait, em);
	if (err != DB_OK) {
		free(r);
		return err;
	}
	pthread_mutex_init(&r->lock, NULL);
	pthread_cond_init(&r->idle, NULL);
	*out = r;
	return DB_OK;
}

enum db_err link_req_create(struct link_req **out, const char *url, struct errmsg *em)
{
	return req_open(out, url, false, em);
}

void link_req_free(struct link_req *r)
{
	struct link_call *call;

	if (r == NULL)
		return;
	pthread_mutex_lock(&r->lock);
	r->closing = true;
	LIST_FOREACH(call, &r->calls, entry)
		nng_aio_cancel(call->aio); /* completes on another thread */
	while (!LIST_EMPTY(&r->calls))
		pthread_cond_wait(&r->idle, &r->lock);
	pthread_mutex_unlock(&r->lock);
	leave_socket(r);
	pthread_cond_destroy(&r->idle);
	pthread_mutex_destroy(&r->lock);
	free(r);
}

/* ---- one blocking request */

struct waiter {
	sem_t answered;
	enum db_err err;
	struct buf *reply;
};

static void wake_waiter(void *arg, enum db_err err, const void *bytes, size_t len)
{
	struct waiter *w = arg;

	w->err = err;
	if (err == DB_OK)
		buf_put(w->reply, bytes, len);
	sem_post(&w->answered);
}

enum db_err link_req_call(const char *url, const void *bytes, size_t len, uint64_t timeout_ms, struct buf *reply,
			  struct errmsg *em)
{
	struct waiter w = {.reply = reply};
	struct link_req *r;
	enum db_err err;

	buf_clear(reply);
	/* A Unix socket says at once whether anybody listens; a TCP connect may take minutes, so it is not waited for.
	 */
	err = req_open(&r, url, strncmp(url, "ipc://", 6) == 0, em);
	if (err != DB_OK)
		return err;
	sem_init(&w.answered, 0, 0);
	err = link_req_send(r, bytes, len, timeout_ms, wake_waiter, &w);
	if (err == DB_OK) {
		while (sem_wait(&w.answered) != 0)
			; /* a signal */
		err = w.err;
	}
	link_req_free(r);
	if (err == DB_OK && reply->failed)
		err = DB_NOMEM;
	return err == DB_OK ? DB_OK : errmsg_set(em, err, "no answer from %s: %s", url, db_err_text(err));
}

enum db_err link_cli_call(const char *url, const char *sender, const char *request, uint64_t timeout_ms,
			  struct buf *reply, struct wire_text *answer, struct errmsg *em)
{
	struct wire_msg msg = {.head.type = WIRE_CLI_REQUEST, .body.text = {request, strlen(request)}};
	struct buf bytes = {0};
	enum db_err err;

	snprintf(msg.head.sender, sizeof(msg.head.sender), "%s", sender);
	wire_encode(&bytes, &msg);
	err = bytes.failed ? errmsg_set(em, DB_NOMEM, "no memory for a request")
			   : link_req_call(url, bytes.data, bytes.len, timeout_ms, reply, em);
	if (err == DB_OK)
		err = wire_decode(&msg, reply->data, reply->len, NULL, em);
	if (err == DB_OK && msg.head.type != WIRE_CLI_REPLY)
		err = errmsg_set(em, DB_INVALID, "the answer is not a supervisor's");
	if (err == DB_OK)
		err = wire_check_release(&msg.head, em);
	if (err == DB_OK)
		*answer = msg.body.text;
	buf_fini(&bytes);
	return err;
}
