/* pieces.c - see pieces.h. */
#include "gateway/live/pieces.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

#include "common/base/memory.h"

#define LATEST_COUNT     16
#define LATEST_BYTES_MAX (4 * PIECE_BYTES) /* A larger piece is freed as soon as its clients have it. */

struct piece_cache {
	pthread_mutex_t mutex; /* guards all fields, and the private fields of the pieces */
	LIST_HEAD(, piece) pieces;
	struct piece *latest[LATEST_COUNT];
	size_t added, large_bytes;
	unsigned permits[PERMIT_SNAPSHOT + 1];
};

struct piece_cache *piece_cache_create(void)
{
	struct piece_cache *c = calloc(1, sizeof(*c));

	if (c != NULL)
		pthread_mutex_init(&c->mutex, NULL);
	return c;
}

void piece_cache_free(struct piece_cache *c)
{
	if (c == NULL)
		return;
	for (size_t i = 0; i < LATEST_COUNT; i++)
		piece_release(NULL, 0, c->latest[i]);
	assert(LIST_EMPTY(&c->pieces));
	pthread_mutex_destroy(&c->mutex);
	free(c);
}

static size_t large_bytes(const struct piece *p)
{
	return p->text.len > PIECE_BYTES ? p->text.len : 0;
}

/* Whether a read from l could have given this piece. What a role gets also depends on the current views. */
static bool fits(const struct piece *p, const struct feed_lines *l)
{
	const struct feed_lines *from = &p->from;

	return from->position.seq == l->position.seq && from->position.tag == l->position.tag &&
	       from->owes_commit == l->owes_commit && from->is_new == l->is_new && from->role_hash == l->role_hash &&
	       from->integer_texts == l->integer_texts && from->is_event_stream == l->is_event_stream &&
	       p->to.position.lsn <= l->last_lsn &&
	       (from->last_lsn >= l->last_lsn || (!p->to.is_at_end && l->role == NULL));
}

struct piece *piece_find(struct piece_cache *c, const struct feed_lines *from, const char *filter)
{
	struct piece *p;

	pthread_mutex_lock(&c->mutex);
	LIST_FOREACH(p, &c->pieces, listed)
		if (fits(p, from) && strcmp(p->filter, filter) == 0)
			break;
	if (p != NULL)
		p->references++;
	pthread_mutex_unlock(&c->mutex);
	return p;
}

struct piece *piece_add(struct piece_cache *c, const struct piece *content, const char *filter)
{
	struct piece *p = malloc(sizeof(*p) + strlen(filter) + 1), *replaced = NULL;

	if (p == NULL) {
		free(content->text.data);
		return NULL;
	}
	*p = *content;
	p->cache = c;
	p->references = 1;
	strcpy(p->filter, filter);
	pthread_mutex_lock(&c->mutex);
	LIST_INSERT_HEAD(&c->pieces, p, listed);
	c->large_bytes += large_bytes(p);
	if (p->text.len <= LATEST_BYTES_MAX) {
		replaced = c->latest[c->added % LATEST_COUNT];
		c->latest[c->added++ % LATEST_COUNT] = p;
		p->references++;
	}
	pthread_mutex_unlock(&c->mutex);
	piece_release(NULL, 0, replaced);
	return p;
}

void piece_release(const void *, size_t, void *piece)
{
	struct piece *p = piece;
	bool is_last;

	if (p == NULL)
		return;
	pthread_mutex_lock(&p->cache->mutex);
	is_last = --p->references == 0;
	if (is_last) {
		LIST_REMOVE(p, listed);
		p->cache->large_bytes -= large_bytes(p);
	}
	pthread_mutex_unlock(&p->cache->mutex);
	if (is_last) {
		buf_fini(&p->text);
		free(p);
	}
}

bool piece_permit_take(struct piece_cache *c, enum piece_permit permit)
{
	bool is_free;

	pthread_mutex_lock(&c->mutex);
	is_free = permit == PERMIT_SNAPSHOT
		      ? c->permits[permit] < PIECES_SNAPSHOTS_MAX
		      : c->permits[permit] == 0 && c->large_bytes < memory_get_limits()->held_bytes;
	c->permits[permit] += is_free;
	pthread_mutex_unlock(&c->mutex);
	return is_free;
}

void piece_permit_return(struct piece_cache *c, enum piece_permit permit)
{
	pthread_mutex_lock(&c->mutex);
	c->permits[permit] -= permit != PERMIT_NONE;
	pthread_mutex_unlock(&c->mutex);
}
