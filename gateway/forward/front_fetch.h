/*
 * front_fetch.h - a request to another node on behalf of one that came to an HTTP worker: what remote_pool.h offers,
 * with the handlers of http_client.h called on the worker's own thread and from its loop.
 *
 * The pool's thread only posts a task when something has come; the worker then takes what there is, a bounded amount at
 * a turn. Those two thread switches cost more than a read by key, so a short request to a partition goes through the
 * worker's own client instead, while that has room. Everything here is used on the worker's thread.
 */
#ifndef GRIZZLY_GATEWAY_FORWARD_FRONT_FETCH_H
#define GRIZZLY_GATEWAY_FORWARD_FRONT_FETCH_H

#include "common/client/http_client.h"
#include "common/client/remote_access.h"

struct front_worker;
struct front_fetch;
struct members_entry;

/* DB_OK: *out lives until handler's on_end has been called, which is not before this has returned. request's notify is
 * ours to set. Otherwise nothing was started. Errors of remote_fetch_start(). */
enum db_err front_fetch_start(struct front_fetch **out, struct front_worker *w, const struct remote_request *request,
			      const struct http_call_handler *handler, struct errmsg *em);
/* Starts a read from a member of this cluster, at once. Sets the request's address and the flags for that. */
enum db_err front_fetch_ask_member(struct front_worker *w, const struct members_entry *e, struct remote_request request,
				   const struct http_call_handler *handler, struct errmsg *em);
bool front_fetch_was_resent(const struct front_fetch *f); /* as remote_fetch_was_resent() */
bool front_fetch_is_queued(const struct front_fetch *f);  /* it waits for a connection of the pool */
/* After on_body has returned false: it is called with the same piece, soon. */
void front_fetch_resume(struct front_fetch *f);
/* on_end is called with DB_CLOSED before this returns; also from on_head and on_body. */
void front_fetch_cancel(struct front_fetch *f);
void front_fetch_withdraw(struct front_fetch *f); /* as remote_fetch_withdraw(): on_end comes later */
/* A host that has died closes no connection. So call this now and then for a request to a partition: if the response is
 * late, it asks the address for /health, and withdraws the fetch if that fails too. */
void front_fetch_check_alive(struct front_fetch *f, const struct partition_tries *to);
bool front_fetch_was_silent(const struct front_fetch *f); /* it was withdrawn so; also in on_end */
/* Cancels all of the worker's. */
void front_fetch_stop(struct front_worker *w);

#endif
