/*
 * cancel.c - POST /cancel: a client ends its own requests and its transaction, by their key (hrana/cancel_keys.h).
 *
 * The master responds at once, and the client repeats the request until all has ended. On a worker's thread.
 */

#include "common/json/json.h"
#include "gateway/destinations.h"
#include "gateway/hrana/cancel_keys.h"
#include "gateway/hrana/streams.h"

#define BODY_BYTES_MAX 4096

/* 0: the body has no valid key. */
static uint64_t read_key(struct http_request *http)
{
	size_t len;
	const void *text = http_request_body(http, &len);
	struct json *body = len > 0 && len <= BODY_BYTES_MAX ? json_parse(text, len, NULL) : NULL;
	const uint64_t key = cancel_key_of(json_get_string(body, "cancel_key"), http_request_bearer(http));

	json_free(body);
	return key;
}

void frontend_on_cancel(void *, struct http_request *http)
{
	struct front_request *req = front_request_create(sizeof(*req), REQUEST_CANCEL, http, 0);

	if (req != NULL)
		front_request_dispatch(req);
}

void cancel_by_key(struct front_request *req)
{
	struct frontend *f = req->worker->frontend;
	const uint64_t key = read_key(req->http);
	struct buf body = {0};
	uint64_t transaction;
	bool has_ended;

	if (key == 0) {
		front_request_fail(req, QUERY_BAD_REQUEST,
				   "the body must be a JSON object with a valid \"cancel_key\"");
		return;
	}
	/* A request leaves only after its stream has become idle, so this order misses no transaction. */
	has_ended = cancel_keys_cancel(&f->cancel_keys, key, f->activities);
	while ((transaction = streams_find_by_cancel_key(f->streams, key)) != 0)
		streams_cancel(f->streams, transaction, req->worker);
	buf_printf(&body, "{\"status\":\"ok\",\"state\":\"%s\"}\n", has_ended ? "ended" : "running");
	http_reply(req->http, 200, "application/json", &body);
	front_request_free(req);
}
