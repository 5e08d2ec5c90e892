/*
 * front_fetch.c - see front_fetch.h.
 *
 * Freed when it has ended, pump() is not on the stack and its task is not on its way to the worker.
 */
#include "gateway/forward/front_fetch.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/config/address_book.h"
#include "gateway/front_request.h"

#define PIECE_BYTES ((size_t)32 << 10)
#define PIECES_MAX  16  /* in one turn of the worker's loop */
#define LATE_MS     400 /* after so long without a response, the address is probed */

/* The worker's own client. */
#define DIRECT_BODY_BYTES_MAX 12288
#define DIRECT_IDLE_MS        10000
#define POOL_FACTOR           4  /* it has at most so many times remote.max_connections to an address */
#define DESCRIPTOR_SHARE      32 /* all workers together use at most one in so many of the process's descriptors */

struct front_fetch {
	LIST_ENTRY(front_fetch) listed; /* worker's list */
	struct front_worker *worker;
	struct remote_fetch *fetch; /* it has one of these two until it ends */
	struct http_call *direct;
	bool has_ended;
	struct http_call_handler handler;
	struct http_task task;
	atomic_bool posted; /* task is on its way */
	bool pumping;
	bool has_head;
	bool paused; /* on_body did not take a piece */
	struct front_fetch *probe;
	uint64_t alive_ms; /* when the address last showed that it lives; 0: never checked */
	bool is_silent;
};

static void release(struct front_fetch *f)
{
	if (!f->pumping && !atomic_load(&f->posted))
		free(f);
}

static void end(void *arg, enum db_err err, const struct errmsg *em)
{
	struct front_fetch *f = arg;

	LIST_REMOVE(f, listed);
	remote_fetch_free(f->fetch); /* posts no more */
	f->fetch = NULL;
	f->has_ended = true;
	if (f->probe != NULL)
		front_fetch_cancel(f->probe);
	f->handler.on_end(f->handler.arg, err, f->is_silent ? &(struct errmsg){err, "it does not answer"} : em);
	release(f);
}

static void on_head(void *arg, int status, const char *content_type)
{
	struct front_fetch *f = arg;

	f->has_head = true;
	http_handler_head(&f->handler, status, content_type);
}

static enum db_err take_head(struct front_fetch *f, struct errmsg *em)
{
	const char *content_type;
	int status;
	enum db_err err = remote_fetch_try_head(f->fetch, &status, &content_type, em);

	if (err == DB_OK)
		on_head(f, status, content_type);
	return err;
}

/* DB_BUSY: paused, or nothing is there. *whole: all of it has come. */
static enum db_err take_body(struct front_fetch *f, bool *whole, struct errmsg *em)
{
	char bytes[PIECE_BYTES];
	size_t got;
	enum db_err err = remote_fetch_try_read(f->fetch, bytes, sizeof(bytes), &got, em);

	*whole = err == DB_OK && got == 0;
	if (err != DB_OK || *whole || http_handler_body(&f->handler, bytes, got) || f->has_ended)
		return err;
	f->paused = true;
	remote_fetch_unread(f->fetch, got);
	return DB_BUSY;
}

/* Also on the pool's thread. */
static void post(void *arg)
{
	struct front_fetch *f = arg;

	if (!atomic_exchange(&f->posted, true))
		http_worker_post(f->worker->worker, &f->task);
}

static void pump(struct front_fetch *f)
{
	struct errmsg em = {0};
	enum db_err err = DB_OK;
	bool whole = false;
	int i;

	f->pumping = true;
	for (i = 0; i < PIECES_MAX && err == DB_OK && !whole && !f->has_ended; i++)
		err = f->has_head ? take_body(f, &whole, &em) : take_head(f, &em);
	f->pumping = false;
	if (f->has_ended)
		release(f);
	else if (whole || (err != DB_OK && err != DB_BUSY))
		end(f, err, &em);
	else if (err == DB_OK)
		post(f);
}

static void on_task(struct http_task *task)
{
	struct front_fetch *f = CONTAINER_OF(task, struct front_fetch, task);

	atomic_store(&f->posted, false);
	if (f->has_ended)
		release(f);
	else if (!f->paused)
		pump(f);
}

static bool on_direct_body(void *arg, const void *bytes, size_t len)
{
	const struct front_fetch *f = arg;

	return http_handler_body(&f->handler, bytes, len);
}

static bool create_client(struct front_worker *w)
{
	const struct frontend_options *o = frontend_get_options(w->frontend);
	struct http_client_options client = remote_pool_client_options(o->pool);
	struct rlimit limit;

	if (w->stopping || getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return false;
	client.idle_timeout_ms = DIRECT_IDLE_MS;
	client.per_address_max = POOL_FACTOR * o->config->remote.max_connections;
	/* The other partition's limit for our address must hold with any number of cores here. */
	if (o->config->http.has_default_workers)
		client.per_address_max = client.per_address_max * CONFIG_WORKERS_MIN / o->config->http.workers;
	assert(client.per_address_max > 0); /* 0 would be no limit */
	client.connections_max = limit.rlim_cur / DESCRIPTOR_SHARE / o->config->http.workers;
	client.has_fixed_tls = true;
	return http_client_create(&w->client, http_worker_base(w->worker), &client, NULL) == DB_OK;
}

/* False: the request is left to the pool, which also reports what is wrong with it. */
static bool start_directly(struct front_fetch *f, const struct remote_request *request)
{
	const struct http_call_handler handler = {on_head, on_direct_body, end, .arg = f};

	return request->may_skip_pool && request->body_len <= DIRECT_BODY_BYTES_MAX &&
	       (f->worker->client != NULL || create_client(f->worker)) &&
	       http_call_start(&f->direct, f->worker->client, request, &handler, NULL) == DB_OK;
}

static enum db_err start_in_pool(struct front_fetch *f, const struct remote_request *request, struct errmsg *em)
{
	struct remote_request notified = *request;
	const char *content_type;
	int status;
	enum db_err err;

	notified.notify = post;
	notified.notify_arg = f;
	err = remote_fetch_start(&f->fetch, frontend_get_options(f->worker->frontend)->pool, &notified, em);
	if (err == DB_OK && remote_fetch_try_head(f->fetch, &status, &content_type, NULL) != DB_BUSY)
		post(f); /* so soon: nobody notifies */
	return err;
}

enum db_err front_fetch_start(struct front_fetch **out, struct front_worker *w, const struct remote_request *request,
			      const struct http_call_handler *handler, struct errmsg *em)
{
	struct front_fetch *f = calloc(1, sizeof(*f));
	enum db_err err;

	*out = NULL;
	if (f == NULL)
		return errmsg_set(em, DB_NOMEM, "%s: request: out of memory", request->address);
	f->worker = w;
	f->handler = *handler;
	f->task.run = on_task;
	if (!start_directly(f, request) && (err = start_in_pool(f, request, em)) != DB_OK) {
		free(f);
		return err;
	}
	LIST_INSERT_HEAD(&w->fetches, f, listed);
	*out = f;
	return DB_OK;
}

enum db_err front_fetch_ask_member(struct front_worker *w, const struct members_entry *e, struct remote_request request,
				   const struct http_call_handler *handler, struct errmsg *em)
{
	char address[CONFIG_ADDRESS_MAX];
	struct front_fetch *f;

	address_book_dial(e, w->frontend->options.config, e->http_port, address);
	request.address = address;
	request.member = request.is_read = request.at_once = true;
	return front_fetch_start(&f, w, &request, handler, em);
}

bool front_fetch_was_resent(const struct front_fetch *f)
{
	return f->fetch != NULL && remote_fetch_was_resent(f->fetch);
}

bool front_fetch_is_queued(const struct front_fetch *f)
{
	return f->fetch != NULL && remote_fetch_is_queued(f->fetch);
}

void front_fetch_resume(struct front_fetch *f)
{
	f->paused = false;
	if (f->direct != NULL)
		http_call_resume(f->direct);
	else
		post(f);
}

void front_fetch_cancel(struct front_fetch *f)
{
	const struct errmsg em = {DB_CLOSED, "the request was cancelled"};

	if (f->direct != NULL)
		http_call_cancel(f->direct);
	else
		end(f, DB_CLOSED, &em);
}

void front_fetch_withdraw(struct front_fetch *f)
{
	if (f->direct != NULL)
		http_call_withdraw(f->direct);
	else
		remote_fetch_withdraw(f->fetch);
}

static void on_probe_end(void *arg, enum db_err err, const struct errmsg *)
{
	struct front_fetch *f = arg;

	f->probe = NULL;
	f->alive_ms = clock_mono_ms();
	if (f->has_ended || f->has_head || (err != DB_TIMEOUT && err != DB_UNAVAILABLE))
		return;
	f->is_silent = true;
	front_fetch_withdraw(f);
}

/* The probe of a partition's only address is more patient, because its failure fails the request. */
void front_fetch_check_alive(struct front_fetch *f, const struct partition_tries *to)
{
	const uint64_t now_ms = clock_mono_ms();
	const uint64_t silent_ms = strchr(to->addresses, ',') != NULL ? LATE_MS : REMOTE_PATIENCE_MS;
	const struct remote_request request = {.address = to->address,
					       .path = "/health",
					       .deadline_ms = now_ms + silent_ms,
					       .at_once = true,
					       .level = REMOTE_LEVEL_MAX};
	const struct http_call_handler handler = {.on_end = on_probe_end, .arg = f};

	if (f->alive_ms == 0 || (f->probe == NULL && !f->has_head && now_ms >= f->alive_ms + LATE_MS &&
				 front_fetch_start(&f->probe, f->worker, &request, &handler, NULL) != DB_OK))
		f->alive_ms = now_ms;
}

bool front_fetch_was_silent(const struct front_fetch *f)
{
	return f->is_silent;
}

void front_fetch_stop(struct front_worker *w)
{
	while (!LIST_EMPTY(&w->fetches))
		front_fetch_cancel(LIST_FIRST(&w->fetches));
	http_client_free(w->client);
	w->client = NULL;
}
