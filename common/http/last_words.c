/*
 * last_words.c - the last answer on a connection, after which it is closed: refusals, and streams that break off.
 *
 * evhttp no longer handles such a connection: its callbacks are replaced. What the client still sends is read and
 * thrown away for a while, so that it gets to read the answer.
 */
#include "common/http/internal.h"

#include <assert.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "common/http/cors.h"
#include "common/http/libsql_errors.h"

/* RFC 6455. */
#define WEBSOCKET_GUID        "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
#define WEBSOCKET_KEY_LEN     24
#define WEBSOCKET_CLOSE_FRAME 0x88
#define WEBSOCKET_UNSUPPORTED 1003
#define WEBSOCKET_REASON_MAX  123

/* Throws the input away; a client that sends too much of it is closed. */
static void on_last_read(struct bufferevent *bev, void *arg)
{
	struct evbuffer *input = bufferevent_get_input(bev);
	struct http_conn *c = arg;
	size_t len = evbuffer_get_length(input);

	if (c->lingered % HTTP_TAKE_MIN + len >= HTTP_TAKE_MIN && !c->worker->draining)
		c->since_ms = c->worker->now_ms; /* many clients read nothing until they have sent the whole body */
	c->lingered += len;
	evbuffer_drain(input, len);
	if (c->lingered > c->worker->server->options.body_bytes_max + HTTP_LINGER_BYTES_MAX)
		http_conn_close(c);
}

/* The last words are with the kernel. Closing now, with bytes of the client unread, would send a reset that can
 * overtake them; so we say that we are done and read on until the client is, too. */
static void on_last_written(struct bufferevent *bev, void *arg)
{
	struct http_conn *c = arg;

	if (c->state != CONN_REFUSED || evbuffer_get_length(bufferevent_get_output(bev)) > 0) /* tls.c, rule 7 */
		return;
	if (c->ssl != NULL)
		http_tls_shut_down(c);
	if (c->wrote_bad || c->saw_eof || shutdown(bufferevent_getfd(bev), SHUT_WR) != 0) {
		http_conn_close(c);
		return;
	}
	http_conn_set_state(c, CONN_LINGER);
}

static void on_last_event(struct bufferevent *bev, short what, void *arg)
{
	struct http_conn *c = arg;

	if ((what & BEV_EVENT_CONNECTED) != 0)
		return;
	/* Under TLS libevent writes no more after a client's last word. */
	if ((what & BEV_EVENT_EOF) != 0 && c->state == CONN_REFUSED && c->ssl == NULL &&
	    evbuffer_get_length(bufferevent_get_output(bev)) > 0)
		c->saw_eof = true;
	else
		http_conn_close(c);
}

void http_conn_end_output(struct http_conn *c, bool reset)
{
	http_conn_set_reset(c, reset);
	c->req = NULL;
	http_conn_set_state(c, CONN_REFUSED);
	bufferevent_setcb(c->bev, on_last_read, on_last_written, on_last_event, c);
	http_conn_hold(c, false);
	http_conn_enable(c, EV_READ | EV_WRITE);
	if (evbuffer_get_length(bufferevent_get_output(c->bev)) == 0)
		bufferevent_trigger(c->bev, EV_WRITE, BEV_OPT_DEFER_CALLBACKS);
}

/* Appends the headers that depend on the status and on the request's Origin, as far as the request has come. */
static void put_special_headers(struct buf *head, struct http_conn *c, int status)
{
	const struct config_cors *cors = http_cors_of(c->worker->server);
	struct evbuffer *input = bufferevent_get_input(c->bev);
	size_t len = evbuffer_get_length(input);
	const char *request;

	if (status == 429)
		buf_puts(head, "Retry-After: " HTTP_RETRY_AFTER_S "\r\n");
	if (status == 415)
		buf_puts(head, "Accept-Encoding: gzip, deflate\r\n");
	if (cors == NULL)
		return;
	if (len > c->frame.head_bytes_max)
		len = c->frame.head_bytes_max;
	request = (const char *)evbuffer_pullup(input, (ev_ssize_t)len);
	http_cors_put_lines(head, cors, request, request == NULL ? 0 : len);
}

void http_conn_refuse(struct http_conn *c, const struct query_error *error)
{
	int status =
	    c->frame.state == FRAME_BAD && c->frame.status != 0 ? c->frame.status : query_code_http_status(error->code);
	struct evbuffer *input = bufferevent_get_input(c->bev), *output = bufferevent_get_output(c->bev);
	struct buf head = {0}, body = {0};
	const char *content_type = http_refusal_rewrite(c, input, error, &body);
	char id[QUERY_REQUEST_ID_MAX + 1];

	if (content_type != NULL) {
		status = 200;
	} else {
		const size_t len = MIN(evbuffer_get_length(input), c->frame.head_bytes_max);

		content_type = "application/json";
		answer_put_error(&body, error);
		libsql_error_complete_unparsed(&body, (const char *)evbuffer_pullup(input, (ev_ssize_t)len), len);
	}
	http_trace_refused(c->worker, error, id);
	atomic_fetch_sub(&c->worker->server->body_bytes, c->body_bytes);
	c->body_bytes = 0;
	http_count(&c->worker->counts.requests_total);
	http_count(&c->worker->counts.replies_by_class[status / 100]);
	http_count(&c->worker->counts.failures_by_code[error->code]);
	buf_printf(&head,
		   "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\n" HTTP_REQUEST_ID_HEADER
		   ": %s\r\nDate: %s\r\n",
		   status, query_code_name(error->code), content_type, body.len, id, http_worker_date(c->worker));
	put_special_headers(&head, c, status);
	buf_puts(&head, "Connection: close\r\n\r\n");
	evbuffer_drain(input, evbuffer_get_length(input));
	evbuffer_add(output, head.data, head.len);
	if (c->frame.method != HTTP_HEAD)
		evbuffer_add(output, body.data, body.len);
	buf_fini(&head);
	buf_fini(&body);
	http_conn_end_output(c, false);
}

/* WebSocket libraries show only the status of a refused handshake, but they do show the reason for a close. So the
 * handshake of a program that names its subprotocols succeeds, and a close frame follows it. */
void http_conn_refuse_websocket(struct http_conn *c)
{
	const struct http_request request = {.headers = c->headers};
	const char *key = http_request_header(&request, "Sec-WebSocket-Key");
	const char *protocols = http_request_header(&request, "Sec-WebSocket-Protocol");
	const char *reason = c->worker->server->options.websocket_refusal;
	char keyed[WEBSOCKET_KEY_LEN + sizeof(WEBSOCKET_GUID)];
	uint8_t digest[SHA_DIGEST_LENGTH] = {0}, accept[2 * SHA_DIGEST_LENGTH];
	struct query_error error;

	assert(strlen(reason) <= WEBSOCKET_REASON_MAX);
	if (key == NULL || strlen(key) != WEBSOCKET_KEY_LEN || protocols == NULL) {
		query_error_set(&error, QUERY_BAD_REQUEST, "%s", reason);
		http_conn_refuse(c, &error);
		return;
	}
	snprintf(keyed, sizeof(keyed), "%s" WEBSOCKET_GUID, key);
	SHA1((const uint8_t *)keyed, strlen(keyed), digest);
	EVP_EncodeBlock(accept, digest, sizeof(digest));
	evbuffer_drain(bufferevent_get_input(c->bev), SIZE_MAX);
	evbuffer_add_printf(bufferevent_get_output(c->bev),
			    "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
			    "Sec-WebSocket-Accept: %s\r\nSec-WebSocket-Protocol: %.*s\r\n\r\n%c%c%c%c%s",
			    (const char *)accept, (int)strcspn(protocols, ", "), protocols, WEBSOCKET_CLOSE_FRAME,
			    (int)strlen(reason) + 2, WEBSOCKET_UNSUPPORTED >> 8, WEBSOCKET_UNSUPPORTED & 0xFF, reason);
	http_conn_end_output(c, false);
}
