/*
 * early_refusal.c - ends a request at its head if its path or its token will be refused anyway.
 *
 * The request then takes the usual way without a body, so its refusal is logged and throttled like any other. The
 * connection is closed afterwards, because the client may still send the body.
 */
#include "common/http/internal.h"

#include <stdlib.h>
#include <string.h>

char *http_peek_request(struct http_conn *c, struct evbuffer *input, struct http_request *probe)
{
	const struct http_frame *f = &c->frame;
	const uint8_t *bytes = evbuffer_pullup(input, (ev_ssize_t)(f->skipped + f->head_bytes));
	struct evbuffer *head = bytes != NULL ? evbuffer_new() : NULL;
	char *line = NULL, *target;
	size_t len;

	if (head == NULL)
		return NULL;
	if (evbuffer_add(head, bytes + f->skipped, f->head_bytes) == 0 && http_headers_take(c, head))
		line = evbuffer_readln(head, NULL, EVBUFFER_EOL_CRLF);
	evbuffer_free(head);
	if (line == NULL)
		return NULL;
	target = strchr(line, ' ') + 1;
	len = strcspn(target, " ?#");
	target[len] = '\0';
	*probe = (struct http_request){.worker = c->worker, .conn = c, .headers = c->headers};
	probe->path = (const char *)http_target_path((const uint8_t *)target, &len);
	if (len == 0)
		probe->path = "/";
	return line;
}

static bool will_be_refused(struct http_request *probe)
{
	const struct http_route *route = http_find_route(probe->worker->server, probe->path);

	http_request_read_header(probe);
	return route == NULL || !http_request_is_allowed(probe, route);
}

void http_refuse_early(struct http_conn *c, struct evbuffer *input)
{
	struct http_frame *f = &c->frame;
	struct http_request probe;
	char *line = http_peek_request(c, input, &probe);

	if (line == NULL) {
		http_frame_out_of_memory(f);
	} else if (will_be_refused(&probe)) {
		http_frame_drop_body(f);
		f->is_upload = false;
		f->close = c->has_unread_body = true;
	}
	free(line);
}
