/*
 * ship.c - sends a request whole to the partition that owns its keys.
 *
 * The body goes as the client wrote it, with the group's token and the client's role. The receiver plans it again, so
 * a stale catalog here costs only a hop. The response comes back unchanged but for "remote". A request that was
 * certainly not executed, or may be repeated, is dispatched again while the partition fails over.
 */
#include <assert.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/client/retry.h"
#include "federation/remote/ask.h"
#include "gateway/destinations.h"
#include "gateway/forward/forward.h"
#include "gateway/forward/front_fetch.h"
#include "gateway/forward/repeatable.h"

#define RETRY_MS 20 /* a try needs at least so much time, including its pause */

static bool ends_with(const struct buf *b, size_t len, const char *text)
{
	return len >= strlen(text) && memcmp(b->data + len - strlen(text), text, strlen(text)) == 0;
}

/* The response ends with its trailer, which may have "remote" already, and a long one then with its status. */
static void put_remote(struct forward *f)
{
	static const char status_last[] = ",\"status\":\"ok\"}\n", empty_list[] = ",\"remote\":[]";
	const char *end = ends_with(&f->body, f->body.len, status_last) ? status_last : "}\n";
	struct remote_tally tally = {.requests = f->req->ship_tries, .bytes = f->bytes};
	struct buf *body = &f->body;
	bool has_list;

	if (strcmp(f->content_type, "application/json") != 0 || !ends_with(body, body->len, end))
		return;
	forward_count_rows(f, body->len);
	body->len -= strlen(end);
	if (ends_with(body, body->len, empty_list))
		body->len -= strlen(empty_list);
	has_list = ends_with(body, body->len, "}]");
	body->len -= has_list;
	tally.rows = f->rows;
	tally.us = clock_mono_us() - f->req->started_us;
	buf_puts(body, has_list ? "," : ",\"remote\":[");
	remote_tally_put(&tally, f->to.address, body);
	buf_puts(body, "]");
	buf_puts(body, end);
}

/* Whether the partition may have been chosen only for generated keys. They stay here in a second try. */
static bool was_spread(const struct front_request *req)
{
	return req->query->id_partition == req->plan->partition && req->plan->with_ids.statements != NULL &&
	       req->query->request_id == NULL;
}

static void fail(struct front_request *req, const char *why, bool outcome_unknown)
{
	struct query_error error;

	outcome_unknown = outcome_unknown || req->in_doubt;
	query_error_set(&error, QUERY_REMOTE_ERROR, "partition %u is not available%s: %s", req->plan->partition,
			outcome_unknown ? ", and the write may have been committed" : "", why);
	error.outcome_unknown = outcome_unknown;
	http_reply_error(req->http, &error);
	front_request_free(req);
}

/* The try has failed. If it may have been executed, only a read or a write with a request_id is sent again. */
static void try_again(struct forward *f, const char *why, bool may_have_run)
{
	struct front_request *req = f->req;
	uint64_t now_ms = clock_mono_ms();
	struct failed_try try = {RETRY_PARTITION, may_have_run || req->in_doubt ? DB_IO : DB_UNAVAILABLE,
				 .is_gone = front_fetch_was_silent(f->fetch), .addresses = f->to.addresses};

	assert(f->stream == NULL); /* The client has received no part of a response. */
	try.may_recover =
	    partition_contacts_failed(remote_access_contacts(req->worker->frontend->options.access), &f->to, now_ms);
	req->ship_failures = f->to.failures;
	req->in_doubt = req->in_doubt || (may_have_run && !forward_is_read(req));
	try.is_repeatable = !req->in_doubt || req->query->request_id != NULL;
	try.is_final = now_ms + RETRY_MS >= req->deadline_ms;
	if (retry_is_due(&try) || (was_spread(req) && !req->in_doubt && !try.is_final))
		park_request(req);
	else
		fail(req, why, false);
}

/* Errors of the statement, and limits that it has met, look as they do on one cluster. */
static void on_refusal(struct forward *f)
{
	struct front_request *req = f->req;
	struct query_error error;

	query_error_read(&error, f->body.data, f->body.len);
	if (error.code == QUERY_OK) {
		query_error_set(&error, QUERY_REMOTE_ERROR, "a proxy or another server at %s answers with status %d",
				f->to.address, f->status);
		try_again(f, error.message, f->status >= 500);
		return;
	}
	if (error.code == QUERY_UNAUTHORIZED &&
	    partition_contacts_refused(remote_access_contacts(req->worker->frontend->options.access), &f->to) &&
	    req->ship_tries == 1) {
		park_request(req);
		return;
	}
	if (error.code == QUERY_NOT_FOUND || error.code == QUERY_UNAUTHORIZED) {
		try_again(f, "the server at its address is not a node of this group, or has another token", false);
		return;
	}
	if (error.code == QUERY_NO_MASTER) {
		try_again(f, error.message, error.outcome_unknown);
		return;
	}
	partition_contacts_answered(remote_access_contacts(req->worker->frontend->options.access), &f->to);
	if (forward_resends_refused(f, &error))
		return;
	if (was_spread(req) && f->status >= 500 && error.code != QUERY_TIMEOUT && !error.outcome_unknown)
		park_request(req);
	else if (error.code == QUERY_NO_QUORUM || error.code == QUERY_INTERNAL ||
		 (req->in_doubt && !front_status_settles(f->status)))
		fail(req, error.message, error.outcome_unknown);
	else
		forward_relay(f, DB_OK, NULL);
}

static void on_end(struct forward *f, enum db_err err, const struct errmsg *em)
{
	if (err == DB_OK && f->status == 200) {
		partition_contacts_answered(remote_access_contacts(f->req->worker->frontend->options.access), &f->to);
		put_remote(f);
	}
	if (f->stream != NULL || (err == DB_OK && f->status == 200))
		forward_relay(f, err, em);
	else if (err == DB_OK)
		on_refusal(f);
	else if (err == DB_CLOSED && (f->req->worker->stopping || atomic_load(http_request_gone(f->req->http))))
		fail(f->req, "this node has stopped waiting for it", !forward_is_read(f->req));
	else
		try_again(f, em->text, retry_may_have_run(err));
}

void ship_to_partition(struct front_request *req)
{
	const unsigned number = req->plan->partition;
	struct errmsg em = {DB_NOMEM, "out of memory"};
	struct forward *f = calloc(1, sizeof(*f));
	char token[REMOTE_TOKEN_MAX];
	enum db_err err = DB_NOMEM;

	if (f != NULL) {
		f->req = req;
		f->to = (struct partition_tries){number, req->plan->catalog->partitions[number].addresses,
						 .failures = req->ship_failures};
		f->on_end = on_end;
		req->ship_tries++;
		err = remote_access_partition(req->worker->frontend->options.access, &f->to, token, &em);
	}
	if (err == DB_OK)
		err = forward_send(f, token, &em);
	explicit_bzero(token, sizeof(token));
	if (err == DB_OK)
		return;
	free(f);
	if (err == DB_BUSY)
		front_request_fail(req, QUERY_OVERLOADED, em.text);
	else
		fail(req, em.text, false);
}
