/* exchange.c - see exchange.h. */
#include "shell/client/exchange.h"

#include "common/base/clock.h"
#include "common/client/between_nodes.h"
#include "engine/rows/rows_reader.h"

#define CONNECT_TIMEOUT_MS 3000u
#define SILENCE_MS         2000
#define PROBE_TIMEOUT_MS   3000

struct run {
	struct connection *c;
	struct exchange *x;
	uint64_t heard_ms;   /* the server's last sign of life */
	const char *failure; /* what a probe found; NULL: the server works */
	bool stopped;        /* by on_body() */
};

static bool on_body(struct http_transfer *t, const void *bytes, size_t len)
{
	struct run *r = t->arg;

	r->x->http_status = t->status;
	r->x->has_request_id = http_transfer_header(t, REQUEST_ID_HEADER) != NULL;
	r->x->content_type = http_transfer_header(t, "Content-Type");
	r->stopped = interrupt_pending() || (len > 0 && r->x->on_body != NULL && !r->x->on_body(r->x, bytes, len));
	r->heard_ms = clock_mono_ms();
	return !r->stopped;
}

/* A node that is not ready for another reason, such as low disk space, still answers reads. */
static bool stop_at_no_master(struct exchange *x, const void *bytes, size_t len)
{
	(void)x;
	return memmem(bytes, len, "NO_MASTER", strlen("NO_MASTER")) == NULL;
}

static void probe_server(struct run *r)
{
	struct exchange probe = {.url = r->x->url,
				 .path = r->x->probe_path,
				 .timeout_ms = PROBE_TIMEOUT_MS,
				 .is_probe = true,
				 .on_body = stop_at_no_master};
	enum exchange_end end = exchange_run(r->c, &probe);

	r->heard_ms = clock_mono_ms();
	if (end != EXCHANGE_WHOLE)
		r->failure = end == EXCHANGE_STOPPED ? "has no working master" : "does not answer";
}

/* A failed probe ends the request one call later, because the response may have arrived during the probe. */
static bool may_wait(struct http_transfer *t)
{
	struct run *r = t->arg;
	uint64_t silent_ms = clock_mono_ms() - r->heard_ms;

	if (r->failure != NULL || interrupt_pending())
		return false;
	if (r->x->silence_ms != 0 && r->x->http_status != 0)
		r->failure = silent_ms >= r->x->silence_ms ? "has stopped sending" : NULL;
	else if (r->x->probe_path != NULL && t->sent && silent_ms >= SILENCE_MS)
		probe_server(r);
	return true;
}

enum exchange_end exchange_run(struct connection *c, struct exchange *x)
{
	const char *const headers[] = {ROWS_ACCEPT_HEADER, CANCEL_HEADER ": 1", x->header, NULL};
	struct run r = {.c = c, .x = x, .heard_ms = clock_mono_ms()};
	struct http_transfer t = {.base_url = x->url,
				  .path = x->path,
				  .bearer_token = c->target->token,
				  .headers = headers,
				  .body = x->body != NULL ? x->body->data : NULL,
				  .body_len = x->body != NULL ? x->body->len : 0,
				  .tls = c->target->tls,
				  .connect_timeout_ms = CONNECT_TIMEOUT_MS,
				  .timeout_ms = x->timeout_ms,
				  .once = x->once,
				  .never_resends = x->never_resends,
				  .reset_on_close = true,
				  .on_body = on_body,
				  .may_wait = may_wait,
				  .arg = &r};
	enum db_err err = http_blocking_run(x->is_probe ? &c->probes : &c->requests, &t, &x->why);

	x->http_status = t.status;
	if (err == DB_OK)
		return EXCHANGE_WHOLE;
	if (interrupt_pending())
		return EXCHANGE_INTERRUPTED;
	if (r.stopped)
		return EXCHANGE_STOPPED;
	if (err == DB_CLOSED)
		errmsg_set(&x->why, err, "the server %s", r.failure);
	else if (t.unreachable && c->target->data_dir != NULL)
		errmsg_set(&x->why, err, "the cluster in \"%s\" is stopped", c->target->data_dir);
	return t.sent ? EXCHANGE_BROKEN : EXCHANGE_NOT_SENT;
}
