/*
 * remote_failover.c - moves federated requests to another of a cluster's addresses. On the pool's thread.
 *
 * A host that has lost power resets no connection, and one that is cut off lets requests wait for a master. So the
 * address of a late fetch is probed (address_health.h). A fetch that leaves its address ends as if its connection had
 * broken, and its reader decides whether to send it again (retry.h). Probes have no token, and pass the queues.
 */
#include <stdio.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/client/remote_pool_priv.h"
#include "common/client/retry.h"

#define CHECK_MS 50
#define PROBE_MS 1000 /* besides a longer time for connecting, between regions */

/* ---- probes */

static void on_probe_end(void *arg, enum db_err err, const struct errmsg *)
{
	struct remote_address *a = arg;

	address_health_end_probe(&a->health, err == DB_OK ? a->probe_status : 0, clock_mono_ms());
}

/* The probe's connection keeps the address in the pool's list. */
static void probe(struct remote_address *a, const struct remote_route *route, uint64_t now_ms)
{
	const struct remote_request request = {.address = a->name,
					       .path = "/ready",
					       .route = route,
					       .deadline_ms = now_ms + PROBE_MS + a->pool->options.connect_timeout_ms};
	const struct http_call_handler handler = {.on_end = on_probe_end, .arg = a, .status = &a->probe_status};
	struct http_call *call;

	if (address_health_begin_probe(&a->health, now_ms) &&
	    http_call_start(&call, a->pool->client, &request, &handler, NULL) != DB_OK)
		address_health_end_probe(&a->health, 0, now_ms);
}

/* Probes the other addresses. True: one is better than that of the fetch, and new requests go there. */
static bool move_to_better_address(struct remote_fetch *f, uint64_t now_ms)
{
	for (unsigned i = 0; i < f->route.rotation->count; i++) {
		char name[REMOTE_ADDRESS_MAX];
		struct remote_address *other;

		address_rotation_get(f->route.rotation, i, name);
		other = remote_address_get(f->pool, name);
		if (other == NULL || other == f->at)
			continue;
		probe(other, &f->route, now_ms);
		if (address_health_is_worse(&f->at->health, &other->health, f->route.tries)) {
			address_rotation_move(f->route.rotation, f->address, i);
			return true;
		}
	}
	return false;
}

/* ---- the cluster's id */

bool remote_failover_put_cluster(struct remote_fetch *f)
{
	if (f->route.rotation == NULL)
		return true;
	buf_puts(&f->head, FOLLOW_HEADER ": 1\r\n");
	f->names_cluster = f->route.rotation->knows_cluster;
	if (f->names_cluster)
		buf_printf(&f->head, CLUSTER_HEADER ": %s\r\n", f->route.rotation->cluster);
	return !f->head.failed;
}

/* If the request has named a cluster, another id is that of a restored one. Release 0.8.0 sends none. */
void remote_failover_note_cluster(struct remote_fetch *f)
{
	struct address_rotation *r = f->route.rotation;
	const char *line;

	if (r == NULL || (r->knows_cluster && !f->names_cluster))
		return;
	buf_put_u8(&f->response_head, '\0');
	line = f->response_head.failed ? NULL : strcasestr((const char *)f->response_head.data, CLUSTER_HEADER ":");
	if (line != NULL && sscanf(line + sizeof(CLUSTER_HEADER), " %32[0-9a-f]", r->cluster) == 1)
		r->knows_cluster = true;
}

/* ---- a fetch */

static bool would_be_repeated(const struct remote_fetch *f)
{
	const bool was_sent = f->call != NULL && http_call_was_sent(f->call);
	const struct failed_try try = {RETRY_CLUSTER,
				       was_sent ? DB_IO : DB_UNAVAILABLE,
				       .is_final = f->head_known,
				       .is_repeatable = f->request.is_read,
				       .tries = f->route.tries,
				       .spare_addresses = f->route.spare_addresses};

	return retry_is_due(&try);
}

static void on_check(evutil_socket_t, short, void *arg)
{
	struct remote_fetch *f = arg;
	const struct address_health *health = &f->at->health;
	const uint64_t now_ms = clock_mono_ms();

	if (f->has_progressed || remote_fetch_is_paused(f))
		f->heard_ms = now_ms;
	f->has_progressed = false;
	if (now_ms < f->heard_ms + HEALTH_LATE_MS)
		return;
	probe(f->at, &f->route, now_ms);
	if (!address_health_is_suspect(health, f->route.tries, now_ms) || !move_to_better_address(f, now_ms))
		return;
	if (would_be_repeated(f) || address_health_is_lost(health, f->head_known, f->heard_ms, now_ms))
		remote_fetch_abandon(f);
}

bool remote_failover_begin(struct remote_fetch *f)
{
	if (f->route.rotation == NULL)
		return true;
	f->heard_ms = clock_mono_ms();
	event_assign(&f->check, f->pool->base, -1, EV_PERSIST, on_check, f);
	return event_add(&f->check, &(struct timeval){.tv_usec = CHECK_MS * 1000}) == 0;
}

/* The last address's error is passed on, and so is one that leaves no time for another try. */
bool remote_failover_rejects(struct remote_fetch *f, int status)
{
	if (f->route.rotation == NULL || status != 503)
		return false;
	address_rotation_advance(f->route.rotation, f->address);
	return f->route.tries <= f->route.spare_addresses && would_be_repeated(f) &&
	       clock_mono_ms() + HEALTH_LATE_MS < f->request.deadline_ms;
}

bool remote_failover_has_left(const struct remote_fetch *f)
{
	return f->route.rotation != NULL && !address_rotation_is_at(f->route.rotation, f->address) &&
	       would_be_repeated(f);
}

/* A node that serves reports a timeout itself, a little before our deadline. */
void remote_failover_end(struct remote_fetch *f, enum db_err err)
{
	if (!event_initialized(&f->check))
		return;
	event_del(&f->check);
	if (err == DB_UNAVAILABLE || err == DB_IO || (err == DB_TIMEOUT && f->has_begun && !f->head_known))
		address_rotation_advance(f->route.rotation, f->address);
}
