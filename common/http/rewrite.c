/*
 * rewrite.c - writes a request anew in a form that evhttp reads as frame.c did.
 *
 * RFC 9112 allows many forms of one request; evhttp understands some of them, and not the same ones in each version.
 * frame.c marks the others (`rewrite`). They are replaced in the input, after a request's last byte has come and before
 * evhttp sees it: by a method that evhttp knows (http_request.method has the real one), a path, a plain Connection
 * header, and an unpacked body of one piece.
 */
#include "common/http/internal.h"

#include <string.h>

static void put_request_line(struct buf *out, const struct http_frame *f, const uint8_t *line, size_t len)
{
	const uint8_t *target = (const uint8_t *)memchr(line, ' ', len) + 1;
	size_t path_len = (size_t)((const uint8_t *)memchr(target, ' ', len - (size_t)(target - line)) - target);
	const uint8_t *path = http_target_path(target, &path_len);

	buf_puts(out, f->method == HTTP_GET ? "GET " : f->method == HTTP_HEAD ? "HEAD " : "POST ");
	if (path_len == 0 || path[0] == '?') /* of an URL that ends with the host */
		buf_puts(out, "/");
	buf_put(out, path, path_len);
	buf_puts(out, f->version_1_0 ? " HTTP/1.0\r\n" : " HTTP/1.1\r\n");
}

/* All but Content-Length and the empty line. */
static void put_head(struct buf *out, const struct http_frame *f, const uint8_t *head)
{
	const uint8_t *line = head, *end = head + f->head_bytes, *lf, *colon;
	size_t len;

	for (; line < end; line = lf + 1) {
		lf = memchr(line, '\n', (size_t)(end - line));
		len = (size_t)(lf - line);
		if (len > 0 && line[len - 1] == '\r')
			len--;
		colon = memchr(line, ':', len);
		if (line == head)
			put_request_line(out, f, line, len);
		else if (colon != NULL && !http_header_is_for_evhttp(line, (size_t)(colon - line)))
			buf_put(out, line, (size_t)(lf + 1 - line));
	}
	if (f->close)
		buf_puts(out, "Connection: close\r\n");
	else if (f->keep_alive && f->version_1_0)
		buf_puts(out, "Connection: keep-alive\r\n");
}

/* Moves the data of the chunks together at the beginning; returns how much it is. frame.c has seen that all is there.
 */
static size_t join_chunks(uint8_t *body)
{
	uint8_t *at = body, *to = body;
	size_t size;

	for (;;) {
		for (size = 0; *at != ';' && *at != ' ' && *at != '\t' && *at != '\r'; at++)
			size = size << 4 | (size_t)(*at <= '9' ? *at - '0' : (*at | 0x20) - 'a' + 10);
		if (size == 0)
			return (size_t)(to - body);
		while (*at++ != '\n')
			;
		memmove(to, at, size);
		to += size;
		at += size + 2;
	}
}

/* Puts head and body into request. False: f->error says why not. */
static bool make_request(struct evbuffer *request, struct http_frame *f, uint8_t *bytes)
{
	uint8_t *body = bytes + f->head_bytes;
	size_t len = f->chunked ? join_chunks(body) : (size_t)f->content_length;
	struct buf head = {0}, unpacked = {0};
	bool ok;

	if (f->coding != FRAME_PLAIN && len > 0) {
		if (http_unpack(&unpacked, body, len, f->coding, f->body_bytes_max, &f->error) != QUERY_OK) {
			buf_fini(&unpacked);
			return false;
		}
		len = unpacked.len;
	}
	put_head(&head, f, bytes);
	if (f->method != HTTP_GET && f->method != HTTP_HEAD)
		buf_printf(&head, "Content-Length: %zu\r\n", len);
	buf_puts(&head, "\r\n");
	f->head_bytes = head.len;
	ok = !head.failed && evbuffer_add(request, head.data, head.len) == 0;
	if (ok && unpacked.len > 0) {
		body = buf_take(&unpacked, &len);
		ok = evbuffer_add_reference(request, body, len, http_free_reference, NULL) == 0;
		if (!ok)
			http_free_reference(body, len, NULL);
	} else if (ok && len > 0) {
		ok = evbuffer_add(request, body, len) == 0;
	}
	buf_fini(&unpacked);
	buf_fini(&head);
	return ok || http_frame_out_of_memory(f);
}

bool http_rewrite(struct http_conn *c)
{
	struct evbuffer *input = bufferevent_get_input(c->bev), *request = evbuffer_new();
	size_t len = (size_t)c->frame.wire_bytes;
	uint8_t *bytes = request == NULL ? NULL : evbuffer_pullup(input, (ev_ssize_t)len);
	bool ok = bytes != NULL ? make_request(request, &c->frame, bytes) : http_frame_out_of_memory(&c->frame);

	if (ok) {
		/* on_input() must not count these bytes as new ones of the client. */
		evbuffer_cb_clear_flags(input, c->input_cb, EVBUFFER_CB_ENABLED);
		ok = evbuffer_drain(input, len) == 0 && evbuffer_prepend_buffer(input, request) == 0;
		evbuffer_cb_set_flags(input, c->input_cb, EVBUFFER_CB_ENABLED);
	}
	if (request != NULL)
		evbuffer_free(request);
	return ok;
}
