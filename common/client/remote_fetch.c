/*
 * remote_fetch.c - a fetch: the copy of its request, and the answer on its way from the pool's thread to the reader.
 *
 * Two buffers: the pool's thread fills `in` under the mutex, the reader takes it as a whole in exchange for its empty
 * one and copies from that without a lock. So the mutex is taken once for up to half of REMOTE_FETCH_BUFFER, and the
 * network fills one while the reader empties the other.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/client/remote_pool_priv.h"

#define HALF_BYTES (REMOTE_FETCH_BUFFER / 2)

/* ---- life */

void remote_fetch_unref(struct remote_fetch *f)
{
	struct remote_pool *p = f->pool;

	if (atomic_fetch_sub(&f->refs, 1) > 1)
		return;
	if (f->head.data != NULL)
		explicit_bzero(f->head.data, f->head.len); /* it has the token */
	buf_fini(&f->head);
	buf_fini(&f->response_head);
	free(f->body);
	spill_close(&f->mapped_body);
	buf_fini(&f->in);
	buf_fini(&f->out);
	pthread_cond_destroy(&f->changed);
	pthread_mutex_destroy(&f->mutex);
	free(f);
	p->fetches--;
}

static bool copy_request(struct remote_fetch *f, const struct remote_request *r)
{
	f->request = *r;
	f->request.address = strcpy(f->address, r->address);
	f->request.level = r->level < REMOTE_LEVEL_MAX ? r->level : REMOTE_LEVEL_MAX;
	f->request.head = &f->head;
	if (r->route != NULL) {
		f->route = *r->route;
		f->request.route = &f->route;
	}
	f->client_leaves_ms = r->patience_ms != 0 ? clock_mono_ms() + r->patience_ms : 0;
	f->request.patience_ms = 0; /* That header is added when the fetch leaves the queue. */
	remote_request_put_head(&f->head, &f->request);
	f->request.patience_ms = r->patience_ms;
	if (r->body_is_mapped) {
		void *again = mremap((void *)(uintptr_t)r->body, 0, r->body_len + 1, MREMAP_MAYMOVE);

		if (again == MAP_FAILED)
			return false;
		f->mapped_body = (struct spill){again, r->body_len + 1};
		f->request.body = again;
	} else if (r->body != NULL) {
		if ((f->body = malloc(r->body_len + 1)) == NULL) /* of no bytes is still a POST */
			return false;
		f->request.body = memcpy(f->body, r->body, r->body_len);
	}
	return !f->head.failed;
}

enum db_err remote_fetch_start(struct remote_fetch **out, struct remote_pool *p, const struct remote_request *r,
			       struct errmsg *em)
{
	struct remote_fetch *f;

	*out = NULL;
	if (remote_request_check(r, false, em) != DB_OK)
		return DB_INVALID;
	if (r->deadline_ms <= clock_mono_ms())
		return errmsg_set(em, DB_TIMEOUT, "%s: no time left for a request", r->address);
	f = calloc(1, sizeof(*f));
	if (f == NULL)
		return errmsg_set(em, DB_NOMEM, "%s: request: out of memory", r->address);
	f->pool = p;
	atomic_init(&f->refs, 1); /* the reader's */
	p->fetches++;
	pthread_mutex_init(&f->mutex, NULL);
	pthread_cond_init(&f->changed, NULL);
	if (!copy_request(f, r)) {
		remote_fetch_unref(f);
		return errmsg_set(em, DB_NOMEM, "%s: request: out of memory", r->address);
	}
	f->refs++; /* the pool's */
	remote_pool_post(p, f, REMOTE_POST_START);
	*out = f;
	return DB_OK;
}

void remote_fetch_withdraw(struct remote_fetch *f)
{
	remote_pool_post(f->pool, f, REMOTE_POST_WITHDRAW);
}

void remote_fetch_free(struct remote_fetch *f)
{
	bool under_way;

	if (f == NULL)
		return;
	pthread_mutex_lock(&f->mutex);
	f->wants = false;
	while (f->notifying)
		pthread_cond_wait(&f->changed, &f->mutex);
	under_way = !f->ended;
	pthread_mutex_unlock(&f->mutex);
	if (under_way)
		remote_pool_post(f->pool, f, REMOTE_POST_CANCEL);
	remote_fetch_unref(f);
}

/* ---- the pool's thread */

void remote_fetch_on_head(struct remote_fetch *f, int status, const char *content_type)
{
	pthread_mutex_lock(&f->mutex);
	f->status = status;
	strcpy(f->content_type, content_type);
	f->head_known = true;
	pthread_mutex_unlock(&f->mutex);
}

bool remote_fetch_on_body(void *fetch, const void *bytes, size_t len)
{
	struct remote_fetch *f = fetch;
	bool taken;

	remote_pool_mark_dirty(f);
	pthread_mutex_lock(&f->mutex);
	taken = (f->in.len == 0 || f->in.len + len <= HALF_BYTES) && buf_reserve(&f->in, len);
	if (taken)
		buf_put(&f->in, bytes, len);
	f->paused = !taken;
	pthread_mutex_unlock(&f->mutex);
	return taken;
}

void remote_fetch_on_end(struct remote_fetch *f, enum db_err err, const struct errmsg *em)
{
	pthread_mutex_lock(&f->mutex);
	assert(!f->ended);
	f->ended = true;
	f->err = err;
	if (err != DB_OK && em != NULL)
		f->why = *em;
	pthread_mutex_unlock(&f->mutex);
}

void remote_fetch_flush(struct remote_fetch *f)
{
	pthread_mutex_lock(&f->mutex);
	if (f->wants && f->request.notify != NULL) {
		f->wants = false;
		f->notifying = true;
		pthread_mutex_unlock(&f->mutex);
		f->request.notify(f->request.notify_arg);
		pthread_mutex_lock(&f->mutex);
		f->notifying = false;
		pthread_cond_broadcast(&f->changed);
	}
	pthread_mutex_unlock(&f->mutex);
}

/* ---- the reader */

/* mutex held; there is nothing to read. Returns how the fetch has ended, or DB_BUSY and the reader will be notified. */
static enum db_err end_or_wait(struct remote_fetch *f, struct errmsg *em)
{
	f->wants = !f->ended;
	if (f->wants)
		return DB_BUSY;
	return f->err == DB_OK ? DB_OK : errmsg_set(em, f->err, "%s", f->why.text);
}

bool remote_fetch_is_queued(const struct remote_fetch *f)
{
	return !f->has_begun;
}

bool remote_fetch_was_resent(const struct remote_fetch *f)
{
	return f->was_resent;
}

enum db_err remote_fetch_try_head(struct remote_fetch *f, int *status, const char **content_type, struct errmsg *em)
{
	enum db_err err;

	pthread_mutex_lock(&f->mutex);
	err = f->head_known ? DB_OK : end_or_wait(f, em);
	*status = f->status;
	*content_type = f->content_type;
	pthread_mutex_unlock(&f->mutex);
	return err;
}

/* mutex held, out is empty: exchanges it for what came. True: the connection may go on. */
static bool exchange(struct remote_fetch *f)
{
	struct buf taken = f->in;
	bool resume = f->paused && !f->ended;

	f->in = f->out;
	f->in.len = 0;
	f->out = taken;
	f->out_at = 0;
	f->paused = false;
	return resume;
}

enum db_err remote_fetch_try_read(struct remote_fetch *f, void *bytes, size_t max, size_t *got, struct errmsg *em)
{
	enum db_err err = DB_OK;
	bool resume = false;

	if (f->out_at == f->out.len) {
		pthread_mutex_lock(&f->mutex);
		if (f->in.failed)
			err = errmsg_set(em, DB_NOMEM, "%s: out of memory for the answer", f->address);
		else if (f->in.len > 0)
			resume = exchange(f);
		else
			err = end_or_wait(f, em);
		pthread_mutex_unlock(&f->mutex);
	}
	if (resume)
		remote_pool_post(f->pool, f, REMOTE_POST_RESUME);
	*got = MIN(f->out.len - f->out_at, max);
	if (*got > 0)
		memcpy(bytes, f->out.data + f->out_at, *got);
	f->out_at += *got;
	return err;
}

bool remote_fetch_is_paused(struct remote_fetch *f)
{
	bool is_paused;

	pthread_mutex_lock(&f->mutex);
	is_paused = f->paused;
	pthread_mutex_unlock(&f->mutex);
	return is_paused;
}

void remote_fetch_unread(struct remote_fetch *f, size_t len)
{
	assert(len <= f->out_at);
	f->out_at -= len;
}
