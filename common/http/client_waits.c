/*
 * client_waits.c - tells patience.h how long clients have waited for their queries, and asks it about new requests.
 *
 * A node that passes a request on has many clients behind its one address. So nothing is learned from its connections,
 * and it sends what it knows of the client in PATIENCE_HEADER.
 */
#include "common/http/internal.h"

#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/integer.h"

uint64_t http_client_of(const struct http_conn *c)
{
	return XXH3_64bits_withSeed(c->memo.name, strlen(c->memo.name), http_address_hash(c->address));
}

/* Saves the lock and the clock while no client leaves. */
static bool anybody_has_left(const struct http_request *req)
{
	return req->started_us / 1000 < atomic_load_explicit(&req->worker->server->waits.until_ms, memory_order_relaxed);
}

uint64_t http_client_wait_begins(struct http_request *req, bool is_from_node)
{
	struct http_client_waits *waits = &req->worker->server->waits;
	const uint64_t started_ms = req->started_us / 1000;
	uint64_t ms = 0;

	if (is_from_node) {
		ms = integer_or_zero(http_request_header(req, PATIENCE_HEADER), UINT32_MAX);
	} else if (req->conn != NULL) {
		req->conn->req->is_awaited = true; /* the client's own request, if req is a subrequest */
		if (anybody_has_left(req)) {
			pthread_mutex_lock(&waits->lock);
			ms = patience_ms(&waits->patience, http_client_of(req->conn), started_ms);
			pthread_mutex_unlock(&waits->lock);
		}
	}
	return ms != 0 ? started_ms + ms : 0;
}

bool http_request_learn_patience(struct http_request *req)
{
	if (req->activity.leaves_ms != 0 || req->conn == NULL || !req->conn->req->is_awaited)
		return false;
	req->activity.leaves_ms = http_client_wait_begins(req, false);
	return req->activity.leaves_ms != 0;
}

void http_client_wait_ends(struct http_request *req, bool has_left)
{
	struct http_client_waits *waits = &req->worker->server->waits;
	const bool counts = req->is_awaited && (has_left || anybody_has_left(req));
	uint64_t now_ms, waited_ms;

	req->is_awaited = false;
	if (!counts)
		return;
	now_ms = clock_mono_ms();
	waited_ms = now_ms - req->started_us / 1000;
	if (waited_ms < PATIENCE_MIN_MS)
		return;
	pthread_mutex_lock(&waits->lock);
	if (has_left) {
		patience_note_departure(&waits->patience, http_client_of(req->conn), waited_ms, now_ms);
		waits->until_ms = now_ms + PATIENCE_FORGET_MS;
	} else {
		patience_note_response(&waits->patience, http_client_of(req->conn), waited_ms, now_ms);
	}
	pthread_mutex_unlock(&waits->lock);
}
