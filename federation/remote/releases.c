/* releases.c - see releases.h. */
#include "federation/remote/releases.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/clock.h"
#include "common/base/log.h"

#define WAIT_MS    200 /* for a request that takes the release along */
#define TIMEOUT_MS 5000

struct release {
	TAILQ_ENTRY(release) listed;
	uint64_t id, due_ms;
	char name[REMOTE_ADDRESS_MAX];
	bool is_stale;
	struct remote_fetch *fetch; /* NULL: it was not sent */
};

TAILQ_HEAD(release_list, release);

struct remote_releases {
	struct remote_pool *pool;
	struct remote_access *access;
	pthread_mutex_t mutex;
	struct release_list waiting; /* oldest first; under the mutex */
	struct release_list sent;    /* belongs to remote_releases_send_overdue() */
};

static void drop(struct release_list *list, struct release *release)
{
	TAILQ_REMOVE(list, release, listed);
	remote_fetch_free(release->fetch);
	free(release);
}

void remote_releases_add(struct remote_releases *r, struct release_route route, uint64_t id)
{
	struct release *release = malloc(sizeof(*release));

	if (release == NULL)
		return;
	*release = (struct release){.id = id, .due_ms = clock_mono_ms() + WAIT_MS, .is_stale = route.is_stale};
	snprintf(release->name, sizeof(release->name), "%s", route.name);
	pthread_mutex_lock(&r->mutex);
	TAILQ_INSERT_TAIL(&r->waiting, release, listed);
	pthread_mutex_unlock(&r->mutex);
}

static bool has_route(const struct release *release, struct release_route route)
{
	return release->is_stale == route.is_stale && strcmp(release->name, route.name) == 0;
}

void remote_releases_take(struct remote_releases *r, struct release_route route, struct snapshot_header *h)
{
	struct release *release, *next;

	pthread_mutex_lock(&r->mutex);
	for (release = TAILQ_FIRST(&r->waiting); release != NULL; release = next) {
		next = TAILQ_NEXT(release, listed);
		if (h->release_count < SNAPSHOT_RELEASES_MAX && has_route(release, route)) {
			h->releases[h->release_count++] = release->id;
			drop(&r->waiting, release);
		}
	}
	pthread_mutex_unlock(&r->mutex);
}

/* ---- requests of their own */

static struct release *take_overdue(struct remote_releases *r, uint64_t now_ms)
{
	struct release *release;

	pthread_mutex_lock(&r->mutex);
	release = TAILQ_FIRST(&r->waiting);
	if (release != NULL && release->due_ms <= now_ms)
		TAILQ_REMOVE(&r->waiting, release, listed);
	else
		release = NULL;
	pthread_mutex_unlock(&r->mutex);
	return release;
}

/* The request is a read, because replicas and proxies must route it as they did the statement's reads. */
static void send_release(struct remote_releases *r, struct release *release)
{
	const char *body = release->is_stale ? "{\"sql\":\"SELECT 1\",\"consistency\":\"stale\"}"
					     : "{\"sql\":\"SELECT 1\",\"consistency\":\"linearizable\"}";
	struct snapshot_header header = {.releases = {release->id}, .release_count = 1};
	char token[REMOTE_TOKEN_MAX], line[SNAPSHOT_HEADER_SIZE];
	struct remote_route route = {0};
	const struct remote_request request = {.address = route.address,
					       .route = &route,
					       .path = "/query",
					       .body = body,
					       .body_len = strlen(body),
					       .token = token,
					       .headers = (const char *const[]){line, NULL},
					       .deadline_ms = clock_mono_ms() + TIMEOUT_MS,
					       .is_read = true};
	struct errmsg em = {0};

	remote_releases_take(r, (struct release_route){release->name, release->is_stale}, &header);
	snapshot_header_format(line, &header);
	if (remote_access_route(r->access, release->name, &route, token, &em) != DB_OK ||
	    remote_fetch_start(&release->fetch, r->pool, &request, &em) != DB_OK)
		log_debug("remote: cannot release a snapshot of %s: %s", release->name, em.text);
	explicit_bzero(token, sizeof(token));
}

/* The pool counts and logs a failure. */
static bool has_ended(struct release *release)
{
	struct errmsg em = {0};
	const char *content_type;
	int status;

	return release->fetch == NULL || remote_fetch_try_head(release->fetch, &status, &content_type, &em) != DB_BUSY;
}

void remote_releases_send_overdue(struct remote_releases *r)
{
	const uint64_t now_ms = clock_mono_ms();
	struct release *release, *next;

	for (release = TAILQ_FIRST(&r->sent); release != NULL; release = next) {
		next = TAILQ_NEXT(release, listed);
		if (has_ended(release))
			drop(&r->sent, release);
	}
	while ((release = take_overdue(r, now_ms)) != NULL) {
		send_release(r, release);
		TAILQ_INSERT_TAIL(&r->sent, release, listed);
	}
}

/* ---- life */

struct remote_releases *remote_releases_create(struct remote_pool *pool, struct remote_access *access)
{
	struct remote_releases *r = malloc(sizeof(*r));

	if (r == NULL)
		return NULL;
	*r = (struct remote_releases){.pool = pool, .access = access};
	pthread_mutex_init(&r->mutex, NULL);
	TAILQ_INIT(&r->waiting);
	TAILQ_INIT(&r->sent);
	return r;
}

void remote_releases_free(struct remote_releases *r)
{
	struct release *release, *next;

	if (r == NULL)
		return;
	TAILQ_CONCAT(&r->sent, &r->waiting, listed);
	for (release = TAILQ_FIRST(&r->sent); release != NULL; release = next) {
		next = TAILQ_NEXT(release, listed);
		drop(&r->sent, release);
	}
	pthread_mutex_destroy(&r->mutex);
	free(r);
}
