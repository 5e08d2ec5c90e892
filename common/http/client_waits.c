/*
 * client_waits.c - tells patience.h how long clients have waited for their queries, and asks it about new requests.
 *
 * A node that passes a request on has many clients behind its one address. So nothing is learned from its connections,
 * and it sends what it knows of the client in PATIENCE_HEADER.
 */
#include "common/http/internal.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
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
	return req->started_us / 1000 <
	       atomic_load_explicit(&req->worker->server->waits.until_ms, memory_order_relaxed);
}

static void note_wait(const struct http_request *req, uint64_t waited_ms, bool has_left)
{
	struct http_client_waits *waits = &req->worker->server->waits;
	uint64_t now_ms;

	if (waited_ms < PATIENCE_MIN_MS)
		return;
	pthread_mutex_lock(&waits->lock);
	now_ms = clock_mono_ms();
	if (has_left) {
		patience_note_departure(&waits->patience, http_client_of(req->conn), waited_ms, now_ms);
		waits->until_ms = now_ms + PATIENCE_FORGET_MS;
	} else {
		patience_note_response(&waits->patience, http_client_of(req->conn), waited_ms, now_ms);
	}
	pthread_mutex_unlock(&waits->lock);
}

static bool may_have_lain_unread(const struct http_request *req)
{
	const struct http_worker *w = req->worker;

	return !req->conn->is_reused || http_turn_ms(&w->last_turn) + http_turn_ms(&w->turn) >= PATIENCE_MIN_MS;
}

/* Only the kernel knows how long a request has waited for the worker, and whether its client has left meanwhile. The
 * client's last segment is then its FIN. */
static void inspect_socket(struct http_request *req)
{
	struct tcp_info info = {0};
	socklen_t len = sizeof(info);

	if (getsockopt(bufferevent_getfd(req->conn->bev), IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
		return; /* The request then counts as new. */
	req->unread_ms = info.tcpi_last_data_recv;
	if (info.tcpi_state != TCP_CLOSE_WAIT)
		return;
	req->is_awaited = false;
	if (info.tcpi_last_data_recv > info.tcpi_last_ack_recv)
		note_wait(req, info.tcpi_last_data_recv - info.tcpi_last_ack_recv, true);
}

static uint64_t arrived_ms(const struct http_request *req)
{
	return req->started_us / 1000 - (req->conn != NULL ? req->conn->req->unread_ms : 0);
}

/* req is the client's own request. */
static uint64_t begin_wait(struct http_request *req)
{
	struct http_client_waits *waits = &req->worker->server->waits;
	uint64_t ms;

	if (!req->runs_sql) {
		req->runs_sql = true;
		req->is_awaited = true;
		if (may_have_lain_unread(req))
			inspect_socket(req);
	}
	if (!anybody_has_left(req))
		return 0;
	pthread_mutex_lock(&waits->lock);
	ms = patience_ms(&waits->patience, http_client_of(req->conn), req->started_us / 1000);
	pthread_mutex_unlock(&waits->lock);
	return ms;
}

uint64_t http_client_wait_begins(struct http_request *req, bool is_from_node)
{
	uint64_t ms = 0;

	if (is_from_node)
		ms = integer_or_zero(http_request_header(req, PATIENCE_HEADER), UINT32_MAX);
	else if (req->conn != NULL)
		ms = begin_wait(req->conn->req);
	return ms != 0 ? arrived_ms(req) + ms : 0;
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
	if (req->is_awaited && (has_left || anybody_has_left(req)))
		note_wait(req, clock_mono_ms() - arrived_ms(req), has_left);
	req->is_awaited = false;
}

/* A request waits for about one turn. Short turns also leave the clients enough connections. */
bool http_request_is_late(const struct http_request *req)
{
	const struct http_turn *turn = &req->worker->turn;
	uint64_t limit_ms;

	if (activity_due(&req->activity, 0).leaves_ms == 0 || req->conn == NULL)
		return false;
	limit_ms = req->activity.leaves_ms - arrived_ms(req);
	if (req->conn->req->unread_ms > limit_ms / 2)
		return true;
	return turn->started_us == req->started_us && http_turn_ms(turn) > limit_ms / 8 && http_turn_is_costly(turn);
}
