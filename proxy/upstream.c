/* upstream.c - see upstream.h. */
#include "proxy/upstream.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/api/only_reads.h"
#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/http/server.h"
#include "proxy/background.h"
#include "proxy/proxy.h"

#define SLOW_MS            200
#define BODY_BYTES_MAX     ((size_t)16 << 20)
#define STREAMED_BYTES_MIN 16384 /* A node reports an error in a shorter response, instead of breaking off. */
#define NO_DEADLINE_MS     ((uint64_t)20 * 365 * 86400 * 1000) /* The node and the client have the time limits. */

void upstream_walk_headers(struct upstream *u, void (*each)(void *arg, const char *name, const char *value), void *arg)
{
	const struct span head = span_of(&u->head);
	const char *end;

	for (const char *line = head.p; (end = memchr(line, '\n', (size_t)(head.end - line))) != NULL; line = end + 1) {
		char name[4096], *value;
		size_t len = (size_t)(end - line);

		while (len > 0 && json_is_space(line[len - 1]))
			len--;
		if (line == head.p || len >= sizeof(name)) /* The first line has the status. */
			continue;
		*(char *)mempcpy(name, line, len) = '\0';
		if ((value = strchr(name, ':')) == NULL)
			continue;
		*value++ = '\0';
		each(arg, name, value + strspn(value, " \t"));
	}
}

static void find_request_id(void *arg, const char *name, const char *)
{
	*(bool *)arg |= strcasecmp(name, HTTP_REQUEST_ID_HEADER) == 0;
}

static void on_head(void *arg, int status, const char *content_type)
{
	struct upstream *u = arg;

	u->status = status;
	snprintf(u->content_type, sizeof(u->content_type), "%s", content_type);
}

static bool on_body(void *arg, const void *bytes, size_t len)
{
	struct upstream *u = arg;

	u->received_bytes += len;
	if (u->status == 200 && u->on_body != NULL)
		return u->on_body(u, (struct span){bytes, (const char *)bytes + len});
	u->body.failed |= len > BODY_BYTES_MAX - u->body.len;
	buf_put(&u->body, bytes, len);
	return true;
}

static void set_failure(struct upstream *u, enum db_err err, const struct errmsg *em)
{
	char why[ERRMSG_TEXT_MAX];

	if (err == DB_OK && !u->body.failed) {
		if (u->status == 200)
			return;
		upstream_walk_headers(u, find_request_id, &u->has_request_id);
		failure_of_status(&u->failure, u->status, u->has_request_id, span_of(&u->body).p, u->body.len);
		return;
	}
	if (u->is_abandoned)
		snprintf(why, sizeof(why), "%.400s is not ready", u->proxy->options->urls.at[u->host].text);
	else
		snprintf(why, sizeof(why), "%s", err != DB_OK ? em->text : "an error response is too large");
	if (err == DB_UNAVAILABLE)
		failure_set(&u->failure, FAILURE_UNSENT, why);
	else if (u->status == 200 && u->received_bytes >= STREAMED_BYTES_MIN && !u->is_abandoned)
		failure_set(&u->failure, FAILURE_TRUNCATED, why);
	else
		failure_set(&u->failure, FAILURE_BROKEN, why);
	u->status = 0;
}

static void on_end(void *arg, enum db_err err, const struct errmsg *em)
{
	struct upstream *u = arg;
	struct proxy *p = u->proxy;
	const uint64_t silent_since_ms = p->hosts.list[u->host].silent_since_ms;

	u->call = NULL;
	LIST_REMOVE(u, listed);
	if (u->is_cancelled)
		return;
	set_failure(u, err, em);
	u->failed_since_ms = u->is_abandoned && silent_since_ms > u->started_ms ? silent_since_ms : clock_mono_ms();
	if (u->failure.kind == FAILURE_TRUNCATED || failure_is_failover(&u->failure))
		hosts_suspect(&p->hosts, u->host);
	if (u->cancel_key[0] != '\0' && failure_is_unanswered(&u->failure))
		background_cancel(p, u->prefix, u->headers, u->cancel_key);
	if (p->recovery.is_running) {
		recovery_note_progress(&p->recovery, clock_mono_ms());
		proxy_wake(p);
	}
	u->on_end(u);
}

void upstream_put_header(struct buf *out, const char *name, const char *value)
{
	buf_puts(out, name);
	buf_puts(out, ": ");
	buf_puts(out, value);
	buf_puts(out, "\r\n");
}

static void put_head(struct buf *out, const struct upstream *u, const struct upstream_request *r)
{
	const struct host_url *url = &u->proxy->options->urls.at[r->host];

	buf_puts(out, r->method != NULL ? r->method : "POST");
	buf_puts(out, " ");
	buf_puts(out, url->prefix);
	buf_puts(out, url_path_text(r->prefix));
	buf_puts(out, r->path);
	if (r->options != NULL)
		buf_printf(out, "?%s", r->options);
	buf_puts(out, " HTTP/1.1\r\n");
	upstream_put_header(out, "Host", url->address);
	span_put(out, r->headers);
	if (r->idempotency_key != NULL && r->idempotency_key[0] != '\0')
		upstream_put_header(out, IDEMPOTENCY_KEY_HEADER, r->idempotency_key);
	if (r->wants_bucket)
		upstream_put_header(out, SUGGEST_DECIDER_HEADER, "1");
	if (r->only_reads)
		upstream_put_header(out, ONLY_READS_HEADER, "1");
	if (u->cancel_key[0] != '\0')
		upstream_put_header(out, CANCEL_KEY_HEADER, u->cancel_key);
	buf_puts(out, "Accept-Encoding: identity\r\nContent-Length: ");
	json_put_int(out, (int64_t)span_len(r->body));
	buf_puts(out, "\r\n");
}

static void draw_cancel_key(struct upstream *u)
{
	uint8_t bytes[CANCEL_KEY_SIZE / 2];

	arc4random_buf(bytes, sizeof(bytes));
	hex_format(u->cancel_key, bytes, sizeof(bytes));
}

bool upstream_start(struct upstream *u, struct proxy *p, const struct upstream_request *r)
{
	const struct http_call_handler handler = {
	    .on_head = on_head, .on_body = on_body, .on_end = on_end, .arg = u, .head = &u->head};
	struct buf head = {0};
	struct remote_request request = {.address = p->options->urls.at[r->host].address,
					 .head = &head,
					 .body = r->body.p,
					 .body_len = span_len(r->body)};
	struct errmsg em = {DB_NOMEM, "the proxy is out of memory"};

	assert(u->call == NULL && r->body.p != NULL); /* The client would repeat a request without a body by itself. */
	buf_clear(&u->head);
	buf_clear(&u->body);
	u->proxy = p;
	u->host = r->host;
	u->prefix = r->prefix;
	u->headers = r->headers;
	u->status = 0;
	u->received_bytes = 0;
	u->failure = (struct failure){.kind = NO_FAILURE};
	u->generation = p->hosts.generation;
	u->failed_since_ms = u->started_ms = clock_mono_ms();
	u->has_request_id = u->is_abandoned = u->is_cancelled = false;
	u->cancel_key[0] = '\0';
	if (r->may_begin)
		draw_cancel_key(u);
	put_head(&head, u, r);
	request.deadline_ms = u->started_ms + NO_DEADLINE_MS;
	if (!head.failed && http_call_start(&u->call, p->client, &request, &handler, &em) == DB_OK)
		LIST_INSERT_HEAD(&p->upstreams, u, listed);
	else
		failure_set(&u->failure, FAILURE_UNSENT, em.text);
	buf_fini(&head);
	return u->call != NULL;
}

void upstream_resume(struct upstream *u)
{
	if (u->call != NULL)
		http_call_resume(u->call);
}

void upstream_cancel(struct upstream *u)
{
	u->is_cancelled = true;
	if (u->call != NULL)
		http_call_cancel(u->call);
}

void upstream_fini(struct upstream *u)
{
	upstream_cancel(u);
	buf_fini(&u->head);
	buf_fini(&u->body);
}

/* Asking the owner may mean parsing its request, so that happens only for a host that has failed. */
static bool must_abandon(struct upstream *u, uint64_t now_ms)
{
	const struct hosts *hosts = &u->proxy->hosts;
	const uint64_t retry_ms = u->proxy->options->retry_ms;

	if (!hosts_abandon(hosts, u->host, true, retry_ms, now_ms))
		return false;
	return !http_call_was_sent(u->call) || u->is_repeatable == NULL || u->is_repeatable(u) ||
	       hosts_abandon(hosts, u->host, false, retry_ms, now_ms);
}

void upstreams_check(struct proxy *p, uint64_t now_ms)
{
	struct upstream *u;

	LIST_FOREACH(u, &p->upstreams, listed) {
		if (!u->is_abandoned && must_abandon(u, now_ms)) {
			u->is_abandoned = true;
			http_call_withdraw(u->call);
		}
	}
}

bool upstreams_are_slow(const struct proxy *p, uint64_t now_ms)
{
	const struct upstream *u;

	LIST_FOREACH(u, &p->upstreams, listed)
		if (u->status == 0 && now_ms >= u->started_ms + SLOW_MS)
			return true;
	return false;
}
