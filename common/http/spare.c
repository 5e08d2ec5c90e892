/*
 * spare.c - connections beyond the limit of their address.
 *
 * The address's other connections may all be waiting for a transaction whose COMMIT comes on a new one. So a spare
 * connection may send one request. It is refused unless its path is in http_options.spare_paths, and the handler may
 * still refuse it. A worker keeps only SPARE_MAX of them, so that a flood takes nothing from other addresses.
 */
#include "common/http/internal.h"

#define SPARE_MAX 32

void http_spare_remove(struct http_conn *c)
{
	if (!c->is_spare)
		return;
	TAILQ_REMOVE(&c->worker->spare, c, in_spare);
	c->worker->spare_count--;
	c->is_spare = false;
}

/* Returns a spare connection that was refused already, or else the oldest that has not sent a whole request.
 * The new connection always qualifies. */
static struct http_conn *find_useless(struct http_worker *w)
{
	struct http_conn *c, *silent = NULL;

	TAILQ_FOREACH(c, &w->spare, in_spare) {
		if (c->state == CONN_LINGER)
			return c;
		if (silent == NULL && c->state == CONN_READING)
			silent = c;
	}
	return silent;
}

void http_spare_add(struct http_conn *c)
{
	struct http_worker *w = c->worker;

	TAILQ_INSERT_TAIL(&w->spare, c, in_spare);
	c->is_spare = true;
	if (++w->spare_count <= SPARE_MAX)
		return;
	c = find_useless(w);
	if (c->state == CONN_READING)
		http_count(&w->counts.connections_refused_total);
	http_conn_close(c);
}

bool http_spare_recheck(struct http_conn *c)
{
	if (c->is_spare && http_address_connections(c->address) <= c->worker->server->options.address_connections_max)
		http_spare_remove(c);
	return c->is_spare;
}

bool http_spare_allows(const struct http_request *req)
{
	for (const char *const *path = req->worker->server->options.spare_paths; path != NULL && *path != NULL; path++)
		if (strncmp(req->path, *path, strlen(*path)) == 0)
			return true;
	return false;
}

bool http_request_is_spare(const struct http_request *req)
{
	return req->parent == NULL && req->conn != NULL && req->conn->is_spare;
}

bool http_spares_are_scarce(const struct http_worker *w)
{
	const struct http_conn *c;
	unsigned pending = 0;

	TAILQ_FOREACH(c, &w->spare, in_spare)
		pending += c->state == CONN_PENDING;
	return pending > SPARE_MAX / 2;
}

void http_spare_refusal(struct http_worker *w, struct query_error *error)
{
	http_count(&w->counts.connections_refused_total);
	query_error_set(error, QUERY_OVERLOADED, "there are too many connections from your address; try again later");
}
