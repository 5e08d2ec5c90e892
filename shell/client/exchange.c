/* exchange.c - see exchange.h. */
#include "shell/client/exchange.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/client/between_nodes.h"
#include "engine/hrana/pipeline.h"
#include "engine/rows/rows_reader.h"

#define CONNECT_TIMEOUT_MS 3000u
#define SILENCE_MS         2000
#define PROBE_TIMEOUT_MS   3000
#define OUTCOME_WAIT_MS    850

struct run {
	struct connection *c;
	struct exchange *x;
	uint64_t heard_ms;       /* the server's last sign of life */
	const char *failure;     /* what a probe found; NULL: the server works */
	bool stopped;            /* by on_body() */
	uint64_t interrupted_ms; /* 0: it was not */
	bool is_cancelled;
};

/* If this fails, the caller gets no response, and reports an unknown outcome. */
static void cancel(struct run *r)
{
	struct buf body = {0};

	r->is_cancelled = true;
	buf_printf(&body, "{\"cancel_key\":\"%s\"}", r->x->cancel_key);
	if (!body.failed)
		exchange_run(r->c, &(struct exchange){.url = r->x->url,
						      .path = "/cancel",
						      .body = &body,
						      .secret_header = r->x->secret_header,
						      .ignores_interrupt = true,
						      .is_probe = true,
						      .timeout_ms = OUTCOME_WAIT_MS});
	buf_fini(&body);
}

static bool is_interrupted(struct run *r)
{
	if (!interrupt_pending() || r->x->ignores_interrupt)
		return false;
	if (r->x->cancel_key == NULL && !(r->x->awaits_end && r->x->http_status != 0))
		return true;
	if (r->interrupted_ms == 0)
		r->interrupted_ms = clock_mono_ms();
	return clock_mono_ms() >= r->interrupted_ms + OUTCOME_WAIT_MS;
}

static bool on_body(struct http_transfer *t, const void *bytes, size_t len)
{
	struct run *r = t->arg;

	r->x->http_status = t->status;
	r->x->has_request_id = http_transfer_header(t, REQUEST_ID_HEADER) != NULL;
	r->x->content_type = http_transfer_header(t, "Content-Type");
	r->stopped = is_interrupted(r) || (len > 0 && r->x->on_body != NULL && !r->x->on_body(r->x, bytes, len));
	r->heard_ms = clock_mono_ms();
	return !r->stopped;
}

/* A node that is not ready for another reason, such as low disk space, still answers reads. */
static bool stop_at_no_master(struct exchange *, const void *bytes, size_t len)
{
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

	if (r->failure != NULL || is_interrupted(r))
		return false;
	if (interrupt_pending() && r->x->cancel_key != NULL && !r->is_cancelled)
		cancel(r);
	if (r->x->silence_ms != 0 && r->x->http_status != 0)
		r->failure = silent_ms >= r->x->silence_ms ? "has stopped sending" : NULL;
	else if (r->x->probe_path != NULL && t->sent && silent_ms >= SILENCE_MS)
		probe_server(r);
	return true;
}

enum exchange_end exchange_run(struct connection *c, struct exchange *x)
{
	const char *headers[6] = {ROWS_ACCEPT_HEADER, CANCEL_HEADER ": 1"}, **next = headers + 2;
	char cancel_header[128];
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
	enum db_err err;

	if (x->header != NULL)
		*next++ = x->header;
	if (x->secret_header != NULL)
		*next++ = x->secret_header;
	if (x->cancel_key != NULL) {
		snprintf(cancel_header, sizeof(cancel_header), CANCEL_KEY_HEADER ": %s", x->cancel_key);
		*next = cancel_header;
	}
	err = http_blocking_run(x->is_probe ? &c->probes : &c->requests, &t, &x->why);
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
